//! Sends one event to the target, byte for byte, one attempt at a time.

use super::{AttemptResult, Changes};
use crate::client::Endpoint;
use crate::client::signing::Signing;
use crate::client::stream::Message;
use crate::client::target::{Client, Target, TargetError, TargetResponse};
use crate::error::CommandError;
use anyhow::Result;
use bytes::Bytes;
use hooks_http1::Request;
use hooks_http1::{HOPS, forwarded_headers, hops};
use hooks_verify::Locations;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// One attempt to deliver an event.
#[derive(Debug)]
pub struct Attempt {
    /// Counted from 1.
    pub number: u32,
    pub outcome: AttemptResult,
    pub took: Duration,
    /// What the script has passed to `console.log`.
    pub logs: Vec<String>,
}

impl Attempt {
    pub fn status(&self) -> Option<u16> {
        match &self.outcome {
            AttemptResult::Delivered(status) => Some(*status),
            AttemptResult::Rejected(response) => Some(response.head.status),
            AttemptResult::NoResponse(_) | AttemptResult::Cancelled | AttemptResult::Unsendable(_) => None,
        }
    }
}

/// Sends events to one target.
#[derive(Debug)]
pub struct Forwarder {
    endpoint: Endpoint,
    client: Client,
    signing: Option<Signing>,
    pub keep_proxy_headers: bool,
    pub changes: Changes,
}

impl Forwarder {
    pub fn new(endpoint: Endpoint, client: Client, signing: Option<Signing>) -> Self {
        Self { endpoint, client, signing, keep_proxy_headers: false, changes: Changes::default() }
    }

    /// True if every event gets a fresh signature, so that none is too old for the target.
    pub fn signs(&self) -> bool {
        self.signing.is_some()
    }

    /// True if a connection to the target can be opened.
    pub async fn reach(&mut self) -> bool {
        self.client.reach().await.is_ok()
    }

    pub fn target(&self) -> &Target {
        self.client.target()
    }

    /// The body's bytes. Fetches them if the message only refers to them.
    pub async fn body(&self, message: &Message) -> Result<Bytes> {
        self.endpoint.body(message).await
    }

    /// Makes one attempt. An error means that this event can never be sent.
    pub async fn attempt(
        &mut self,
        message: &Message,
        body: &Bytes,
        replay: bool,
        number: u32,
    ) -> Result<Attempt> {
        let mut logs = Vec::new();
        let request = match self.request(message, body, replay, &mut logs).await? {
            Ok(request) => request,
            Err(outcome) => return Ok(Attempt { number, outcome, took: Duration::ZERO, logs }),
        };
        let started = Instant::now();
        let outcome = match self.send(&request).await {
            Ok(response) if response.is_success() => AttemptResult::Delivered(response.head.status),
            Ok(response) => AttemptResult::Rejected(response),
            Err(error @ TargetError::NotLocal(_)) => {
                return Err(CommandError::usage(error.to_string()).into());
            }
            Err(error) => AttemptResult::NoResponse(error),
        };
        Ok(Attempt { number, outcome, took: started.elapsed(), logs })
    }

    /// The request for an attempt, or the reason why nothing is sent. Adds the script's output to `logs`.
    pub async fn request(
        &self,
        message: &Message,
        body: &Bytes,
        replay: bool,
        logs: &mut Vec<String>,
    ) -> Result<Result<Request, AttemptResult>> {
        let stored = self.stored_request(message, body.clone());
        match self.changes.apply(stored, message, self.client.target(), logs).await {
            Ok((request, target)) => self.signed(request, &target, message, replay).map(Ok),
            Err(outcome) => Ok(Err(outcome)),
        }
    }

    pub async fn send(&mut self, request: &Request) -> Result<TargetResponse, TargetError> {
        self.client.send(request).await
    }

    fn stored_request(&self, message: &Message, body: Bytes) -> Request {
        let locations = Locations { scheme_headers: message.scheme_headers.clone(), ..Locations::default() };
        let is_from_proxy = |name: &[u8]| locations.is_added_by_proxy(name, &message.headers);
        Request {
            method: message.method.clone(),
            target: self.client.target().path(),
            // The developer can see the provider's whole request anyway, including credentials.
            headers: forwarded_headers(&message.headers)
                .filter(|(name, _)| self.keep_proxy_headers || !is_from_proxy(name))
                .cloned()
                .collect(),
            body,
        }
    }

    /// Adds the signature and the relay's own headers.
    fn signed(
        &self,
        mut request: Request,
        target: &Target,
        message: &Message,
        replay: bool,
    ) -> Result<Request> {
        if let Some(signing) = &self.signing {
            let now = OffsetDateTime::now_utc();
            let event_type = message.event_type.as_deref();
            signing.sign(&mut request, target, &message.delivery_id, event_type, now)?;
        }
        request.add(HOPS, &hops(&message.headers).saturating_add(1).to_string());
        request.add("X-Hooks-Source", &message.source);
        request.add("X-Hooks-Sequence", &message.sequence.to_string());
        request.add("X-Hooks-Delivery-Id", &message.delivery_id);
        request.add("X-Hooks-Event-Id", &message.event_id);
        request.describe_event(message.event_type.as_deref(), &message.path);
        if replay {
            request.add("X-Hooks-Replay", "1");
        }
        request.check().map_err(|error| CommandError::failed(error.to_string()))?;
        Ok(request)
    }
}
