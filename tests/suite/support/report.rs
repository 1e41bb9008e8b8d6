//! Reads reports, and gives them something to count.

use super::{push_relay, store_event};
use hooks_testkit::process::Output;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

pub const SHOP: &str = "
  shop:
    verifier: {type: token, from: 'header:X-Api-Key', event_type: 'json:/type'}
    secret: KEY";
pub const JSON: (&str, &str) = ("Content-Type", "application/json");

pub async fn shop() -> Relay {
    push_relay(SHOP).await
}

pub async fn send(relay: &Relay, body: Value) {
    store_event(relay, "shop", &[JSON], body.to_string().as_bytes()).await;
}

/// Runs a command whose words have no spaces. It may fail.
pub async fn run(relay: &Relay, command: &str) -> Output {
    relay
        .try_ctl_with(&Vec::from_iter(command.split(' ')), &[])
        .await
}

/// The same, for a command that must succeed.
pub async fn ctl(relay: &Relay, command: &str) -> Output {
    run(relay, command).await.expect_success()
}

/// The outcome of each event for a subscription, oldest first.
pub async fn outcomes(relay: &Relay, name: &str) -> String {
    let list = ctl(relay, &format!("report -s {name} --events --json")).await;
    let rows = list.stdout.lines().map(|line| {
        let row: Value = serde_json::from_str(line).expect(line);
        row["outcome"].as_str().expect("an outcome").to_owned()
    });
    Vec::from_iter(rows).join(" ")
}

/// Waits until the events have these outcomes, and checks that the totals count the same.
pub async fn until_outcomes(relay: &Relay, name: &str, expected: &str) {
    until(TIMEOUT, expected, async || {
        let found = outcomes(relay, name).await;
        if found != expected {
            return Err(found);
        }
        Ok(())
    })
    .await;

    let report = totals(relay, &format!("-s {name}")).await;
    let total = &report["sources"][0]["subscriptions"][0]["total"];
    assert_eq!(total["received"], expected.split_whitespace().count());
    for (outcome, count) in total["outcomes"].as_object().expect("outcomes") {
        let listed = expected.split(' ').filter(|one| one == outcome).count();
        assert_eq!(*count, listed, "{outcome}");
    }
}

pub async fn totals(relay: &Relay, options: &str) -> Value {
    let output = ctl(relay, format!("report --json {options}").trim_end()).await;
    serde_json::from_str(&output.stdout).expect("JSON")
}

/// A relay whose subscription `billing` has got `shop/1`, has given up `shop/2` and `shop/3`, and
/// has filtered out `shop/4`. Its handler works again.
pub async fn after_an_outage() -> Relay {
    let relay = shop().await;
    let options = ["--where", "type=invoice.*"];
    relay.add_subscription("shop", "billing", &options).await;

    send(&relay, json!({"type": "invoice.paid", "customer": "cus_1"})).await;
    until_outcomes(&relay, "billing", "delivered").await;

    let gone = Script::status(410).body("private words of the handler");
    relay.receiver.respond("/billing", gone);
    send(&relay, json!({"type": "invoice.paid", "customer": "cus_2"})).await;
    send(&relay, json!({"type": "invoice.sent", "customer": "cus_3"})).await;
    send(&relay, json!({"type": "customer.updated"})).await;
    until_outcomes(
        &relay,
        "billing",
        "delivered given_up given_up filtered_out",
    )
    .await;

    relay.receiver.respond("/billing", Script::status(200));
    relay
}

/// The cells of a CSV file, as a strict reader sees them.
pub fn cells(csv: &str) -> Vec<Vec<String>> {
    let text = csv.strip_prefix('\u{feff}').expect("a byte order mark");
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .from_reader(text.as_bytes());
    let rows = reader.deserialize().map(|row| row.expect("a row"));
    rows.collect()
}

/// The cells of a CSV file below this title.
pub fn column(csv: &str, title: &str) -> Vec<String> {
    let rows = cells(csv);
    let index = rows[0].iter().position(|one| one == title).expect(title);
    rows[1..].iter().map(|row| row[index].clone()).collect()
}
