//! Large signed bodies keep every service within its memory limit. Each test measures the peaks of
//! the processes.

use crate::support::{SECRET, signed};
use futures_util::future::join_all;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{Body, RawConnection, request};
use hooks_testkit::process::Service;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sign::borrowed;
use hooks_testkit::{TIMEOUT, until};

const SOURCES: [&str; 5] = ["a", "b", "c", "d", "e"];

fn body_mib() -> usize {
    std::env::var("HOOKS_TEST_BODY_MIB").map_or(18, |text| text.parse().expect("a number"))
}

fn large_body() -> Vec<u8> {
    let text = "x".repeat(body_mib() << 20);
    format!(r#"{{"kind":"large","text":"{text}"}}"#).into_bytes()
}

async fn start(programs: &[Program]) -> Relay {
    // On a busy machine, the default deadline would leave more to hold than ingest may.
    let mut yaml =
        "ingest: {commit_deadline: 60s}\npush: {allow_destinations: [loopback]}\nsources:\n"
            .to_owned();
    for source in SOURCES {
        yaml += &format!(
            "  {source}: {{verifier: github, secret: {SECRET}, body_size_limit: 50MiB}}\n"
        );
    }

    Relay::builder(&yaml).with_admin().start(programs).await
}

async fn store(relay: &Relay, body: &[u8]) {
    let event = NewEvent {
        body: body.to_vec(),
        ..NewEvent::of("a")
    };
    relay.db.append(&event).await;
}

fn assert_peak_below(name: &str, service: &Service, limit_mib: usize) {
    let peak = service.peak_kib() as usize >> 10;
    println!("{name}: {peak} MiB of {limit_mib}");
    assert!(peak < limit_mib, "{name} took {peak} MiB of {limit_mib}");
}

async fn send_get(service: &Service, path: &str) -> RawConnection {
    let token = format!("Bearer {ADMIN}");
    let mut connection = RawConnection::connect(service.address().await).await;
    connection
        .send(&request("GET", path, &[("Authorization", &token)], b""))
        .await
        .expect("send");
    connection
}

/// Sends a GET, and reads only the head of its response.
async fn leave_unread(service: &Service, path: &str) -> RawConnection {
    let mut connection = send_get(service, path).await;
    connection.recv_head(TIMEOUT).await.expect("a head");
    connection
}

/// Repeats a GET until it succeeds, and returns the body of its response.
async fn download(service: &Service, path: &str) -> Vec<u8> {
    until(TIMEOUT, path, async || {
        // Searches of large bodies take turns, so they need longer than other responses.
        let mut connection = send_get(service, path).await;
        let response = connection.recv_within(TIMEOUT, Body::Declared).await;
        let response = response.expect("a response");
        if response.status != 200 {
            return Err(response.text());
        }
        Ok(response.body)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn ingest_copies_one_large_body_at_a_time() {
    let relay = start(&[Program::Ingest]).await;
    let slow = "create function slow() returns trigger language plpgsql
        as $$ begin perform pg_sleep(0.3); return new; end $$;
        create trigger slow before insert on events for each row execute function slow()";
    relay
        .db
        .client()
        .await
        .batch_execute(slow)
        .await
        .expect("a trigger");
    let idle_mib = relay.ingest().rss_kib() as usize >> 10;

    let body = large_body();
    let headers = signed("large", &body);
    let uploads = SOURCES.map(async |source| {
        let upload = request(
            "POST",
            &format!("/ingest/{source}"),
            &borrowed(&headers),
            &body,
        );
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        connection.send(&upload).await.expect("send");
        connection
    });
    let _waiting = join_all(uploads).await;
    relay
        .db
        .wait_for(
            "select count(*) from events where provider_id = 'large'",
            "5",
        )
        .await;

    // One body has up to three copies. Two more leave room for everything else.
    let limit_mib = idle_mib + (SOURCES.len() + 5) * body_mib();
    assert_peak_below("ingest", relay.ingest(), limit_mib);
}

#[tokio::test(flavor = "multi_thread")]
async fn downloads_searches_and_deliveries_stay_within_the_limits_of_the_manifests() {
    let relay = start(&Program::ALL).await;
    for number in 0..8 {
        relay
            .add_subscription("a", &format!("app-{number}"), &[])
            .await;
    }

    let body = large_body();
    store(&relay, &body).await;

    let readers = [
        (
            relay.subscribe(),
            "/subscribe/a/events/1/body",
            "/subscribe/a/export",
            "/subscribe/a/events?q=body.kind=large",
        ),
        (
            relay.inspector(),
            "/api/events/a/1/body",
            "/events/export?source=a",
            "/api/events?q=body.kind=large",
        ),
    ];
    let reading = readers.map(async |(service, body_path, export_path, search_path)| {
        let paths = [body_path, export_path].repeat(8);
        let unread = join_all(paths.iter().map(|path| leave_unread(service, path))).await;
        join_all((0..4).map(|_| download(service, search_path))).await;

        // The memory is free again when the clients are gone.
        drop(unread);
        assert!(download(service, body_path).await == body);
    });
    join_all(reading).await;
    relay.receiver.wait_for(8, TIMEOUT).await;

    // The limits of `deploy/helm`, without the share of unauthenticated clients, of small
    // bodies, or of the index of a search.
    assert_peak_below("inspector", relay.inspector(), 256 - 32);
    assert_peak_below("subscribe", relay.subscribe(), 512 - 128);
    assert_peak_below("push-worker", relay.worker(), 384 - 128);
}

#[tokio::test(flavor = "multi_thread")]
async fn export_in_chunks_changes_no_byte() {
    use base64::Engine as _;

    let relay = start(&[Program::Subscribe, Program::Inspector]).await;
    let text = "✅\0\"😀é".repeat(30_000);
    let binary = [text.as_bytes(), b"\xff"].concat();
    store(&relay, text.as_bytes()).await;
    store(&relay, &binary).await;

    for (service, path) in [
        (relay.subscribe(), "/subscribe/a/export"),
        (relay.inspector(), "/events/export?source=a"),
    ] {
        let export = download(service, path).await;
        let lines = serde_json::Deserializer::from_slice(&export).into_iter();
        let mut lines: Vec<serde_json::Value> = lines.map(|line| line.expect("JSON")).collect();
        lines.sort_by_key(|line| line["sequence"].as_i64());

        assert!(lines[0]["body"] == text);
        assert!(
            lines[1]["body_base64"] == base64::engine::general_purpose::STANDARD.encode(&binary)
        );
    }
}

#[tokio::test]
async fn lowered_body_limit_is_reported() {
    let relay = Relay::builder("sources: {}")
        .env("HOOKS_MAX_BODY_SIZE", "4MiB")
        .with_admin()
        .start(&Program::ALL)
        .await;
    let set_limit = async |limit: &str| {
        let setting = format!("body_size_limit={limit}");
        relay
            .ctl(&["sources", "update", "hub", "--set", &setting])
            .await;
    };
    let wait_for_severity = async |expected: Option<&str>| {
        until(TIMEOUT, "the problem's severity", async || {
            let shown = relay
                .hooksctl(ADMIN)
                .json(&["sources", "show", "hub"])
                .await;
            shown[0]["problems"][0]["severity"].as_str() == expected
        })
        .await;
    };

    // The preset allows 25 MiB.
    relay
        .ctl(&[
            "sources",
            "add",
            "hub",
            "--verifier",
            "github",
            "--generate-secret",
        ])
        .await;
    wait_for_severity(Some("notice")).await;
    let output = relay.ctl(&["sources", "show", "hub"]).await.stdout;
    assert!(output.contains("from 25.0 MiB to 4.0 MiB"), "{output}");
    assert!(output.contains("HOOKS_MAX_BODY_SIZE"), "{output}");

    set_limit("25MiB").await;
    wait_for_severity(Some("warning")).await;

    set_limit("4MiB").await;
    wait_for_severity(None).await;
}
