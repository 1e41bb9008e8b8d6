//! The screen of `forward`, character by character.

use super::*;
use crate::client::receiver::{TargetClient, TargetUrl, Trust};
use crate::forwarding::{Forwarder, unchanged_plan};
use crate::output::Paint;
use bytes::Bytes;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::{Receiver, Script};
use std::time::Duration;

const RETRY: NextStep = NextStep::Retry(Duration::ZERO);
const ERROR: &str = "\
TypeError: Cannot destructure property 'country' of 'address' as it is null.
    at taxRate (src/tax.js:14:33)
    at onInvoicePaid (src/webhooks.js:52:18)";

fn printer(unicode: bool, width: fn() -> usize) -> AttemptPrinter {
    let printer = AttemptPrinter::without_source(Screen::plain(false));
    printer
        .lines
        .replace(EventLines::new(Paint::never(), unicode, width));
    printer
}

fn event(sequence: i64, event_type: &str) -> Message {
    let json = Message::sample_json(serde_json::json!({"event_type": event_type}));
    let mut message = Message::parse("demo", Some(sequence), &json).expect("an event");
    message.source = "stripe".to_owned();
    message
}

/// An attempt that a handler has answered with this status and body.
async fn attempt(status: u16, body: &'static str, number: u32, millis: u64) -> Attempt {
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(status).body(body));
    let target = TargetUrl::parse(&receiver.url("/")).expect("a target");
    let plan = unchanged_plan(&target);
    let client = TargetClient::new(target, TIMEOUT, &Trust::System).expect("a client");

    let mut attempt = Forwarder::new(client, plan, None)
        .attempt(&event(1, "any"), &Bytes::new(), false, number)
        .await
        .expect("an attempt");
    attempt.took = Duration::from_millis(millis);
    attempt
}

async fn screen(unicode: bool, width: fn() -> usize) -> String {
    let printer = printer(unicode, width);
    let route = "stripe → http://localhost:3000/webhooks";
    let mut lines = vec![header(&printer.lines.borrow(), route, None), String::new()];

    let charge = event(8212, "charge.succeeded");
    let payment = event(8213, "payment_intent.succeeded");
    let invoice = event(8214, "invoice.paid");
    let trial = event(8215, "customer.subscription.trial_will_end");
    for (time, message, status, number, millis, next) in [
        ("14:32:05", &charge, 200, 1, 140, NextStep::Done),
        ("14:32:06", &payment, 200, 1, 30, NextStep::Done),
        ("14:32:07", &invoice, 500, 1, 53, RETRY),
        ("14:32:09", &invoice, 500, 2, 40, RETRY),
        ("14:32:14", &invoice, 500, 3, 36, NextStep::Skip),
        ("14:32:14", &trial, 200, 1, 1200, NextStep::Done),
    ] {
        let attempt = attempt(status, ERROR, number, millis).await;
        lines.extend(printer.describe(time, message, &attempt, next));
    }
    lines.join("\n")
}

#[tokio::test]
async fn columns_stay_and_the_error_appears_once() {
    let expected = "\
stripe → http://localhost:3000/webhooks                                               Ctrl-C to stop

14:32:05  stripe/8212    ✓ 200  140 ms  charge.succeeded
14:32:06  stripe/8213    ✓ 200   30 ms  payment_intent.succeeded
14:32:07  stripe/8214    ↻ 500   53 ms  invoice.paid
          │ TypeError: Cannot destructure property 'country' of 'address' as it is null.
          │   at taxRate (src/tax.js:14:33)
          │   at onInvoicePaid (src/webhooks.js:52:18)
14:32:14  stripe/8214    ✕ 500   36 ms  invoice.paid · given up after 3 attempts
14:32:14  stripe/8215    ✓ 200   1.2 s  customer.subscription.trial_will_end";

    assert_eq!(screen(true, || 100).await, expected);
    assert_eq!(screen(true, || usize::MAX).await, expected);
}

#[tokio::test]
async fn error_wraps_in_80_columns() {
    let expected = "\
stripe → http://localhost:3000/webhooks                           Ctrl-C to stop

14:32:05  stripe/8212    ✓ 200  140 ms  charge.succeeded
14:32:06  stripe/8213    ✓ 200   30 ms  payment_intent.succeeded
14:32:07  stripe/8214    ↻ 500   53 ms  invoice.paid
          │ TypeError: Cannot destructure property 'country' of 'address' as it
          │ is null.
          │   at taxRate (src/tax.js:14:33)
          │   at onInvoicePaid (src/webhooks.js:52:18)
14:32:14  stripe/8214    ✕ 500   36 ms  invoice.paid · given up after 3 attempts
14:32:14  stripe/8215    ✓ 200   1.2 s  customer.subscription.trial_will_end";

    assert_eq!(screen(true, || 80).await, expected);
}

#[tokio::test]
async fn ascii_marks_have_one_width() {
    let expected = "\
stripe -> http://localhost:3000/webhooks                          Ctrl-C to stop

14:32:05  stripe/8212    ok    200  140 ms  charge.succeeded
14:32:06  stripe/8213    ok    200   30 ms  payment_intent.succeeded
14:32:07  stripe/8214    retry 500   53 ms  invoice.paid
          | TypeError: Cannot destructure property 'country' of 'address' as it
          | is null.
          |   at taxRate (src/tax.js:14:33)
          |   at onInvoicePaid (src/webhooks.js:52:18)
14:32:14  stripe/8214    FAIL  500   36 ms  invoice.paid - given up after 3
                                            attempts
14:32:14  stripe/8215    ok    200   1.2 s  customer.subscription.trial_will_end";

    assert_eq!(screen(false, || 80).await, expected);
}

#[tokio::test]
async fn error_appears_again_if_it_changes_or_belongs_to_another_event() {
    let printer = printer(true, || 80);

    for (sequence, number, error) in [(1, 1, "no user"), (1, 2, "no order"), (2, 1, "no order")] {
        let attempt = attempt(500, error, number, 5).await;
        let text = printer.describe("14:32:07", &event(sequence, "any"), &attempt, RETRY);

        assert!(text.expect("a line").ends_with(error));
    }
}

#[tokio::test]
async fn remarks_follow_the_type() {
    let mut attempt = attempt(200, "", 1, 28).await;
    attempt.is_sent_again = true;
    attempt.is_renewed = true;
    let invoice = event(8214, "invoice.paid");

    let line = printer(true, || 80).describe("14:41:30", &invoice, &attempt, NextStep::Done);

    assert_eq!(
        line.expect("a line"),
        "14:41:30  stripe/8214    ✓ 200   28 ms  invoice.paid · sent again, newly signed"
    );
}
