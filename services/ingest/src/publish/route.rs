//! Handles `POST /publish/{source}`. The body is one event as JSON, or several, one after another.

use super::event::PublishedEvent;
use crate::http::body;
use crate::http::error::IngestError;
use crate::intake::request::content_length;
use crate::intake::state::Ingest;
use crate::sources::ReadySource;
use crate::store::event::NewEvent;
use crate::writer::{EventOrigin, StoreOutcome};
use actix_web::http::header::AUTHORIZATION;
use actix_web::web::{Bytes, Data, Payload};
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::{Abortable, join_all};
use hooks_core::FieldError;
use hooks_core::event::ids;
use hooks_core::secrets::token;
use hooks_ingest_api::publish::{PublishRequest, PublishResponse};
use hooks_net::remote;
use std::collections::HashMap;
use std::time::Instant;

/// Maximum number of events per request.
const MAX_EVENTS: usize = 1_000;

/// Handles a request to publish, and responds with one line of JSON for each event.
pub async fn publish(request: HttpRequest, payload: Payload, ingest: Data<Ingest>) -> HttpResponse {
    let name = request.match_info().get("source").unwrap_or_default();
    let result = ingest.publish(&request, payload, name).await;

    let raw_head = hooks_server::take_head(&request);
    ingest.respond(&request, name, raw_head.as_deref(), result)
}

impl Ingest {
    async fn publish(
        &self,
        request: &HttpRequest,
        mut payload: Payload,
        name: &str,
    ) -> Result<HttpResponse, IngestError> {
        self.authorize_publisher(request, name).await?;

        let source = self.sources.find(name)?;
        if !source.is_published {
            let message =
                "this source takes webhooks; publish to a source with `verifier: publish`";
            return Err(IngestError::BadEvent(message.into()));
        }

        // Until its body has arrived, the request can be dropped to make room for others, like an
        // unverified webhook. Otherwise a client with one token could take all connections with
        // uploads that never end.
        let sender = remote::address_for_limits(self.sender(request), &self.trusted_proxies);
        let (mut memory, abort) = self.budget.register(sender);
        let reading = body::read(
            &mut payload,
            content_length(request),
            source.body_limit,
            &memory,
        );
        let body = Abortable::new(reading, abort)
            .await
            .unwrap_or(Err(IngestError::NoCapacity))?;
        memory.protect()?;
        hooks_server::trust(request);

        // An envelope is a copy of its event's data.
        if source.envelope {
            memory.resize(memory.bytes() + body.len() as u64);
        }

        let events = self.parse_events(request, &source, &body)?;
        let results = self.store_published(&source, events).await?;

        // Strings and numbers cannot fail to serialise.
        let line = |result| serde_json::to_string(result).unwrap_or_default() + "\n";
        let lines: String = results.iter().map(line).collect();
        Ok(HttpResponse::Ok()
            .content_type("application/json")
            .body(lines))
    }

    /// Checks that the request has a token that may publish to the source `name`.
    async fn authorize_publisher(
        &self,
        request: &HttpRequest,
        name: &str,
    ) -> Result<(), IngestError> {
        let token = request
            .headers()
            .get(AUTHORIZATION)
            .and_then(|value| token::from_authorization(value.as_bytes()))
            .ok_or(IngestError::NoToken)?;

        match self.tokens.scopes(token).await {
            Ok(Some(scopes)) if scopes.iter().any(|scope| scope == name) => Ok(()),
            Ok(Some(_)) => Err(IngestError::WrongScope),
            Ok(None) => Err(IngestError::NoToken),
            Err(reason) => {
                log::warn!("cannot check a publish token: {reason}");
                Err(IngestError::Unavailable)
            }
        }
    }

    /// Parses all events before the first one is stored, so that a request with an error stores
    /// nothing.
    fn parse_events(
        &self,
        request: &HttpRequest,
        source: &ReadySource,
        body: &Bytes,
    ) -> Result<Vec<NewEvent>, IngestError> {
        let idempotency_key = idempotency_key(request)?;
        let lines = serde_json::Deserializer::from_slice(body).into_iter::<PublishRequest<'_>>();
        let mut events = Vec::new();

        for (number, line) in (1..).zip(lines) {
            let line = line.map_err(|error| invalid_event(number, error))?;
            if number > MAX_EVENTS {
                return Err(IngestError::BadEvent(
                    format!("a request can have at most {MAX_EVENTS} events").into(),
                ));
            }

            // The first event uses the key without a suffix, so that it has the same key whether it
            // is sent alone or with others.
            let key_from_header = idempotency_key.map(|key| match number {
                1 => key.to_owned(),
                _ => format!("{key}/{number}"),
            });
            let event = PublishedEvent {
                event_id: ids::event_id(self.clock.now()),
                event_type: line.event_type,
                key: line.key.or(key_from_header),
                headers: line.headers,
                body: body.slice_ref(line.data.get().as_bytes()),
                remote_addr: self.sender(request),
            };

            // Convert each event at once, which frees its parsed headers.
            let event = event.into_event(source);
            events.push(event.map_err(|error| invalid_event(number, error))?);
        }

        if events.is_empty() {
            let message = format!(
                "the body is empty; send {{\"type\": …, \"data\": …}} to {}",
                source.name
            );
            return Err(IngestError::BadEvent(message.into()));
        }
        Ok(events)
    }

    /// Stores the events in their order and describes the results.
    async fn store_published(
        &self,
        source: &ReadySource,
        events: Vec<NewEvent>,
    ) -> Result<Vec<PublishResponse>, IngestError> {
        let ids: Vec<String> = events.iter().map(|event| event.event_id.clone()).collect();

        let began = self.clock.now();
        let waiting_since = Instant::now();
        let mut commits = Vec::new();
        for event in events {
            // The request's own reservation already covers all bodies.
            let memory = self.budget.reserve(0)?;
            commits.push(self.commit(
                event,
                EventOrigin::RetryingSender,
                memory,
                began,
                waiting_since,
            ));
        }
        let outcomes = join_all(commits).await;

        let original_ids = self.original_ids(source, &outcomes).await?;
        ids.into_iter()
            .zip(outcomes)
            .map(|(id, outcome)| self.finish_published(source, id, outcome, &original_ids))
            .collect()
    }

    /// Reads the id of the original event for each duplicate, by its sequence.
    async fn original_ids(
        &self,
        source: &ReadySource,
        outcomes: &[StoreOutcome],
    ) -> Result<HashMap<i64, String>, IngestError> {
        let mut sequences = Vec::new();
        for outcome in outcomes {
            if let StoreOutcome::Duplicate { sequence } = outcome {
                sequences.push(*sequence);
            }
        }

        let duplicates = &self.side_tasks.duplicates;
        let event_ids = duplicates.event_ids(&source.name, &sequences).await;
        event_ids.map_err(|reason| {
            log::warn!(source = source.name.as_ref();
                "cannot read the ids of duplicated events: {reason}");
            IngestError::Unavailable
        })
    }

    /// Builds the response for one event, and records the event if it is a duplicate.
    fn finish_published(
        &self,
        source: &ReadySource,
        id: String,
        outcome: StoreOutcome,
        original_ids: &HashMap<i64, String>,
    ) -> Result<PublishResponse, IngestError> {
        match outcome {
            StoreOutcome::Stored { sequence } => Ok(PublishResponse {
                id,
                sequence,
                duplicate: false,
            }),
            StoreOutcome::Duplicate { sequence } => {
                self.side_tasks.duplicates.enqueue(&source.name, sequence);

                // Retention may have just deleted the original. The sender then gets 503, and its
                // retry stores the event.
                let original_id = original_ids
                    .get(&sequence)
                    .ok_or(IngestError::Unavailable)?;
                Ok(PublishResponse {
                    id: original_id.clone(),
                    sequence,
                    duplicate: true,
                })
            }
            StoreOutcome::NotStorable => Err(IngestError::NotStorable),
            StoreOutcome::Unavailable => Err(IngestError::Unavailable),
        }
    }
}

fn idempotency_key(request: &HttpRequest) -> Result<Option<&str>, IngestError> {
    let Some(value) = request.headers().get("idempotency-key") else {
        return Ok(None);
    };

    match value.to_str() {
        Ok(key) => Ok(Some(key)),
        Err(_) => Err(IngestError::BadEvent(
            "Idempotency-Key must be ASCII".into(),
        )),
    }
}

/// The error for an invalid event. `number` is its position in the request, counted from 1.
fn invalid_event(number: usize, error: impl ToString) -> IngestError {
    IngestError::BadEvent(FieldError::new(format!("event {number}"), error))
}
