//! The subscriptions, and receivers that check every request.

use super::event::{BILLING, SHOP, SoakEvent, secret};
use super::ledger::{Ledger, Promise, Run};
use super::relay::Deployment;
use crate::receiver::{self, header};
use hooks_testkit::sign::hmac_sha256;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// The ledger whose latency is sampled.
pub const MEASURED: &str = "push all";
const SLOW: Duration = Duration::from_millis(300);
const SCRIPT: &str = "function handler(webhook) {
  const {number, amount, items} = webhook.payload;
  webhook.cancel = number % 7 === 0;
  webhook.payload = {number, cents: amount * 100, items: items.length};
  return webhook;
}";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SubscriptionKind {
    All,
    Slow,
    Failing,
    Scripted,
    Ordered,
    /// Filters create deliveries in another way, so order is checked for both.
    OrderedWithFilter,
    Keyed,
    Debounce,
}

impl SubscriptionKind {
    fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Slow => "slow",
            Self::Failing => "failing",
            Self::Scripted => "scripted",
            Self::Ordered => "ordered",
            Self::OrderedWithFilter => "ordered-filtered",
            Self::Keyed => "keyed",
            Self::Debounce => "debounce",
        }
    }

    /// The source and the options of `subscriptions add`.
    fn arguments(self, script: &str) -> (&'static str, Vec<&str>) {
        match self {
            Self::All | Self::Slow | Self::Failing => (SHOP, vec![]),
            Self::Scripted => (SHOP, vec!["--where", "amount>=750", "--transform", script]),
            Self::Ordered => (BILLING, vec!["--ordered"]),
            Self::OrderedWithFilter => (SHOP, vec!["--where", "type=order.refunded", "--ordered"]),
            Self::Keyed => (SHOP, vec!["--ordering-key", "customer"]),
            Self::Debounce => (SHOP, vec!["--ordering-key", "customer", "--debounce", "2s"]),
        }
    }

    fn ledger(self) -> Ledger {
        let new = |promise, wants| Ledger::new(&format!("push {}", self.name()), promise, wants);
        let shop: fn(SoakEvent) -> bool = |event| event.source() == SHOP;
        match self {
            Self::All | Self::Slow | Self::Failing => new(Promise::AtLeastOnce, shop),
            Self::Scripted => new(Promise::AtLeastOnce, |event| {
                event.source() == SHOP && event.amount() >= 750 && !event.0.is_multiple_of(7)
            }),
            Self::Ordered => new(Promise::InOrder, |event| event.source() == BILLING),
            Self::OrderedWithFilter => new(Promise::InOrder, SoakEvent::is_refund),
            Self::Keyed => new(Promise::InOrderPerCustomer, shop),
            Self::Debounce => new(Promise::LatestPerCustomer, shop),
        }
    }

    /// Whether the receiver responds to its request with this number with 500.
    fn rejects(self, request: u64, is_outage: bool) -> bool {
        match self {
            Self::Failing => is_outage || request % 20 == 19,
            Self::Ordered | Self::OrderedWithFilter | Self::Keyed => request % 100 == 19,
            Self::Debounce => request % 20 == 19,
            Self::All | Self::Slow | Self::Scripted => false,
        }
    }

    fn is_body_right(self, event: SoakEvent, body: &[u8]) -> bool {
        if self != Self::Scripted {
            return body == event.body();
        }

        let expected =
            json!({"number": event.0, "cents": event.amount() * 100, "items": event.item_count()});
        serde_json::from_slice::<Value>(body).is_ok_and(|body| body == expected)
    }
}

/// A subscription with its receiver.
#[derive(Debug)]
pub struct Subscription {
    pub ledger: Arc<Ledger>,
    kind: SubscriptionKind,
    requests: AtomicU64,
    /// The newest secret that has signed a request, as its number of rotations.
    newest_secret: AtomicUsize,
}

/// Starts the receivers and creates their subscriptions.
pub async fn create(run: &Arc<Run>, relay: &Deployment) -> Vec<Arc<Subscription>> {
    let script = relay.file("script.js", SCRIPT);
    let secret_file = relay.file("secret", &secret(0));

    let mut all = Vec::new();
    for kind in [
        SubscriptionKind::All,
        SubscriptionKind::Slow,
        SubscriptionKind::Failing,
        SubscriptionKind::Scripted,
        SubscriptionKind::Ordered,
        SubscriptionKind::OrderedWithFilter,
        SubscriptionKind::Keyed,
        SubscriptionKind::Debounce,
    ] {
        let subscription = Arc::new(Subscription {
            ledger: Arc::new(kind.ledger()),
            kind,
            requests: 0.into(),
            newest_secret: 0.into(),
        });
        all.push(subscription.clone());

        let run = run.clone();
        let address =
            receiver::serve(0, move |head, body| subscription.receive(&run, head, body)).await;

        let url = format!("http://{address}/");
        let (source, options) = kind.arguments(&script);
        let add = [
            "subscriptions",
            "add",
            source,
            &url,
            "--name",
            kind.name(),
            "--secret-file",
            &secret_file,
        ];
        relay.hooksctl(&[&add[..], &options].concat()).await;
    }

    all
}

impl Subscription {
    pub fn name(&self) -> &'static str {
        self.kind.name()
    }

    /// Whether a report may give an event this outcome, once the receiver has all its events.
    pub fn can_have(&self, event: SoakEvent, outcome: &str) -> bool {
        use SubscriptionKind::{Debounce, OrderedWithFilter, Scripted};

        let expected = match self.kind {
            Scripted if event.amount() < 750 => "filtered_out",
            Scripted if event.0.is_multiple_of(7) => "skipped",
            OrderedWithFilter if !event.is_refund() => "filtered_out",
            // A worker that was killed may have sent the event without recording that.
            Debounce if outcome == "replaced" => "replaced",
            _ if !self.ledger.has(event) => return false,
            // A result that is lost with its worker or its database leaves no trace of the failure.
            _ if outcome == "recovered" => "recovered",
            _ => "delivered",
        };
        outcome == expected
    }

    /// Fails the run unless the secret of the last rotation has signed a request.
    pub fn judge_rotation(&self, run: &Run) {
        if self.newest_secret.load(Ordering::SeqCst) != run.rotations_done.load(Ordering::SeqCst) {
            run.fail(format!(
                "{}: the newest secret signed no request",
                self.ledger.name
            ));
        }
    }

    /// Returns the time until the response, and its status.
    fn receive(&self, run: &Run, head: &str, body: &[u8]) -> (Duration, u16) {
        let request = self.requests.fetch_add(1, Ordering::Relaxed);
        let is_outage = run.is_outage.load(Ordering::Relaxed);
        if self.kind.rejects(request, is_outage) {
            return (Duration::ZERO, 500);
        }
        if head.starts_with("options ") {
            return (Duration::ZERO, 405);
        }

        if let Err(problem) = self.accept(run, head, body) {
            run.fail(format!("{}: {problem} in {head:?}", self.ledger.name));
        }

        let delay = if self.kind == SubscriptionKind::Slow {
            SLOW
        } else {
            Duration::ZERO
        };
        (delay, 200)
    }

    fn accept(&self, run: &Run, head: &str, body: &[u8]) -> Result<(), &'static str> {
        let event = header(head, "x-hooks-provider-id")
            .and_then(SoakEvent::from_id)
            .ok_or("no provider id")?;
        let sequence = header(head, "x-hooks-sequence").and_then(|text| text.parse().ok());
        self.ledger
            .record(run, event, sequence.ok_or("no sequence")?);

        let rotations = signing_secret(run, head, body).ok_or("no valid signature")?;
        self.newest_secret.fetch_max(rotations, Ordering::SeqCst);

        if self.kind.is_body_right(event, body) {
            Ok(())
        } else {
            Err("a wrong body")
        }
    }
}

/// The newest secret that has signed the request, as its number of rotations.
fn signing_secret(run: &Run, head: &str, body: &[u8]) -> Option<usize> {
    let (time, signatures) = header(head, "x-hooks-signature")?
        .strip_prefix("t=")?
        .split_once(',')?;
    let event_id = header(head, "x-hooks-event-id")?;
    let signed = format!("{time}.{event_id}.{}", hex::encode(Sha256::digest(body)));

    (0..=run.rotations_begun.load(Ordering::SeqCst)).rfind(|rotations| {
        let signature = hex::encode(hmac_sha256(
            secret(*rotations).as_bytes(),
            signed.as_bytes(),
        ));
        signatures.contains(&format!("v3={signature}"))
    })
}
