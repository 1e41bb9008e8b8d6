//! `subscriptions apply` does what its plan showed, all or nothing, and loses no event.

use crate::support::relay::{
    add_subscription, as_admin, assert_says, push_relay, store_demo, wait_for_deliveries, yaml,
};
use crate::support::screen::COLUMNS;
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::Output;
use hooks_testkit::proxy::{At, Cut, Proxy};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::{Value, json};

const SECRET: &str = "secret: a-secret-of-sixteen";

/// The text of a file with these subscriptions. Each has a name, a source and more settings, and
/// sends to the path `/NAME` of the relay's receiver.
fn file(relay: &Relay, entries: &[(&str, &str, &str)]) -> String {
    let mut text = "  subscriptions: {".to_owned();
    for (name, source, more) in entries {
        let url = relay.receiver.url(&format!("/{name}"));
        text += &format!("{name}: {{source: {source}, url: '{url}', {SECRET}, {more}}}, ");
    }
    yaml(&format!("{text}}}\n"))
}

/// Writes a file that the services don't read, and returns its path.
fn write(relay: &Relay, text: &str) -> String {
    let path = relay.config.dir().join("declared.yaml");
    std::fs::write(&path, text).expect("a file");
    path.display().to_string()
}

async fn apply(relay: &Relay, text: &str, options: &[&str]) -> Output {
    let path = write(relay, text);
    let args = [&["subscriptions", "apply", &path], options].concat();
    as_admin(relay).run(&args).await
}

async fn declare(relay: &Relay, entries: &[(&str, &str, &str)]) {
    let output = apply(relay, &file(relay, entries), &["--yes"]).await;
    output.expect_success();
}

/// Each subscription as `name:source:max_in_flight`.
async fn stored(relay: &Relay) -> String {
    let sql = "select coalesce(string_agg(concat_ws(':', name, source, max_in_flight), ' '
                   order by name), '')
               from subscriptions where deleted_at is null";
    relay.db.query_one(sql, &[]).await.get(0)
}

/// Runs the command that follows `label` in a message, and confirms it.
async fn follow(relay: &Relay, output: &Output, label: &str) {
    let (_, rest) = output.stderr.rsplit_once(label).expect(label);
    let (_, rest) = rest.split_once("hooksctl ").expect("a command");
    let line = rest.lines().next().expect("a line");
    let words = line.split_whitespace().map(|word| word.trim_matches('\''));
    relay.ctl(&words.chain(["--yes"]).collect::<Vec<_>>()).await;
}

async fn store_amounts(relay: &Relay, amounts: &[u32]) {
    for amount in amounts {
        let body = json!({"amount": amount}).to_string();
        store_demo(relay, &amount.to_string(), body.as_bytes()).await;
    }
}

#[tokio::test]
async fn plan_shows_both_origins_and_the_filter_but_no_path() {
    let relay = push_relay("").await;
    store_amounts(&relay, &[1]).await;
    declare(&relay, &[("shop", "demo", "")]).await;

    let other = hooks_testkit::receiver::Receiver::start().await;
    let text = file(
        &relay,
        &[("shop", "demo", ""), ("big", "demo", "where: amuont>5")],
    );
    let text = text.replace(&relay.receiver.url("/shop"), "http://${HOST}/${KEY}");
    let path = write(&relay, &text);
    let host = other.address().to_string();
    let env = [("HOST", host.as_str()), ("KEY", "hunter2")];

    for option in ["--prune", "--show-urls"] {
        let args = ["subscriptions", "apply", &path, "--dry-run", option];
        let plan = as_admin(&relay).run_with(&args, &env).await;

        let warning = "big: the filter matches 0 of the 1 most recent";
        assert_says(&plan, 1, &[warning, "filters try demo"]);
        let old = format!("~ shop: url \"{}\" → ", relay.receiver.url("/***"));
        for part in [&old, &host, ", where amuont>5"] {
            assert!(plan.stdout.contains(part), "no {part:?} in {plan:?}");
        }
        assert!(!plan.stdout.contains("hunter2"), "{plan:?}");
    }

    let update = ["subscriptions", "update", "shop", "--where", "amuont>5"];
    let updated = as_admin(&relay).run(&update).await;
    assert_says(&updated, 0, &["matches 0 of the 1", "filters try demo"]);
}

#[tokio::test]
async fn dry_run_reports_stopped_and_undeclared_things() {
    let relay = push_relay("").await;
    let entries = [("shop", "demo", "headers: {X-Key: hunter2}")];
    declare(&relay, &entries).await;
    add_subscription(&relay, "manual", &relay.receiver.url("/manual"), &[]).await;
    relay
        .ctl(&["sources", "add", "orders", "--verifier", "publish"])
        .await;
    let text = file(&relay, &entries);

    let same = apply(&relay, &text, &["--dry-run"]).await;
    assert_says(&same, 0, &["nothing to do"]);
    for part in ["manual (sub_", "managed source orders is not in the file"] {
        assert!(same.stdout.contains(part), "no {part:?} in {same:?}");
    }

    let export = relay.ctl(&["subscriptions", "export"]).await.stdout;
    let exported = apply(&relay, &export, &["--dry-run"]).await;
    assert_says(&exported, 0, &["nothing to do: 2 subscriptions"]);

    relay
        .ctl(&["subscriptions", "pause", "shop", "--reason", "moving"])
        .await;
    for (option, code) in [("--dry-run", 1), ("--yes", 0)] {
        let paused = apply(&relay, &text, &[option]).await;
        assert_says(&paused, code, &["subscriptions resume shop"]);
        assert!(paused.stdout.contains("shop is paused (moving)"));
        assert!(!paused.stderr.contains("nothing to do"), "{paused:?}");
    }

    for broken in ["push: [", &text.replace("headers", "haeders")] {
        assert_says(&apply(&relay, broken, &["--dry-run"]).await, 2, &[]);
    }
}

#[tokio::test]
async fn one_bad_entry_fails_the_dry_run_and_changes_nothing() {
    let relay = push_relay("").await;
    declare(&relay, &[("a", "demo", "")]).await;
    std::fs::write(relay.config.dir().join("bad.js"), "function handler(").expect("a file");

    for (source, more, code, message) in [
        ("later", "", 4, "doesn't have these sources"),
        ("demo", "start: 7", 2, "push.subscriptions.z.start"),
        ("demo", "timeout: 50m", 2, "push.subscriptions.z.timeout"),
        ("demo", "transform_file: bad.js", 2, "z.transform_file"),
    ] {
        let entries = [
            ("a", "demo", "max_in_flight: 2"),
            ("b", "demo", ""),
            ("z", source, more),
        ];
        let new_source = "sources:\n  later: {verifier: github, secret: x}\n";
        let text = file(&relay, &entries).replace("sources:\n", new_source);

        for option in ["--dry-run", "--yes"] {
            assert_says(&apply(&relay, &text, &[option]).await, code, &[message]);
        }
        assert_eq!(stored(&relay).await, "a:demo:256");
    }
}

#[tokio::test]
async fn failure_of_the_last_write_undoes_the_others() {
    let relay = push_relay("").await;
    declare(&relay, &[("a", "demo", ""), ("gone", "demo", "")]).await;

    // The name is still free when the inspector checks it.
    let take_name = "insert into subscriptions (id, source, name, url, secret, created_by)
                     select 'sub_other', source, 'z', url, secret, created_by
                     from subscriptions where name = 'a'";
    let entries = [
        ("a", "demo", "max_in_flight: 2"),
        ("b", "demo", ""),
        ("z", "demo", ""),
    ];
    let text = file(&relay, &entries);
    let applying = apply(&relay, &text, &["--yes", "--prune"]);
    let output = relay.db.overtake(applying, take_name).await;

    assert_says(&output, 4, &["already has this name"]);
    assert_eq!(stored(&relay).await, "a:demo:256 gone:demo:256 z:demo:256");
}

#[tokio::test]
async fn change_by_somebody_else_after_the_plan_is_noticed() {
    let relay = push_relay("").await;
    declare(&relay, &[("a", "demo", "")]).await;
    let text = file(
        &relay,
        &[("a", "demo", "max_in_flight: 2"), ("b", "demo", "")],
    );

    // While the question is open.
    let args = ["subscriptions", "apply", &write(&relay, &text)];
    let command = as_admin(&relay).launch(&args).terminal(COLUMNS).start();
    command.wait_log("Apply these changes?", TIMEOUT).await;
    relay
        .ctl(&["subscriptions", "update", "a", "--max-in-flight", "9"])
        .await;
    command.write("y\n");
    assert_eq!(command.wait_exit(TIMEOUT).await.code(), Some(4));
    assert_eq!(stored(&relay).await, "a:demo:9");

    // While the inspector waits for the lock.
    let edit = "select from subscription_cursors for no key update;
                update subscriptions set max_in_flight = 7, updated_at = clock_timestamp()";
    let applying = apply(&relay, &text, &["--yes"]);
    let output = relay.db.overtake(applying, edit).await;
    assert_says(&output, 4, &["somebody has changed the subscription `a`"]);
    assert_eq!(stored(&relay).await, "a:demo:7");
}

#[tokio::test]
async fn secret_is_generated_only_on_request_and_survives_a_lost_response() {
    let relay = push_relay("").await;
    let text = file(&relay, &[("a", "demo", "")]).replace(&format!("{SECRET}, "), "");

    let refused = apply(&relay, &text, &["--yes"]).await;
    assert_says(&refused, 2, &["Set `secret` for a", "--show-secrets"]);
    assert_eq!(stored(&relay).await, "");

    let proxy = Proxy::to(relay.address(Program::Inspector)).await;
    let real_run = At::bytes(|bytes| String::from_utf8_lossy(bytes).contains(r#""dry_run":false"#));
    let lost = proxy.cut_when(real_run, Cut::AfterResponse);
    let path = write(&relay, &text);
    let args = ["subscriptions", "apply", &path, "--yes", "--show-secrets"];
    let address = format!("http://{}", proxy.addr());
    let output = as_admin(&relay)
        .run_with(&args, &[("HOOKS_INSPECTOR", &address)])
        .await
        .expect_success();

    assert_eq!(lost.fired(), 1);
    assert_eq!(output.stdout.matches("whsec_").count(), 1, "{output:?}");
    assert_eq!(stored(&relay).await, "a:demo:256");
}

#[tokio::test]
async fn deletion_is_refused_until_the_undelivered_events_are_cancelled() {
    let relay = push_relay("").await;
    relay.receiver.respond("/dead", Script::status(410));
    relay.receiver.respond("/down", Script::status(500));
    let entries = [
        ("dead", "demo", "where: amount>20"),
        ("down", "demo", "where: amount>20, retry: {schedule: [1h]}"),
        ("idle", "demo", "where: amount>99"),
        ("paused", "demo", "where: amount>5"),
    ];
    declare(&relay, &entries).await;
    for name in ["idle", "paused"] {
        relay.ctl(&["subscriptions", "pause", name]).await;
    }
    store_amounts(&relay, &[1, 10, 30]).await;
    wait_for_deliveries(&relay, "dead", "failed", 1, 1).await;
    wait_for_deliveries(&relay, "down", "pending", 1, 1).await;

    let text = file(&relay, &[("paused", "hooks.system", "")]);
    let before = stored(&relay).await;
    for loss in [
        "down would be deleted, but has 1 in the backlog.",
        "dead would be deleted, but has 1 given up.",
        "paused would be deleted, but has 2 in the backlog.",
    ] {
        let plan = apply(&relay, &text, &["--dry-run", "--prune"]).await;
        assert_says(&plan, 4, &[loss]);
        let refused = apply(&relay, &text, &["--yes", "--prune"]).await;
        assert_says(&refused, 4, &[loss]);
        assert_eq!(stored(&relay).await, before);

        follow(&relay, &refused, "cancel them").await;
    }

    let output = apply(&relay, &text, &["--yes", "--prune"]).await;
    output.expect_success();
    assert_eq!(stored(&relay).await, "paused:hooks.system:256");
}

#[tokio::test]
async fn event_that_arrives_after_the_plan_stops_the_deletion() {
    let relay = push_relay("").await;
    declare(&relay, &[("a", "demo", "")]).await;
    relay.ctl(&["subscriptions", "pause", "a"]).await;

    let path = write(&relay, &file(&relay, &[]));
    let args = ["subscriptions", "apply", &path, "--prune"];
    let command = as_admin(&relay).launch(&args).terminal(COLUMNS).start();
    command.wait_log("Apply these changes?", TIMEOUT).await;
    store_amounts(&relay, &[1]).await;
    command.write("y\n");

    assert_eq!(command.wait_exit(TIMEOUT).await.code(), Some(4));
    assert_eq!(stored(&relay).await, "a:demo:256");

    let refused = apply(&relay, &file(&relay, &[]), &["--yes", "--prune"]).await;
    follow(&relay, &refused, "delete it anyway").await;
    let output = apply(&relay, &file(&relay, &[]), &["--yes", "--prune"]).await;
    assert_says(&output, 0, &["nothing to do"]);
}

#[tokio::test]
async fn event_that_the_filter_could_not_read_stops_the_deletion() {
    let relay = push_relay("").await;
    declare(&relay, &[("a", "demo", "where: amount>5")]).await;
    store_demo(&relay, "broken", br#"{"amount": NaN}"#).await;
    let unreadable = "select count(*) from unreadable_events";
    relay.db.wait_for(unreadable, "1").await;

    let text = file(&relay, &[("a", "hooks.system", "")]);
    let refused = apply(&relay, &text, &["--yes"]).await;
    assert_says(&refused, 4, &["1 that its filter could not read"]);
    assert!(!refused.stderr.contains("deliveries cancel"), "{refused:?}");

    follow(&relay, &refused, "delete it anyway").await;
    apply(&relay, &text, &["--yes"]).await.expect_success();
    assert_eq!(stored(&relay).await, "a:hooks.system:256");
}

#[tokio::test]
async fn narrower_filter_drops_waiting_events_only_when_confirmed() {
    let relay = push_relay("").await;
    declare(&relay, &[("a", "demo", "where: amount>5")]).await;
    relay.ctl(&["subscriptions", "pause", "a"]).await;
    store_amounts(&relay, &[1, 10, 20, 30]).await;

    // A wider filter drops nothing.
    declare(&relay, &[("a", "demo", "where: amount>2")]).await;

    let update = ["subscriptions", "update", "a", "--where", "amount>15"];
    let asked = as_admin(&relay).run(&update).await;
    assert_says(&asked, 2, &["drops 1 waiting event.", "--yes"]);

    let text = file(&relay, &[("a", "demo", "where: amount>25")]);
    let refused = apply(&relay, &text, &["--yes"]).await;
    assert_says(&refused, 4, &["would drop 2 waiting events"]);

    follow(&relay, &refused, "drop them").await;
    relay.ctl(&["subscriptions", "resume", "a"]).await;
    let output = apply(&relay, &text, &["--yes"]).await;
    assert_says(&output, 0, &["nothing to do"]);
    let received = relay.receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(received[0].json(), json!({"amount": 30}));
}

#[tokio::test]
async fn many_changes_are_made_together_and_each_is_audited() {
    let relay = push_relay("").await;
    let names: Vec<String> = (0..120).map(|number| format!("s{number}")).collect();

    for more in ["headers: {X-Key: one}", "headers: {X-Key: two}, rate: 0.1"] {
        let entries: Vec<_> = names.iter().map(|name| (&**name, "demo", more)).collect();
        declare(&relay, &entries).await;
        let again = apply(&relay, &file(&relay, &entries), &["--dry-run"]).await;
        assert_says(&again, 0, &["nothing to do: 120 subscriptions"]);
    }

    let audited = "select count(*) from audit where action like 'subscription.%'";
    relay.db.wait_for(audited, "240").await;
    store_amounts(&relay, &[1]).await;
    let received = relay.receiver.wait_for(120, TIMEOUT).await;
    assert!(
        received
            .iter()
            .all(|one| one.header("x-key") == Some("two"))
    );
}

#[tokio::test]
async fn api_rejects_too_many_steps_and_two_for_one_subscription() {
    let relay = push_relay("").await;
    let url = relay.receiver.url("/a");
    let subscription = json!({"source": "demo", "name": "a", "url": url});
    let step = json!({"action": "create", "subscription": subscription});
    let invalid = json!({"action": "create", "subscription": {"source": "nowhere", "url": url}});

    for (steps, message) in [
        (vec![step.clone(); 5_001], "steps: must be at most 5000"),
        (vec![step.clone(); 2], "steps.1: an earlier step"),
        (vec![step, invalid], "steps.1: unknown source"),
    ] {
        let body = json!({"steps": Value::from(steps)});
        let response = relay
            .call(ADMIN, "POST", "/api/subscriptions/apply", body)
            .await;
        assert_eq!(response.status, 400);
        assert!(response.text().contains(message), "{}", response.text());
    }
    assert_eq!(stored(&relay).await, "");
}

#[tokio::test]
async fn filter_without_a_value_is_refused() {
    let relay = push_relay("").await;

    let output = apply(
        &relay,
        &file(&relay, &[("a", "demo", "where: ")]),
        &["--yes"],
    )
    .await;

    assert_says(&output, 2, &["push.subscriptions.a.where", "has no value"]);
}
