//! What the daily commands print in a terminal of 80 columns.

use crate::support::relay::{
    as_admin, as_listener, cursor_is, store_demo, stream_relay, wait_for_deliveries,
    wait_for_hand_over, whole_relay, yaml,
};
use crate::support::screen::{self, shown};
use hooks_testkit::process::{Launch, Signal};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, port, until};

/// Asserts the exit code and the whole screen. A line break at the beginning of `expected` is
/// ignored.
async fn assert_shows(launch: Launch, code: i32, expected: &str) {
    let (actual_code, screen) = screen::run(launch).await;
    assert_eq!(
        screen,
        expected.trim_start_matches('\n').trim_end(),
        "\n{screen}\n"
    );
    assert_eq!(actual_code, code, "{screen}");
}

#[tokio::test]
async fn deliveries_are_followed_from_sending_to_arrival() {
    let relay = whole_relay("  retry: {schedule: [1h, 1h]}\n").await;
    let receiver_port = port::free();

    subscribe_and_send(&relay, receiver_port).await;
    wait_for_hand_over(&relay).await;
    inspect_failing_delivery(&relay).await;
    retry_until_delivered(&relay, receiver_port).await;
}

async fn subscribe_and_send(relay: &Relay, receiver_port: u16) {
    assert_shows(
        relay.hooksctl(ADMIN).launch(&["subscriptions", "list"]),
        0,
        "
No subscriptions. Send every event of a source to a URL, with retries:
  hooksctl subscriptions add SOURCE URL",
    )
    .await;

    let url = format!("http://127.0.0.1:{receiver_port}/webhooks");
    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["subscriptions", "add", "demo", &url, "--name", "shop"]),
        0,
        "
✓ New events of demo go to http://localhost:PORT/webhooks

Secret, shown only once. Not needed to check the signature of the provider.
whsec_SECRET

To test it, send demo a real event.
Then check that it arrives:   hooksctl deliveries list -s shop",
    )
    .await;

    assert_shows(
        as_listener(relay)
            .launch(&["send", "demo"])
            .env("HOOKS_INSPECTOR", relay.url(Program::Inspector)),
        0,
        "
✓ demo/1 accepted     demo.greeting, 141 B
  http://localhost:PORT/events/demo/1",
    )
    .await;

    assert_shows(
        as_listener(relay).launch(&["events", "list", "demo"]),
        0,
        "
Event   Type            Size  Received  Provider's id
demo/1  demo.greeting  141 B  hh:mm:ss  sample_ID",
    )
    .await;
}

async fn inspect_failing_delivery(relay: &Relay) {
    wait_for_deliveries(relay, "shop", "pending", 1, 1).await;
    assert_shows(
        relay.hooksctl(ADMIN).launch(&["deliveries", "list"]),
        0,
        "
Event   Subscription  Result                          Attempts  When
demo/1  shop          ↻ Retrying: connection refused         1  next hh:mm:ss",
    )
    .await;

    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["deliveries", "show", "demo/1"]),
        0,
        "
demo/1 → shop    ↻ Retrying
Connection refused by localhost:PORT. Next attempt in N s (attempt 2 of 3).
Retry it now:   hooksctl deliveries retry demo/1

  Attempt  Time       Result               Duration
  1        hh:mm:ss   connection refused       N ms
  2        hh:mm:ss   planned

Event      demo.greeting, received hh:mm:ss
Sent to    http://localhost:PORT/webhooks
Id         dlv_ID",
    )
    .await;
}

async fn retry_until_delivered(relay: &Relay, receiver_port: u16) {
    let receiver = Receiver::start_on(([127, 0, 0, 1], receiver_port).into()).await;
    receiver.respond_in_turn(
        "/webhooks",
        [Script::status(503).body("later"), Script::status(200)],
    );

    let retry = ["deliveries", "retry", "demo/1"];
    let refused = "
1 delivery: 0 delivered, 1 retrying
demo/1 → shop: 503 Service Unavailable
Attempts to deliver to shop have failed.
  see why:             hooksctl subscriptions show shop
  after the repair:    hooksctl deliveries retry --subscription shop";
    for (expected_code, end) in [(1, refused), (0, "✓ 1 delivery: 1 delivered")] {
        let (code, shown) = screen::run(relay.hooksctl(ADMIN).launch(&retry)).await;
        assert!(
            code == expected_code && shown.ends_with(end),
            "{code}: {shown}"
        );
    }

    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["deliveries", "show", "demo/1", "--subscription", "shop"]),
        0,
        "
demo/1 → shop    ✓ Delivered

  Attempt  Time       Result                   Duration
  1        hh:mm:ss   connection refused           N ms
  2        hh:mm:ss   503 Service Unavailable      N ms
  3        hh:mm:ss   200 OK                       N ms

Event      demo.greeting, received hh:mm:ss
Sent to    http://localhost:PORT/webhooks
Id         dlv_ID",
    )
    .await;

    assert_shows(
        relay.hooksctl(ADMIN).launch(&["subscriptions", "list"]),
        0,
        "
Name  Source  Status        Backlog  Given up  URL
shop  demo    ✓ Up to date        0         0  http://localhost:PORT/webhooks",
    )
    .await;

    let test = "
✓ test → shop    200 OK, N ms";
    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["subscriptions", "test", "shop"]),
        0,
        test,
    )
    .await;
}

#[tokio::test]
async fn push_test_says_that_it_lacks_the_signature_of_the_provider() {
    let mut relay = Relay::builder(&yaml(""))
        .with_admin()
        .start(&[Program::PushWorker, Program::Inspector])
        .await;

    // Without keys, ingest cannot hand the source's secret to the worker.
    let ingest = relay.launch(Program::Ingest).env("HOOKS_SECRET_KEYS", "");
    relay.adopt(Program::Ingest, ingest.start()).await;
    relay.ingest().wait_ready(TIMEOUT).await;
    relay.add_subscription("demo", "shop", &[]).await;

    let test = relay
        .hooksctl(ADMIN)
        .launch(&["subscriptions", "test", "shop"]);
    let expected = "
✓ test → shop    200 OK, N ms
A test does not have the provider's signature, so a handler that checks that
signature will reject it.";
    assert_shows(test, 0, expected).await;
}

#[tokio::test]
async fn long_names_hide_no_result_and_break_no_command() {
    let relay = whole_relay("  retry: {schedule: [1h, 1h]}\n").await;
    let name = "demo to the warehouse of the northern region";
    let port = port::free();
    let url = format!("http://127.0.0.1:{port}/webhooks");
    let shows = async |args: &[&str], expected: &str| {
        let (_, screen) = screen::run(relay.hooksctl(ADMIN).launch(args)).await;
        assert!(screen.contains(expected), "{expected} is not in\n{screen}");
    };

    shows(
        &["subscriptions", "add", "demo", &url, "--name", name],
        &format!("\n  hooksctl deliveries list -s '{name}'"),
    )
    .await;

    store_demo(&relay, "one", b"{}").await;
    wait_for_deliveries(&relay, name, "pending", 1, 1).await;
    shows(&["deliveries", "list"], "↻ Retrying: connection ref").await;

    shows(
        &[
            "filters",
            "try",
            "demo",
            "--where",
            r#"{"body":{"$foo":1}}"#,
        ],
        "$startsWith",
    )
    .await;
}

#[tokio::test]
async fn paused_subscription_says_how_to_resume_it() {
    let relay = whole_relay("  retry: {schedule: [1h, 1h]}\n").await;
    let url = format!("http://127.0.0.1:{}/webhooks", port::free());
    as_admin(&relay)
        .run(&["subscriptions", "add", "demo", &url, "--name", "shop"])
        .await
        .expect_success();
    store_demo(&relay, "one", b"{}").await;
    wait_for_deliveries(&relay, "shop", "pending", 1, 1).await;

    as_admin(&relay)
        .run(&["subscriptions", "pause", "shop"])
        .await
        .expect_success();
    store_demo(&relay, "two", b"{}").await;

    assert_shows(
        relay.hooksctl(ADMIN).launch(&["deliveries", "list"]),
        0,
        "
Event   Subscription  Result                         Attempts  When
demo/1  shop          Retrying, subscription paused         1",
    )
    .await;

    let pending = "demo/2 is waiting for shop, which is paused\n  resume it:    hooksctl subscriptions resume shop";
    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["deliveries", "show", "demo/2"]),
        0,
        pending,
    )
    .await;

    assert_eq!(
        as_admin(&relay)
            .json(&["deliveries", "show", "demo/2"])
            .await[0]["state"],
        "pending"
    );

    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["deliveries", "retry", "demo/2"]),
        4,
        &format!("error: {pending}"),
    )
    .await;
}

#[tokio::test]
async fn forward_goes_on_after_three_5xx_responses() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond_in_turn("/", [503, 503, 503, 200].map(Script::status));
    let to = receiver.url("/");
    let running = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &to])
        .terminal(screen::COLUMNS)
        .start();
    running.wait_log("Ctrl-C to stop", TIMEOUT).await;

    store_demo(&relay, "one", b"{}").await;
    store_demo(&relay, "two", b"{}").await;
    until(TIMEOUT, "the cursor to pass both", async || {
        cursor_is(&relay, 2)
    })
    .await;
    running.signal(Signal::Int);
    running.wait_exit(TIMEOUT).await;

    let screen = shown(&running);
    let expected = "\
demo → http://localhost:PORT/                                    Ctrl-C to stop

hh:mm:ss  demo/1       ↻ 503    N ms  (no type)
hh:mm:ss  demo/1       ✕ 503    N ms  (no type) · given up after 3 attempts
          hooksctl replay demo/1 --to http://localhost:PORT/ --sign-with auto
hh:mm:ss  demo/2       ✓ 200    N ms  (no type)
1 delivered, 1 given up. The next run continues after demo/2.";
    assert_eq!(screen, expected, "\n{screen}\n");
}

#[tokio::test]
async fn forward_has_one_line_per_event_and_the_command_for_what_was_given_up() {
    let relay = stream_relay("").await;
    let receiver_port = port::free();
    let to = format!("{receiver_port}/webhooks");
    let running = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &to])
        .terminal(screen::COLUMNS)
        .start();
    running.wait_log("Ctrl-C to stop", TIMEOUT).await;

    as_listener(&relay)
        .launch(&["send", "demo"])
        .start()
        .wait_exit(TIMEOUT)
        .await;
    running.wait_log("nothing is listening", TIMEOUT).await;

    let receiver = Receiver::start_on(([127, 0, 0, 1], receiver_port).into()).await;
    receiver.respond_with("/webhooks", |request| {
        if request.body.windows(10).any(|part| part == b"order.paid") {
            Script::status(422).body("{\"error\":\"no such user\"}")
        } else {
            Script::status(200)
        }
    });
    running.wait_log("✓ 200", TIMEOUT).await;

    as_listener(&relay)
        .run(&["send", "demo", "--type", "order.paid"])
        .await
        .expect_success();
    as_listener(&relay)
        .run(&["send", "demo"])
        .await
        .expect_success();
    until(TIMEOUT, "the cursor to pass all", async || {
        cursor_is(&relay, 3)
    })
    .await;

    running.signal(Signal::Int);
    assert_eq!(running.wait_exit(TIMEOUT).await.code(), Some(130));
    let screen = shown(&running);
    let expected = "\
demo → http://localhost:PORT/webhooks                            Ctrl-C to stop

hh:mm:ss  demo/1       ↻ ---    N ms  demo.greeting
          │ nothing is listening on port PORT; will send as soon as it is
hh:mm:ss  demo/1       ✓ 200    N ms  demo.greeting
hh:mm:ss  demo/2       ✕ 422    N ms  order.paid
          │ no such user
    hooksctl replay demo/2 --to http://localhost:PORT/webhooks --sign-with auto
hh:mm:ss  demo/3       ✓ 200    N ms  demo.greeting
2 delivered, 1 given up. The next run continues after demo/3.";
    assert_eq!(screen, expected, "\n{screen}\n");
}

#[tokio::test]
async fn stored_events_are_read_and_replayed() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"{\"type\":\"order.paid\",\"items\":[1]}").await;
    store_demo(
        &relay,
        "two",
        b"{\"type\":\"a.very.long.type.that.nobody.would.use\"}",
    )
    .await;

    assert_shows(
        as_listener(&relay).launch(&["tail", "demo", "-n", "2"]),
        0,
        "
hh:mm:ss  demo/1       order.paid  {\"type\":\"order.paid\",\"items\":[1]}
hh:mm:ss  demo/2       a.very.long.type.that.nobody.would.use  {\"type\":\"a.very.…
last event: demo/2",
    )
    .await;

    assert_shows(
        as_listener(&relay).launch(&["events", "show", "demo/1"]),
        0,
        "
demo/1  order.paid

Received       hh:mm:ss
Request        POST /ingest/demo
Provider id    one
Event id       evt_ID
Body           33 B
SHA-256        SHA

Host: localhost
webhook-id: one
webhook-timestamp: UNIX
webhook-signature: v1,SIGNATURE
Content-Length: 33

{
  \"type\": \"order.paid\",
  \"items\": [
    1
  ]
}",
    )
    .await;

    let receiver = Receiver::start().await;
    let to = receiver.url("/hook");
    assert_shows(
        as_listener(&relay).launch(&["replay", "demo/1", "--to", &to]),
        0,
        "hh:mm:ss  demo/1       ✓ 200    N ms  order.paid",
    )
    .await;

    receiver.respond("/hook", Script::redirect("/elsewhere?key=s3cret"));
    assert_shows(
        as_listener(&relay).launch(&["replay", "-y", "demo/1..2", "--to", &to]),
        1,
        "
2 events of demo
hh:mm:ss  demo/1       ✕ 302    N ms  order.paid
          │ redirects to /elsewhere
          forward does not follow redirects: if this is a sign-in page, exempt
          the webhook's path from signing in; if the handler has moved, change
          --to
hh:mm:ss  demo/2       ✕ 302    N ms  a.very.long.type.that.nobody.would.use
          │ redirects to /elsewhere
0 delivered, not accepted: demo/1..2
          hooksctl replay demo/1..2 --to http://localhost:PORT/hook",
    )
    .await;

    assert_shows(
        as_listener(&relay).launch(&["replay", "demo/1", "--to", &port::free().to_string()]),
        5,
        "
hh:mm:ss  demo/1       ✕ ---    N ms  order.paid
          │ nothing is listening on port PORT
          hooksctl replay demo/1 --to http://localhost:PORT/",
    )
    .await;

    assert_shows(
        as_listener(&relay).launch(&["replay", "demo/9", "--to", &to]),
        3,
        "error: there is no event demo/9",
    )
    .await;
}

#[tokio::test]
async fn terminal_without_unicode_gets_words() {
    let relay = stream_relay("").await;
    let send = as_listener(&relay).launch(&["send", "demo"]);
    assert_shows(
        send.clone().env("TERM", "dumb"),
        0,
        "ok demo/1 accepted     demo.greeting, 141 B",
    )
    .await;
    assert_shows(
        send.env("LANG", "C"),
        0,
        "ok demo/2 accepted     demo.greeting, 141 B",
    )
    .await;

    let to = port::free().to_string();
    let replay = as_listener(&relay)
        .launch(&["replay", "demo/1", "--to", &to])
        .env("LANG", "C");
    assert_shows(
        replay,
        5,
        "
hh:mm:ss  demo/1       FAIL  ---    N ms  demo.greeting
          | nothing is listening on port PORT
          hooksctl replay demo/1 --to http://localhost:PORT/",
    )
    .await;
}

#[tokio::test]
async fn empty_results_say_what_to_do() {
    let relay = whole_relay("").await;
    assert_shows(
        as_listener(&relay).launch(&["events", "list", "demo"]),
        0,
        "No events of demo yet. If the source has a shared secret, send a test event:\n  \
         hooksctl send demo",
    )
    .await;

    store_demo(&relay, "one", b"{\"order\":{\"id\":42}}").await;
    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["events", "list", "demo", "body.order.id=43"]),
        0,
        "
No events of demo match `body.order.id=43`. Search for
  a word or an id:        hooksctl events list demo ada@example.com
  a phrase:               hooksctl events list demo '\"Ada Lovelace\"'
  a field of the body:    hooksctl events list demo body.customer.id=42
  a header:               hooksctl events list demo headers.x-region=eu
  a part of a field:      hooksctl events list demo 'body.title*=invoice'
  a text anywhere:        hooksctl events list demo --containing TEXT",
    )
    .await;

    until(TIMEOUT, "the search index", async || {
        let found = as_admin(&relay)
            .run(&["events", "list", "demo", "body.order.id=42", "--json"])
            .await
            .expect_success();
        if found.stdout.lines().count() == 1 {
            Ok(())
        } else {
            Err(found)
        }
    })
    .await;

    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["deliveries", "show", "demo/1"]),
        3,
        "
error: demo/1 has no deliveries
  list subscriptions:    hooksctl subscriptions list",
    )
    .await;

    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["deliveries", "show", "demo"]),
        2,
        "
error: `demo` is not a delivery: write its event, such as demo/2, the id of a
stored event, or its own id (dlv_…)",
    )
    .await;

    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["sources", "explain", "dmeo"]),
        3,
        "error: there is no source `dmeo`; there are: demo",
    )
    .await;

    assert_shows(
        relay
            .hooksctl(ADMIN)
            .launch(&["sources", "explain", "demo"]),
        3,
        "
error: demo has rejected no request in the last day
  see what arrived:    hooksctl events list demo
The source responds with 202. If its sender takes that for a failure,
set this for the source in hooks.yaml:
  ack: {status: 200, content_type: application/json, body: \"{}\"}",
    )
    .await;
}
