//! Managed sources, and variables in the verifiers of the file, with the real process.

use crate::support::{Writer, fresh_event, mint, now, sequences, signed_event};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Launch, Signal};
use hooks_testkit::proxy::Proxy;
use hooks_testkit::sse::Stream;
use hooks_testkit::{TIMEOUT, http, until};

const YAML: &str = "sources:\n  render: {verifier: render}\n";
const CREATE: &str = r#"insert into sources (name, verifier, credentials)
    values ('key', '{"type": "token", "from": "header:X-Pass"}', '{header:X-Pass}')"#;

fn launch(config: &ConfigFile, url: &str) -> Launch {
    Launch::service("hooks-subscribe")
        .config(config.path())
        .env("HOOKS_SUBSCRIBE_DATABASE_URL", url)
}

/// Runs a change and waits until the process reports its revision.
async fn apply(db: &TestDb, change: &str) {
    db.execute(change, &[]).await;
    let applied = "select from service_instances join source_revision using (revision)";
    until(TIMEOUT, "the revision", async || {
        !db.query(applied, &[]).await.is_empty()
    })
    .await;
}

fn event() -> NewEvent<'static> {
    NewEvent {
        source: "key",
        headers: b"X-Pass:the-password\nX-Copy:copy of the-password\n".to_vec(),
        ..fresh_event()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn source_is_streamed_at_once_and_stays_readable_after_its_deletion() {
    let db = TestDb::create().await;
    let token = mint(&db, "listener", &["render", "key"]).await;
    let writer = Writer::new(&db).await;
    let config = ConfigFile::write(YAML);
    let service = launch(&config, &db.url_for("subscribe"))
        .start_ready(TIMEOUT)
        .await;

    let address = service.address().await;
    let mut unrelated = Stream::open(address, "/subscribe/render", &token).await;
    assert_eq!(http::get(address, "/subscribe/key", &[]).await.status, 404);

    apply(&db, CREATE).await;
    let mut stream = Stream::open(address, "/subscribe/key", &token).await;
    writer.append(&event()).await;
    let message = stream.next_message(TIMEOUT).await;
    assert!(message.data.contains("copy of ***"), "{}", message.data);

    // Neither an invalid row nor SIGHUP nor the deletion ends a stream.
    apply(
        &db,
        r#"update sources set settings = '{"retention": "soon"}' where name = 'key'"#,
    )
    .await;
    service.signal(Signal::Hup);
    service.wait_log("configuration read again", TIMEOUT).await;
    apply(
        &db,
        "update sources set settings = '{}', deleted_at = now() where name = 'key'",
    )
    .await;

    writer.append(&event()).await;
    writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [2]);
    assert_eq!(sequences(&mut unrelated, 1).await, [1]);

    let mut later = Stream::open(address, "/subscribe/key?since=0", &token).await;
    let messages = later.collect_until(2, TIMEOUT).await;
    assert!(
        messages
            .iter()
            .all(|message| message.data.contains("copy of ***"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_names_get_503_until_the_first_load() {
    let db = TestDb::create().await;
    db.execute(CREATE, &[]).await;
    let proxy = Proxy::to_database(&db.url_for("subscribe")).await;
    proxy.refuse().await;
    let config = ConfigFile::write(YAML);

    let service = launch(&config, &proxy.url(&db.url_for("subscribe"))).start();
    let address = service.address().await;
    let status = async |path: &str| http::get(address, path, &[]).await.status;
    assert_eq!(status("/subscribe/key/events").await, 503);

    proxy.pass().await;
    until(TIMEOUT, "the source", async || {
        status("/subscribe/key/events").await == 401
    })
    .await;
    assert_eq!(status("/subscribe/nobody/events").await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn variable_in_a_verifier_selects_the_same_time_limit_as_in_ingest() {
    let db = TestDb::create().await;
    let token = mint(&db, "listener", &["render", "nested"]).await;
    let writer = Writer::new(&db).await;
    let config = ConfigFile::write(
        "sources:
  render: {verifier: '${PRESET}'}
  nested: {verifier: {preset: '${PRESET}', secret: '${NOT_SET_HERE}'}}",
    );
    let service = launch(&config, &db.url_for("subscribe"))
        .env("PRESET", "slack")
        .start_ready(TIMEOUT)
        .await;

    for source in ["render", "nested"] {
        writer
            .append(&NewEvent {
                source,
                ..signed_event(Some(now() - time::Duration::hours(1)))
            })
            .await;
        writer
            .append(&NewEvent {
                source,
                ..fresh_event()
            })
            .await;

        let mut stream = Stream::open(
            service.address().await,
            &format!("/subscribe/{source}"),
            &token,
        )
        .await;
        assert_eq!(
            sequences(&mut stream, 1).await,
            [2],
            "the stale event of {source} is skipped"
        );
    }
}
