//! A relay that stores one person's address in every form and place, with a listener connected, a
//! retry pending and a request in flight.

use super::{store_event, whole_relay};
use flate2::write::GzEncoder;
use hooks_testkit::TIMEOUT;
use hooks_testkit::gate::Gate;
use hooks_testkit::process::Output;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::sse::Stream;
use std::io::Write;

pub const ADDRESS: &str = "lovelace@example.com";
pub const SOURCES: &str = "
  shop: {verifier: generic_api_key, secret: KEY}
  crm: {verifier: generic_api_key, secret: KEY}
";
/// The events of `shop` that do not contain the address. The last one is binary.
pub const OTHERS: [i64; 2] = [7, 8];
const JSON: (&str, &str) = ("Content-Type", "application/json");

/// Whether a text has the address in any of the forms below, except the compressed one. PostgreSQL
/// prints bytes in hex.
pub fn has_address(text: &str) -> bool {
    let forms = ["lovelace", "LoveLace"];
    forms
        .iter()
        .any(|form| text.contains(form) || text.contains(&hex::encode(form)))
}

fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(text.as_bytes()).expect("compresses");
    encoder.finish().expect("compresses")
}

pub struct Scenario {
    pub relay: Relay,
    /// A stream that has received all events of `shop`.
    pub listener: Stream,
    /// Delays the response to the request in flight.
    gate: Gate,
}

impl Scenario {
    /// Starts the relay and stores the events.
    ///
    /// The ordered subscription `shop` waits for a retry of `shop/1`. `crm` waits for the response
    /// to `crm/1`.
    pub async fn start() -> Self {
        let relay = whole_relay(SOURCES).await;
        let gate = Gate::closed();
        let rejection = Script::status(500).body(format!("no customer {ADDRESS}"));
        relay
            .receiver
            .respond_in_turn("/shop", [rejection.clone(), Script::status(200)]);
        relay
            .receiver
            .respond("/crm", rejection.after(gate.clone()));

        let options = ["--recorded-response-bytes", "1024", "--retry", "1h"];
        relay
            .add_subscription(
                "shop",
                "shop",
                &[&options[..], &["--ordered", "--on-failure", "stop"]].concat(),
            )
            .await;
        relay.add_subscription("crm", "crm", &options).await;
        let mut listener = relay.listen(ADMIN, "shop?since=0").await;

        store_event(
            &relay,
            "shop",
            &[JSON],
            br#"{"to": "Ada <LoveLace@Example.com>"}"#,
        )
        .await;
        store_event(
            &relay,
            "shop",
            &[JSON],
            br#"{"to": "lovelace\u0040example.com"}"#,
        )
        .await;
        let form = ("Content-Type", "application/x-www-form-urlencoded");
        store_event(&relay, "shop", &[form], b"to=lovelace%40example.com").await;
        store_event(
            &relay,
            "shop",
            &[JSON, ("Content-Encoding", "gzip")],
            &gzip(&format!("[\"{ADDRESS}\"]")),
        )
        .await;
        store_event(&relay, "shop", &[JSON, ("X-Customer", ADDRESS)], b"[5]").await;
        store_event(&relay, "shop?to=lovelace%40example.com", &[JSON], b"[6]").await;
        store_event(&relay, "shop", &[JSON], br#"{"to": "babbage@example.com"}"#).await;
        store_event(&relay, "shop", &[], b"\x89PNG\xff").await;
        store_event(
            &relay,
            "crm",
            &[JSON],
            format!("[\"{ADDRESS}\"]").as_bytes(),
        )
        .await;

        listener.collect_until(8, TIMEOUT).await;
        relay.receiver.wait_for(2, TIMEOUT).await;
        relay
            .db
            .wait_for(
                "select count(*) from attempts where response is not null",
                "1",
            )
            .await;

        Self {
            relay,
            listener,
            gate,
        }
    }

    /// Erases by the address. Then lets the request in flight end, and waits until all deliveries
    /// have ended.
    pub async fn erase(&self) -> Output {
        let output = self
            .relay
            .ctl(&["events", "erase", "--containing", ADDRESS, "--yes"])
            .await;
        self.gate.open();

        let attempts = "select count(*) from attempts a join deliveries d on d.id = a.delivery_id
            where d.source = 'crm'";
        self.relay.db.wait_for(attempts, "1").await;

        let delivered = "select string_agg(sequence::text, ' ' order by sequence) from deliveries
            where state = 'delivered'";
        self.relay.db.wait_for(delivered, "7 8").await;

        output
    }
}
