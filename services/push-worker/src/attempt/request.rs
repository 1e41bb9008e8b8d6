//! The steps that deliveries, test requests and probes share: resolve the address, compose the
//! request, and send it.
//!
//! If a step fails, its error is the [`AttemptResult`] that the caller should record.

use crate::attempt::config::WorkerConfig;
use crate::attempt::credentials::{Token, TokenError};
use crate::attempt::error_readers::ResponseSecrets;
use crate::attempt::network::Network;
use crate::attempt::recheck::ErasureCheck;
use crate::attempt::recording::{ErrorRecording, MAX_STORED_RESPONSE_BYTES};
use crate::attempt::sender::{OutgoingRequest, Response, SendError};
use crate::attempt::subscription::PreparedSubscription;
use crate::attempt::template::RequestTemplate;
use crate::attempt::{backoff, chat};
use crate::work::result::{AttemptResult, storable};
use hooks_core::Clock;
use hooks_core::event::Event;
use hooks_http1::destination::{BlockReason, ResolveError};
use hooks_net::{redirect, retry_after};
use hooks_outgoing::{Draft, SendReason, explain_destination};
use hooks_push_api::{ErrorKind, Outcome};
use hooks_verify::ResponseReader;
use hooks_verify::mask::{Secrets, masked};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::time::{Instant, timeout_at};

/// The addresses of a URL that the destination policy allows, and the attempt's deadline.
#[derive(Debug)]
pub struct Destination {
    addresses: Vec<SocketAddr>,
    deadline: Instant,
}

/// A request that is ready to be sent, with what is needed to interpret its response.
#[derive(Debug)]
pub struct ReadyRequest<'a> {
    outgoing: OutgoingRequest,
    destination: Destination,
    template: &'a RequestTemplate,
    config: &'a WorkerConfig,
    token: Option<Arc<Token>>,
    stored_bytes: StoredBytes,
    response_reader: Option<ResponseReader>,
    /// The source's credential, if the event has it in its body.
    body_secrets: Secrets,
}

/// How many bytes of a response's body are stored.
#[derive(Debug, Default)]
struct StoredBytes {
    of_success: usize,
    of_failure: usize,
}

/// Checks a subscription's URL against the destination policy, and resolves its addresses. The
/// attempt's time limit starts here.
pub async fn resolve(
    network: &Network,
    subscription: &PreparedSubscription,
) -> Result<Destination, AttemptResult> {
    let policy = &subscription.config.push.policy;
    let deadline = Instant::now() + subscription.timeout;

    let url = policy
        .check_url(&subscription.settings.url)
        .map_err(|error| resolve_failure(ResolveError::Blocked(error)))?;

    match timeout_at(deadline, policy.resolve(&url, &network.resolver)).await {
        Ok(Ok(addresses)) => Ok(Destination {
            addresses,
            deadline,
        }),
        Ok(Err(error)) => Err(resolve_failure(error)),
        Err(_elapsed) => Err(AttemptResult::without_response(
            Outcome::Timeout,
            "the host name was not resolved in time",
        )),
    }
}

fn resolve_failure(error: ResolveError) -> AttemptResult {
    let text = explain_destination(&error);
    match error {
        ResolveError::Blocked(BlockReason::Unreadable(_)) => AttemptResult::unsendable(text),
        ResolveError::Blocked(_) => AttemptResult::unsent(Outcome::NotAllowed, text),
        ResolveError::Unresolved { .. } => AttemptResult::network_error(Some(ErrorKind::Dns), text),
    }
}

/// Builds the request in this order: stored headers, `preserve_path`, `transform`, `headers`,
/// authorization, signatures. If there is a `script_output`, the first three steps are already
/// done.
pub async fn compose<'a>(
    network: &Network,
    subscription: &'a PreparedSubscription,
    destination: Destination,
    event: &Event,
    script_output: Option<Draft>,
    send_reason: SendReason<'_>,
) -> Result<ReadyRequest<'a>, AttemptResult> {
    let config = &subscription.config;
    let template = subscription
        .template
        .as_ref()
        .map_err(|error| AttemptResult::unsendable(&error.message))?;

    let mut draft = match script_output {
        Some(draft) => draft,
        None => template
            .draft(event)
            .map_err(|error| AttemptResult::unsendable(error.message))?,
    };
    if let Some(format) = subscription.settings.alert_format(&event.source) {
        chat::apply(format, &mut draft);
    }

    let token = template
        .credentials
        .token(network, config, destination.deadline)
        .await
        .map_err(token_failure)?;

    // A test request always stores its response, because the operator wants to see it.
    let stored_bytes = if matches!(send_reason, SendReason::Test) {
        StoredBytes {
            of_success: MAX_STORED_RESPONSE_BYTES,
            of_failure: MAX_STORED_RESPONSE_BYTES,
        }
    } else {
        StoredBytes {
            of_success: subscription.stored_success_bytes(),
            of_failure: subscription.stored_failure_bytes(),
        }
    };
    let mut outgoing = template
        .finish(
            draft,
            token.as_deref(),
            event,
            send_reason,
            network.clock.now(),
        )
        .map_err(|error| AttemptResult::unsendable(error.message))?;
    outgoing.error_recording = ErrorRecording::new(
        stored_bytes.of_failure,
        &subscription.settings.success_statuses,
    );

    Ok(ReadyRequest {
        outgoing,
        destination,
        template,
        config,
        token,
        stored_bytes,
        response_reader: subscription.response_reader,
        body_secrets: template.body_secrets(event),
    })
}

fn token_failure(error: TokenError) -> AttemptResult {
    let text = format!("the OAuth2 token request failed: {error}");
    let admin_error = error
        .detail()
        .map(|detail| storable(&format!("{text}: {detail}")));

    AttemptResult {
        admin_error,
        ..AttemptResult::unsendable(text)
    }
}

/// Sends a probe, which contains no event (invariant "probes are not attempts").
pub async fn probe(network: &Network, subscription: &PreparedSubscription) -> AttemptResult {
    let template = match &subscription.template {
        Ok(template) => template,
        Err(error) => return AttemptResult::unsendable(&error.message),
    };
    let destination = match resolve(network, subscription).await {
        Ok(destination) => destination,
        Err(failure) => return failure,
    };

    let request = ReadyRequest {
        outgoing: template.probe(),
        destination,
        template,
        config: &subscription.config,
        token: None,
        stored_bytes: StoredBytes::default(),
        response_reader: None,
        body_secrets: Secrets::default(),
    };
    request.send(network).await
}

impl ReadyRequest<'_> {
    /// Makes the sender check, right before it writes the request, that the event is not erased
    /// (invariant "erased events stay erased").
    pub fn set_erasure_check(&mut self, check: ErasureCheck) {
        self.outgoing.erasure_check = Some(check);
    }

    /// Sends a request that has no erasure check, and interprets the response.
    pub async fn send(self, network: &Network) -> AttemptResult {
        match self.send_unless_erased(network).await {
            Some(result) => result,
            None => AttemptResult::unsendable(SendError::Withheld.to_string()),
        }
    }

    /// Sends the request and interprets the response. Returns None if its erasure check does not
    /// pass.
    pub async fn send_unless_erased(self, network: &Network) -> Option<AttemptResult> {
        let credentials = &self.template.credentials;
        let mut secrets = self.template.other_secrets(&self.outgoing.request);
        secrets.add_all(&self.body_secrets);
        let error_recording = self.outgoing.error_recording.clone();
        let sent_body = self.outgoing.request.body.clone();

        let Destination {
            addresses,
            deadline,
        } = self.destination;
        let sender = &self.config.sender;
        let exchange = sender.send(self.outgoing, addresses, deadline, &network.cut_off);
        let response = match exchange.await {
            Ok(response) => response,
            Err(error) => return send_failure(error),
        };
        let outcome = self.template.outcome(response.status);

        if let Some(token) = &self.token {
            if response.status == 401 {
                credentials.token_was_rejected(token);
            } else if outcome == Outcome::Succeeded {
                credentials.token_was_accepted();
            }
        }

        let stored_bytes = if outcome == Outcome::Succeeded {
            self.stored_bytes.of_success
        } else {
            self.stored_bytes.of_failure
        };
        if stored_bytes > 0 || response.location.is_some() {
            credentials.add_secrets_to(&mut secrets, self.token.as_deref());
        }

        let mut result = interpret_response(&network.clock, &response, outcome, &secrets);
        if let Some(reader) = self.response_reader
            && (200..300).contains(&response.status)
        {
            result.has_lost_action = reader.is_action(&sent_body, &response.body);
        }

        if let Some(recording) = error_recording
            && recording.covers(response.status)
        {
            let mut path = Secrets::default();
            path.add_target(self.template.plan.url.path());
            let secrets = ResponseSecrets {
                credentials: secrets,
                path,
            };

            let reading = network
                .error_readers
                .read(&recording, response, secrets, deadline);
            if let Some(error) = reading.await {
                result.error_key = error.key;
                result.response = error.response;
            }
        } else if stored_bytes > 0 && response.location.is_none() {
            // A redirect's body is not stored, because it often repeats the target with its query.
            result.response = masked(&response.body, stored_bytes, [&secrets].into_iter());
        }
        Some(result)
    }
}

/// Converts a send error into a result. Returns None if the erasure check has stopped the request.
fn send_failure(error: SendError) -> Option<AttemptResult> {
    match error {
        SendError::Timeout(error) => Some(AttemptResult::without_response(Outcome::Timeout, error)),
        SendError::Network { kind, message } => Some(AttemptResult::network_error(kind, message)),
        SendError::Unsendable(error) => Some(AttemptResult::unsendable(error.message)),
        SendError::Withheld => None,
    }
}

/// Turns the status and headers of a response into a result, and masks `secrets` in a redirect's
/// location.
fn interpret_response(
    clock: &Clock,
    response: &Response,
    outcome: Outcome,
    secrets: &Secrets,
) -> AttemptResult {
    let status = response.status;
    let mut result = AttemptResult {
        status: Some(status),
        response_time: response.response_time,
        ..AttemptResult::new(outcome)
    };

    if result.is_success() {
        return result;
    }

    if let Some(location) = &response.location {
        let masked_location = masked(
            location.as_bytes(),
            MAX_STORED_RESPONSE_BYTES,
            [secrets].into_iter(),
        );
        let location = String::from_utf8_lossy(&masked_location);
        result.error = Some(redirect_error(&redirect::origin(&location), status));
        result.admin_error = Some(redirect_error(&redirect::target(&location), status));
    } else {
        result.error = Some(format!("the receiver responded with status {status}"));
        result.admin_error = result.error.clone();
    }

    if let Some(header) = &response.retry_after
        && let Some(wait) = retry_after::parse(header, clock.now())
    {
        result.retry_after = Some(wait.min(backoff::MAX_RETRY_AFTER));
    }
    result
}

fn redirect_error(target: &str, status: u16) -> String {
    storable(&format!(
        "the receiver redirects to {target} (status {status})"
    ))
}
