//! `events export`, and searches with a listener's token.

use crate::support::export::{lines, parsed, sequences};
use crate::support::relay::{
    TOKEN, as_admin, as_listener, assert_says, store_demo, stream_relay, whole_relay,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::gate::Gate;
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use time::OffsetDateTime;

/// More than three pages of an export.
const EVENTS: i64 = 3_500;

/// Stores the events 1 to `count`. Every seventh body is not UTF-8, and the others have their
/// number in `n`.
async fn fill(relay: &Relay, count: i64) {
    store_demo(relay, "first", b"{\"n\": 1}").await;

    let stale = NewEvent {
        signed_at: Some(OffsetDateTime::now_utc() - time::Duration::DAY),
        ..NewEvent::of("demo")
    };
    let bodies: Vec<Vec<u8>> = (2..=count).map(numbered_body).collect();
    relay.db.append_bodies(&stale, &bodies).await;
    relay.db.execute("analyze events", &[]).await;
}

fn numbered_body(n: i64) -> Vec<u8> {
    if n % 7 == 0 {
        return [&b"\xff\0"[..], &n.to_be_bytes()].concat();
    }
    let padding = format!("{n:032x}").repeat(20);
    format!("{{\"n\": {n},\r\n \"é\": \"{padding}\"}}\n").into_bytes()
}

#[tokio::test]
async fn export_has_the_stored_hashes_across_an_interruption() {
    let count = hooks_testkit::size("HOOKS_TEST_EXPORTED", EVENTS);
    let relay = stream_relay("").await;
    fill(&relay, count).await;
    relay
        .db
        .execute(
            "select erase_events(array['demo', 'demo'], array[5, $1]::bigint[])",
            &[&count],
        )
        .await;
    let file = relay.config.dir().join("demo.jsonl");
    let export = [
        "events",
        "export",
        "demo",
        "--since",
        "1h",
        "--output",
        "demo.jsonl",
    ];

    let proxy = Proxy::to(relay.address(Program::Subscribe)).await;
    let is_page = |bytes: &[u8]| bytes.starts_with(b"GET /subscribe/demo/export");
    let third_page = proxy.pause_when(At::bytes(is_page).nth(3), Gate::closed());
    let running = as_listener(&relay)
        .launch(&export)
        .args(["--server", &format!("http://{}", proxy.addr())])
        .start();
    third_page.wait(4 * TIMEOUT).await;

    let second = [
        "events",
        "export",
        "demo",
        "--continue",
        "-o",
        file.to_str().expect("UTF-8"),
    ];
    let output = as_listener(&relay).run(&second).await;
    assert_says(&output, 2, &["in use by another export"]);

    running.signal(Signal::Kill);
    running.wait_exit(TIMEOUT).await;
    let written = std::fs::read_to_string(&file).expect("a part");
    assert!(
        written.lines().count() > 1
            && !written.ends_with('\n')
            && !written.contains("\"last\":true")
    );
    std::fs::write(&file, &written.as_bytes()[..written.len() - 200]).expect("half a line");

    let continued = as_listener(&relay)
        .launch(&export)
        .arg("--continue")
        .start();
    assert!(
        continued.wait_exit(20 * TIMEOUT).await.success(),
        "{}",
        continued.logs()
    );

    let query = "select sequence, encode(body_sha256, 'hex') from events
        where erased_at is null order by 1";
    let stored = relay.db.query(query, &[]).await;
    let mut lines = lines(&file);
    assert_eq!(stored.len() as i64, count - 2);

    for row in stored {
        let sequence: i64 = row.get(0);
        let hash: String = row.get(1);
        let line = lines.next().expect("a line");
        let body = match (line["body"].as_str(), line["body_base64"].as_str()) {
            (Some(text), Some("")) => text.as_bytes().to_vec(),
            (None, Some(encoded)) if sequence % 7 == 0 => STANDARD.decode(encoded).expect("Base64"),
            _ => panic!("{line}"),
        };
        assert_eq!(
            json!([
                line["sequence"],
                line["body_sha256"],
                hex::encode(Sha256::digest(body)),
                line["last"]
            ]),
            json!([sequence, hash, hash, sequence == count - 1])
        );
    }
    assert_eq!(lines.next(), None);
}

#[tokio::test]
async fn search_with_a_listeners_token_scans_every_event() {
    let relay = whole_relay("").await;
    fill(&relay, 2_010).await;
    let as_listener = async |more: &[&str]| {
        let running = relay.hooksctl(ADMIN).launch(
            &[
                &["events", "list", "demo", "--json", "--token", TOKEN],
                more,
            ]
            .concat(),
        );
        let running = running.start();
        assert!(
            running.wait_exit(10 * TIMEOUT).await.success(),
            "{}",
            running.logs()
        );
        sequences(&running.stdout())
    };

    let all = as_listener(&["method=POST", "--limit", "5000"]).await;
    assert_eq!(all, Vec::from_iter((1..=2_010).rev()));
    assert_eq!(as_listener(&["3"]).await, [3]);
}

#[tokio::test]
async fn token_for_another_source_finds_and_exports_nothing() {
    const OTHER: &str = "hk_listener_of_another_source_000000000000000";
    let relay = whole_relay("").await;
    store_demo(&relay, "one", b"{\"to\": \"ada\"}").await;
    relay.db.add_token(OTHER, "listener", &["other"]).await;

    for command in [
        &["list"][..],
        &["export"],
        &["export", "--output", "demo.jsonl"],
    ] {
        let running = relay
            .hooksctl(ADMIN)
            .launch(&[&["events"], command, &["demo", "ada", "--token", OTHER]].concat())
            .start();
        assert_eq!(
            running.wait_exit(TIMEOUT).await.code(),
            Some(4),
            "{}",
            running.logs()
        );
        assert_eq!(running.stdout(), "");
    }

    assert!(
        !relay.config.dir().join("demo.jsonl").exists(),
        "an empty file means that nothing matches"
    );
}

#[tokio::test]
async fn export_refuses_a_file_that_would_be_deleted_with_its_container() {
    let relay = stream_relay("").await;
    let export = ["events", "export", "demo", "--output", "/demo.jsonl"];

    let output = as_listener(&relay)
        .run_with(&export, &[("HOOKS_COMPOSE_BIND", "127.0.0.1")])
        .await;

    assert_says(
        &output,
        2,
        &["--output", "deleted with this container", "> FILE"],
    );
}

#[tokio::test]
async fn continuing_adds_new_events_and_changes_no_other_file() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"1").await;
    store_demo(&relay, "two", &vec![b'x'; 5 << 20]).await;
    let file = relay.config.dir().join("demo.jsonl");
    let export = [
        "events",
        "export",
        "demo",
        "-o",
        file.to_str().expect("UTF-8"),
    ];
    let again = [&export[..], &["--continue"]].concat();

    let output = as_listener(&relay)
        .run(&["events", "export", "demo", "-o", "-"])
        .await;
    assert_says(&output, 2, &["omit the option"]);

    std::fs::write(&file, "{\"sour").expect("half a line");
    let output = as_listener(&relay).run(&export).await;
    assert_says(&output, 2, &["already exists", "--continue"]);

    let output = as_listener(&relay).run(&again).await;
    assert_says(&output, 0, &["Exported 2 events"]);

    let output = as_listener(&relay).run(&again).await;
    assert_says(&output, 0, &["Exported 0 events"]);

    store_demo(&relay, "three", b"").await;
    let output = as_listener(&relay).run(&again).await;
    assert_says(&output, 0, &["Exported 1 event "]);

    let found: Vec<Value> = lines(&file)
        .map(|line| json!([line["sequence"], line["last"]]))
        .collect();
    assert_eq!(json!(found), json!([[1, false], [2, false], [3, true]]));

    let line = |source, sequence| {
        format!("{{\"source\":\"{source}\",\"sequence\":{sequence},\"last\":false}}\n")
    };
    for other in [
        "notes".to_owned(),
        "notes\n".to_owned(),
        line("stripe", 1),
        line("demo", 2) + &line("demo", 1),
    ] {
        std::fs::write(&file, &other).expect("another file");
        let output = as_listener(&relay).run(&again).await;
        assert_says(&output, 2, &["was not written by"]);
        assert_eq!(std::fs::read_to_string(&file).expect("the file"), other);
    }
}

#[tokio::test]
async fn index_and_scan_print_the_same() {
    let relay = whole_relay("").await;
    store_demo(&relay, "one", b"{\"to\": \"ada\"}").await;
    relay
        .db
        .execute(
            "update events set target = '/ingest/demo?token=hidden&a=1'",
            &[],
        )
        .await;

    let search = ["events", "list", "demo", "ada", "--json", "--token"];
    let scanned = as_listener(&relay)
        .run(&[&search[..], &[TOKEN]].concat())
        .await
        .expect_success();
    assert_eq!(
        parsed(&scanned.stdout)[0]["path"],
        "/ingest/demo?token=***&a=1"
    );

    let output = as_admin(&relay)
        .run(&[
            "events",
            "list",
            "dmeo",
            "ada",
            "--server",
            &relay.url(Program::Subscribe),
        ])
        .await;
    assert_says(&output, 3, &["dmeo"]);

    // Only the inspector can respond to this one.
    let indexed = as_admin(&relay)
        .run(&[&search[..], &[ADMIN, "--server", "http://127.0.0.1:1"]].concat())
        .await;
    assert_eq!(indexed.expect_success().stdout, scanned.stdout);
}
