//! Sends one event, byte for byte, to the *target*, which is the receiver that `--to` names.

use super::{AttemptResult, Renewal, redact};
use crate::client::receiver::{TargetClient, TargetError, TargetResponse, TargetUrl};
use crate::client::signing;
use crate::client::stream::Message;
use crate::error::CommandError;
use crate::output::printable;
use anyhow::Result;
use bytes::Bytes;
use hooks_core::event::SAMPLE_HEADER;
use hooks_http1::Request;
use hooks_outgoing::forwarded_headers;
use hooks_outgoing::script::{Outcome, Runner};
use hooks_outgoing::{Draft, FinishError, RequestPlan, Script, SendReason, Signing, probe};
use hooks_verify::ExpiredSignature;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// How long the `--transform` script may wait for a child process to run in. Events are sent one at
/// a time, so it only ever waits for that process to start.
const MAX_SLOT_WAIT: Duration = Duration::from_secs(30);

/// One attempt to deliver an event.
#[derive(derive_more::Debug)]
pub struct Attempt {
    /// The attempt's number, counted from 1.
    pub number: u32,
    pub outcome: AttemptResult,
    pub took: Duration,
    /// Whether the user has requested this attempt by pressing `r` in `forward`.
    pub is_sent_again: bool,
    /// What the script has passed to `console.log`.
    pub logs: Vec<String>,
    /// The names of the headers that were masked, and so not sent. See [`masked_headers`].
    pub masked: Vec<String>,
    /// The request's signature, if it had already expired.
    pub expired: Option<ExpiredSignature>,
    /// Whether the request had a renewed signature instead of the stale original.
    pub is_renewed: bool,
    /// Whether the attempt has failed, and `replay` could renew the signature without
    /// `--sign-with`.
    pub is_renewable: bool,
    /// The path and query of the request, which can contain a secret. Empty if nothing was sent.
    #[debug(skip)]
    pub request_target: String,
}

impl Attempt {
    /// Advice for the user, if retrying cannot fix the failure.
    pub fn advice(&self) -> Option<&'static str> {
        if self.status() == Some(404) && self.request_target == "/" {
            return Some("--to has no path; add that of your handler, as in --to :3000/webhooks");
        }
        self.outcome.advice()
    }

    pub fn status(&self) -> Option<u16> {
        match &self.outcome {
            AttemptResult::Delivered(status) => Some(*status),
            AttemptResult::Rejected(response) => Some(response.head.status),
            AttemptResult::NoResponse(_)
            | AttemptResult::Cancelled
            | AttemptResult::Unsendable(_) => None,
        }
    }
}

fn unsendable(reason: &str) -> AttemptResult {
    AttemptResult::Unsendable(format!("not sent: {}", printable(reason)))
}

/// The names of the headers that the request lacks, because subscribe has masked them and no option
/// supplies them.
pub fn masked_headers(message: &Message, request: &Request) -> Vec<String> {
    let masked = forwarded_headers(&message.headers).filter(|header| message.is_masked(header));
    let mut names: Vec<String> = masked
        .map(|(name, _)| String::from_utf8_lossy(name).into_owned())
        .collect();

    names.retain(|name| !request.has(name));
    names.sort();
    names.dedup();
    names
}

/// Returns how to build requests if no options are given: the target gets the provider's request as
/// it arrived.
pub fn unchanged_plan(target: &TargetUrl) -> RequestPlan {
    RequestPlan {
        url: target.url().clone(),
        preserve_method: true,
        preserve_path: false,
        // Forward the credentials, because the developer's handler checks them. Subscribe has
        // already masked them if the token may not see them.
        forward_credentials: true,
        keep_proxy_headers: false,
        headers: Vec::new(),
        signing: None,
        secrets: Vec::new(),
    }
}

/// A script that has passed [`Runner::check`].
#[derive(derive_more::Debug)]
pub struct CheckedScript {
    pub runner: Runner,
    #[debug(skip)]
    pub text: String,
}

/// Sends events to one target.
#[derive(Debug)]
pub struct Forwarder {
    client: TargetClient,
    plan: RequestPlan,
    script: Option<CheckedScript>,
    /// Whether requests get the [`SAMPLE_HEADER`], which matters if the target is a relay.
    pub sends_samples: bool,
    /// Renews the signatures of replays. `None` if they keep the provider's signature.
    pub renewal: Option<Renewal>,
}

impl Forwarder {
    /// Creates a forwarder. `plan.url` must be the URL to which `client` sends.
    pub fn new(client: TargetClient, plan: RequestPlan, script: Option<CheckedScript>) -> Self {
        Self {
            client,
            plan,
            script,
            sends_samples: false,
            renewal: None,
        }
    }

    /// True if every event gets a fresh signature, so that none is too old for the target.
    pub fn signs(&self) -> bool {
        self.plan.signing.is_some()
    }

    /// Whether a replay of this event gets a renewed signature once the original one is stale.
    pub async fn can_renew(&mut self, message: &Message, body: &Bytes) -> bool {
        match &mut self.renewal {
            Some(renewal) => renewal.is_possible(message, body).await,
            None => false,
        }
    }

    /// The event with a renewed signature, for a replay. `None` if the event keeps the provider's
    /// signature.
    pub async fn renewed(&mut self, message: &Message, body: &Bytes) -> Option<Message> {
        let headers = self.renewal.as_mut()?.renew(message, body).await?;
        Some(Message {
            headers,
            ..message.clone()
        })
    }

    /// The provider's signature in a request, if it has expired and the target gets no fresh one.
    pub fn expired_signature(&self, request: &Request) -> Option<ExpiredSignature> {
        if self.signs() {
            return None;
        }
        ExpiredSignature::find(&signing::as_received(request), OffsetDateTime::now_utc())
    }

    /// True if a connection to the target can be opened.
    pub async fn reach(&mut self) -> bool {
        self.client.reach().await.is_ok()
    }

    /// Sends a probe, which contains no event. True if its result shows that the target is down.
    pub async fn is_down(&mut self) -> bool {
        let request = probe::request(&self.plan.url);
        match self.client.send(&request).await {
            Ok(response) => probe::means_down(response.head.status),
            Err(TargetError::Closed(_)) => true,
            Err(error) => error.is_unsent(),
        }
    }

    /// The event type that a handler finds in the signed request, before any script changes it.
    pub fn signed_type(&self, message: &Message, body: &Bytes) -> Option<String> {
        let signing = self.plan.signing.as_ref()?;
        let mut request = Request {
            method: message.method.clone(),
            target: self.target().path(),
            headers: message.headers.clone(),
            body: body.clone(),
        };

        // Some schemes put the type into a header when they sign.
        let id = &message.provider_id;
        let event_type = message.event_type.as_deref();
        let now = OffsetDateTime::now_utc();
        signing
            .sign(&mut request, &self.plan.url, id, event_type, now)
            .ok()?;

        let (Signing::StandardWebhooks(signer) | Signing::Preset(signer) | Signing::Source(signer)) =
            signing;
        signing::event_type(signer, &request)
    }

    pub fn target(&self) -> &TargetUrl {
        self.client.target()
    }

    /// Makes one attempt. An error means that this event can never be sent.
    pub async fn attempt(
        &mut self,
        message: &Message,
        body: &Bytes,
        replay: bool,
        number: u32,
    ) -> Result<Attempt> {
        let renewed = if replay {
            self.renewed(message, body).await
        } else {
            None
        };
        let message = renewed.as_ref().unwrap_or(message);

        let mut logs = Vec::new();
        let mut request = match self.request(message, body, replay, &mut logs).await? {
            Ok(request) => request,
            Err(outcome) => {
                return Ok(Attempt {
                    number,
                    outcome,
                    took: Duration::ZERO,
                    is_sent_again: false,
                    logs,
                    masked: Vec::new(),
                    expired: None,
                    is_renewed: false,
                    is_renewable: false,
                    request_target: String::new(),
                });
            }
        };

        if self.sends_samples {
            request.add(SAMPLE_HEADER, "1");
        }

        let expired = self.expired_signature(&request);
        let started = Instant::now();
        let outcome = match self.send(&request, message).await {
            Ok(response) if response.is_success() => AttemptResult::Delivered(response.head.status),
            Ok(response) => AttemptResult::Rejected(response),
            Err(error @ TargetError::NotLocal(_)) => {
                return Err(CommandError::usage(error.to_string()).into());
            }
            Err(error) => AttemptResult::NoResponse(error),
        };
        let took = started.elapsed();

        let is_renewed = renewed.is_some();
        let has_failed = !matches!(outcome, AttemptResult::Delivered(_));
        let is_renewable = has_failed && (is_renewed || self.can_renew(message, body).await);

        Ok(Attempt {
            number,
            outcome,
            took,
            is_sent_again: false,
            logs,
            masked: masked_headers(message, &request),
            expired,
            is_renewed,
            is_renewable,
            request_target: request.target,
        })
    }

    /// The request for an attempt, or the reason why nothing is sent. Adds the script's output to
    /// `logs`.
    pub async fn request(
        &self,
        message: &Message,
        body: &Bytes,
        replay: bool,
        logs: &mut Vec<String>,
    ) -> Result<Result<Request, AttemptResult>> {
        let event = message.outgoing(body);
        let draft = match self.draft(message, &event, logs).await {
            Ok(draft) => draft,
            Err(outcome) => return Ok(Err(outcome)),
        };

        let result = draft.finish(
            &event,
            &self.plan,
            None,
            SendReason::Forward { replay },
            OffsetDateTime::now_utc(),
        );
        let (_, request) = result.map_err(|error| match error {
            FinishError::Sign(error) => {
                CommandError::failed(format!("the event cannot be signed: {error}"))
            }
            FinishError::Invalid(error) => CommandError::failed(error.to_string()),
        })?;
        Ok(Ok(request))
    }

    /// Builds the unsigned request, and runs the script on it if there is one.
    async fn draft(
        &self,
        message: &Message,
        event: &hooks_outgoing::OutgoingEvent<'_>,
        logs: &mut Vec<String>,
    ) -> Result<Draft, AttemptResult> {
        let mut draft =
            Draft::new(event, &self.plan).map_err(|error| unsendable(&error.to_string()))?;
        draft
            .request
            .headers
            .retain(|header| !message.is_masked(header));

        let Some(CheckedScript { runner, text }) = &self.script else {
            return Ok(draft);
        };
        let script = Script {
            runner,
            key: event.source,
            text,
            wait: MAX_SLOT_WAIT,
        };
        let run = draft.transform(event, &self.plan, script).await;
        logs.extend(run.logs);

        match run.result {
            Ok(Outcome::Send(draft)) => Ok(*draft),
            Ok(Outcome::Cancel) => Err(AttemptResult::Cancelled),
            Err(error) => Err(unsendable(&format!("the script failed: {error}"))),
        }
    }

    /// Sends the request for an event. Credentials that the response repeats are masked.
    pub async fn send(
        &mut self,
        request: &Request,
        message: &Message,
    ) -> Result<TargetResponse, TargetError> {
        let mut response = self.client.send(request).await?;
        redact::response(&mut response, request, message);
        Ok(response)
    }
}
