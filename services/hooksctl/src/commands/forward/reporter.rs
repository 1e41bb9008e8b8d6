//! Reports the results of `forward` to the relay, so that the console can show them
//! (docs/design/codebase.md#forward-results).
//!
//! Forwarding never waits for this. In the background, the secrets in each result are masked and
//! the result is sent. Results are discarded if they pile up or the relay doesn't take them.

use crate::client::Endpoint;
use crate::client::receiver::TargetError;
use crate::client::stream::Message;
use crate::forwarding::{Attempt, AttemptResult, ErrorResponse, Forwarder};
use bytes::Bytes;
use hooks_core::Secret;
use hooks_filter::BodyFormat;
use hooks_subscribe_api::forward::{
    ForwardError, ForwardReport, ForwardResult, MAX_REPORT_BYTES, MAX_RESPONSE_BYTES, MAX_RESULTS,
    WantedReports, origin,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{sleep, timeout};

/// How many results can wait to be reported. Further results are discarded.
const MAX_WAITING: usize = 500;
/// How many bytes of event bodies and responses the waiting results may hold. The stream's reader
/// has the same limit. Results beyond it are reported without their response.
const MAX_WAITING_BYTES: usize = 32 << 20;
/// The pause after each report, which lets results accumulate for the next report.
const PAUSE: Duration = Duration::from_millis(250);
/// How long a report may take.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the command waits for the last report before it exits.
const LAST_REPORT_TIMEOUT: Duration = Duration::from_millis(500);
/// The maximum size of a result as JSON, without its response. Escaping can make the response six
/// times as long.
const RESULT_BYTES: usize = 200;

pub struct ResultReporter {
    /// The target's scheme, host and port.
    pub target: String,
    /// Which reports subscribe has asked for when the stream connected. With `None`, nothing is
    /// reported.
    pub wanted: Option<WantedReports>,
    is_signed: bool,
    /// One permit for each free byte of [`MAX_WAITING_BYTES`].
    memory: Arc<Semaphore>,
    results: mpsc::Sender<WaitingResult>,
    task: JoinHandle<()>,
}

/// A result whose response is not masked yet.
struct WaitingResult {
    result: ForwardResult,
    response: Option<(ErrorResponse, OwnedSemaphorePermit)>,
}

impl WaitingResult {
    /// Returns the result with its masked response, or without a response if masking fails.
    async fn mask(self, own_secrets: Arc<[Secret]>) -> ForwardResult {
        let mut result = self.result;
        let Some((response, _memory)) = self.response else {
            return result;
        };

        let masking = spawn_blocking(move || response.for_relay(&own_secrets));
        if let Ok(Some(mut text)) = masking.await
            && !text.trim().is_empty()
        {
            text.truncate(text.floor_char_boundary(MAX_RESPONSE_BYTES));
            result.response = Some(text);
        }
        result
    }
}

impl ResultReporter {
    /// Starts the background task. `own_secrets` are masked in responses: no request contains
    /// them, but a handler may know them and print them, as with a signing secret.
    pub fn start(
        endpoint: &Endpoint,
        source: &str,
        forwarder: &Forwarder,
        mut own_secrets: Vec<Secret>,
    ) -> Self {
        own_secrets.extend(endpoint.token().cloned());
        let target = origin(forwarder.target().url());

        let (results, waiting) = mpsc::channel(MAX_WAITING);
        let task = tokio::spawn(send_all(
            endpoint.clone(),
            source.to_owned(),
            target.clone(),
            own_secrets.into(),
            waiting,
        ));
        Self {
            target,
            wanted: None,
            is_signed: forwarder.signs(),
            memory: Arc::new(Semaphore::new(MAX_WAITING_BYTES)),
            results,
            task,
        }
    }

    /// Queues the result of an attempt, if it is wanted and there is room.
    pub fn add(&self, message: &Message, body: &Bytes, attempt: &Attempt) {
        let (Some(wanted), Ok(slot)) = (self.wanted, self.results.try_reserve()) else {
            return;
        };

        let mut response = None;
        if let (WantedReports::Responses, AttemptResult::Rejected(rejection)) =
            (wanted, &attempt.outcome)
            && let Ok(bytes) = u32::try_from(body.len() + rejection.excerpt.len())
            && let Ok(memory) = self.memory.clone().try_acquire_many_owned(bytes)
        {
            let unmasked = ErrorResponse {
                excerpt: rejection.excerpt.clone(),
                is_cut_off: rejection.is_cut_off,
                request_secrets: rejection.secrets.clone(),
                request_target: attempt.request_target.clone(),
                event_format: BodyFormat::from_headers(&message.headers),
                event_body: body.clone(),
            };
            response = Some((unmasked, memory));
        }

        let result = ForwardResult {
            sequence: message.sequence,
            is_replay: !message.moves_cursor,
            is_signed: self.is_signed || attempt.is_renewed,
            duration_ms: (attempt.took.as_secs_f64() * 1000.0).round() as i32,
            status: attempt.status().map(i32::from),
            error: to_forward_error(&attempt.outcome),
            response: None,
        };
        slot.send(WaitingResult { result, response });
    }

    /// Gives the waiting results a moment to be sent.
    pub async fn finish(self) {
        drop(self.results);
        let _ = timeout(LAST_REPORT_TIMEOUT, self.task).await;
    }
}

fn to_forward_error(outcome: &AttemptResult) -> Option<ForwardError> {
    Some(match outcome {
        AttemptResult::Delivered(_) | AttemptResult::Rejected(_) => return None,
        AttemptResult::Cancelled => ForwardError::Cancelled,
        AttemptResult::Unsendable(_) => ForwardError::NotSent,
        AttemptResult::NoResponse(error) => match error {
            TargetError::NotListening(_) => ForwardError::NotListening,
            TargetError::Unreachable(..) | TargetError::NotLocal(_) => ForwardError::Unreachable,
            TargetError::Tls(..) | TargetError::ClientCertificate(..) => ForwardError::Tls,
            TargetError::Closed(_) => ForwardError::Closed,
            TargetError::TimedOut(_) => ForwardError::Timeout,
            TargetError::NotHttp(..) => ForwardError::NotHttp,
        },
    })
}

async fn send_all(
    endpoint: Endpoint,
    source: String,
    target: String,
    own_secrets: Arc<[Secret]>,
    mut waiting: mpsc::Receiver<WaitingResult>,
) {
    while let Some(first) = waiting.recv().await {
        let report = ForwardReport {
            target: target.clone(),
            results: batch(first, &mut waiting, &own_secrets).await,
        };
        // Ignore a failure, because the user has already seen these results in the terminal.
        let _ = timeout(REPORT_TIMEOUT, endpoint.report(&source, &report)).await;

        if !waiting.is_closed() {
            sleep(PAUSE).await;
        }
    }
}

/// Takes and masks as many waiting results as fit into one report.
async fn batch(
    first: WaitingResult,
    waiting: &mut mpsc::Receiver<WaitingResult>,
    own_secrets: &Arc<[Secret]>,
) -> Vec<ForwardResult> {
    let max_json_bytes = |response_bytes: usize| RESULT_BYTES + 6 * response_bytes;
    let bytes_of =
        |result: &ForwardResult| max_json_bytes(result.response.as_ref().map_or(0, String::len));
    // Leaves room for one more result of any size, and for the target.
    let limit = MAX_REPORT_BYTES - 2 * max_json_bytes(MAX_RESPONSE_BYTES);

    let first = first.mask(own_secrets.clone()).await;
    let mut bytes = bytes_of(&first);
    let mut results = vec![first];
    while results.len() < MAX_RESULTS
        && bytes <= limit
        && let Ok(next) = waiting.try_recv()
    {
        let result = next.mask(own_secrets.clone()).await;
        bytes += bytes_of(&result);
        results.push(result);
    }
    results
}
