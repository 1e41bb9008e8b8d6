//! A Stripe account with one webhook endpoint.

use super::{SECRET, deliver, has_token, query, reply};
use hooks_testkit::receiver::{Receiver, Request, Script};
use hooks_testkit::sign;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::Arc;
use time::OffsetDateTime;

pub const KEY: &str = "rk_test_key-of-the-tests";
const ENDPOINT_VERSION: &str = "2026-12-16.endive";

/// An account whose webhook goes to the source `pay`.
pub struct Stripe {
    pub api: Receiver,
    /// The events that could not be delivered, oldest first.
    failed: Arc<Mutex<Vec<Value>>>,
}

impl Stripe {
    pub async fn start() -> Self {
        let api = Receiver::start().await;
        let failed = Arc::<Mutex<Vec<Value>>>::default();
        let events = failed.clone();
        api.respond_elsewhere_with(move |request| response(request, &events.lock()));
        Self { api, failed }
    }

    /// The source `pay`, which recovers from this account.
    pub fn source(&self) -> String {
        format!(
            "  pay:\n    verifier: stripe\n    secret: {SECRET}\n    \
             recover: {{with: stripe, key: {KEY}, api_url: '{}'}}\n",
            self.api.url("")
        )
    }

    /// Creates an event that Stripe cannot deliver.
    pub fn fail(&self, id: &str, kind: &str, at: OffsetDateTime) {
        self.failed.lock().push(json!({
            "id": id,
            "object": "event",
            "api_version": ENDPOINT_VERSION,
            "created": at.unix_timestamp(),
            "data": {"object": {"id": "in_1", "object": "invoice", "total": 4200}},
            "livemode": false,
            "pending_webhooks": 1,
            "request": {"id": null, "idempotency_key": null},
            "type": kind,
        }));
    }

    /// Makes the API return the events so far in another version than the endpoint gets.
    pub fn use_older_version(&self) {
        for event in self.failed.lock().iter_mut() {
            event["api_version"] = "2024-06-20".into();
        }
    }

    /// Marks all events as successfully delivered.
    pub fn mark_delivered(&self) {
        for event in self.failed.lock().iter_mut() {
            event["pending_webhooks"] = 0.into();
        }
    }

    /// Tries again to deliver every event. The body differs from what the API returns.
    pub async fn retry(&self, target: SocketAddr) -> Vec<u16> {
        let mut statuses = Vec::new();
        let events = self.failed.lock().clone();
        for mut event in events {
            event["pending_webhooks"] = 2.into();
            let body = format!("{event:#}");
            let headers = sign::stripe(SECRET, sign::now(), body.as_bytes());
            statuses.push(deliver(target, "pay", &headers, body.as_bytes()).await);
        }
        statuses
    }
}

fn response(request: &Request, events: &[Value]) -> Script {
    if !has_token(request, KEY) {
        return invalid_request(401, "Invalid API Key provided");
    }

    let endpoint = json!({
        "id": "we_1",
        "object": "webhook_endpoint",
        "api_version": ENDPOINT_VERSION,
        "application": null,
        "created": 1_700_000_000,
        "description": null,
        "enabled_events": ["invoice.paid", "invoice.voided"],
        "livemode": false,
        "metadata": {},
        "status": "enabled",
        "url": "https://hooks.example.com/ingest/pay",
    });

    match (request.method(), request.path()) {
        ("GET", "/v1/webhook_endpoints") => list("/v1/webhook_endpoints", vec![endpoint], false),
        ("GET", "/v1/events") => page(request, events),
        _ => invalid_request(404, "Unrecognized request URL"),
    }
}

fn invalid_request(status: u16, message: &str) -> Script {
    let error = json!({"message": message, "type": "invalid_request_error"});
    reply(status, &json!({"error": error}))
}

fn list(url: &str, data: Vec<Value>, has_more: bool) -> Script {
    reply(
        200,
        &json!({"object": "list", "data": data, "has_more": has_more, "url": url}),
    )
}

/// A page of events, newest first.
fn page(request: &Request, events: &[Value]) -> Script {
    let query = query(request);
    let first = |name: &str| {
        query
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.as_str())
    };
    let number = |name: &str| first(name).map(|value| value.parse::<i64>().expect("a number"));

    let only_failed = first("delivery_success") == Some("false");
    let events: Vec<Value> = events
        .iter()
        .filter(|event| !only_failed || event["pending_webhooks"] != 0)
        .cloned()
        .collect();

    // `types[]`, or `types[0]` and so on.
    let types: Vec<&str> = query
        .iter()
        .filter(|(name, _)| name.starts_with("types["))
        .map(|(_, value)| value.as_str())
        .collect();
    let matches = |event: &&Value| {
        let created = event["created"].as_i64().expect("a time");
        number("created[gte]").is_none_or(|since| created >= since)
            && number("created[lte]").is_none_or(|until| created <= until)
            && (types.is_empty() || types.contains(&event["type"].as_str().expect("a type")))
    };

    let after = first("starting_after");
    let newest = events
        .iter()
        .rev()
        .skip_while(|event| after.is_some_and(|id| event["id"] != id));
    let mut matching_events = newest
        .skip(usize::from(after.is_some()))
        .filter(matches)
        .cloned();

    let size = number("limit").unwrap_or(10) as usize;
    let data = matching_events.by_ref().take(size).collect();
    list("/v1/events", data, matching_events.next().is_some())
}
