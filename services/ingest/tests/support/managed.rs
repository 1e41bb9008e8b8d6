//! Writes managed sources as the inspector does, and waits until ingest has applied them.

use super::SOURCES;
use hooks_core::Secret;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::sources::{SecretBinding, SecretField};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::RawResponse;
use hooks_testkit::relay::{KEYS, Program, Relay};
use hooks_testkit::{TIMEOUT, sign, until};
use serde_json::{Value, json};

pub const MANAGED_SECRET: &str = "secret-of-a-managed-source";
pub const NEXT_SECRET: &str = "the-next-managed-secret";

pub fn keys() -> Keyring {
    Keyring::from_env(&|name| (name == "HOOKS_SECRET_KEYS").then(|| KEYS.to_owned()))
        .expect("keys")
        .expect("set")
}

/// Starts ingest without waiting for the database at `url`.
pub async fn start_on(db: TestDb, url: &str) -> Relay {
    Relay::builder(SOURCES)
        .database_via(db, |_| url.to_owned())
        .env("HOME", "/home/of-ingest")
        .spawn(&[Program::Ingest])
        .await
}

pub async fn start() -> Relay {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let relay = start_on(db, &url).await;
    relay.ingest().wait_ready(TIMEOUT).await;
    relay
}

pub async fn create(db: &TestDb, name: &str, verifier: Value, settings: Value) {
    let insert =
        "insert into sources (name, verifier, settings, created_at) values ($1, $2, $3, now())";
    db.execute(insert, &[&name, &verifier.to_string(), &settings])
        .await;
}

pub async fn seal(db: &TestDb, name: &str, field: SecretField, secret: &str) -> Vec<u8> {
    let row = db
        .query_one("select verifier from sources where name = $1", &[&name])
        .await;
    SecretBinding::new(name, row.get(0)).seal(&keys(), field, &Secret::from(secret))
}

pub async fn set_secret(db: &TestDb, name: &str, secret: &str, overlap_seconds: f64) {
    let sealed = seal(db, name, SecretField::Secret, secret).await;
    db.execute(
        "select add_source_secret($1, $2, $3)",
        &[&name, &sealed, &overlap_seconds],
    )
    .await;
}

pub async fn create_github(db: &TestDb, name: &str, settings: Value) {
    create(db, name, json!("github"), settings).await;
    set_secret(db, name, MANAGED_SECRET, 0.0).await;
}

pub async fn wait_for(db: &TestDb, sql: &str) {
    until(TIMEOUT, sql, async || !db.query(sql, &[]).await.is_empty()).await;
}

/// Waits until ingest reports the current revision of the sources.
pub async fn wait_until_applied(db: &TestDb) {
    wait_for(
        db,
        "select from service_instances join source_revision using (revision)",
    )
    .await;
}

/// Sends a new event with a GitHub signature.
pub async fn send(relay: &Relay, source: &str, secret: &str) -> RawResponse {
    let id = rand::random::<u64>().to_string();
    relay
        .post_signed(
            source,
            &sign::github(secret, &id, "push", id.as_bytes()),
            id.as_bytes(),
        )
        .await
}

pub fn assert_retry_later(response: &RawResponse, text: &str) {
    assert_eq!(response.status, 503, "{}", response.text());
    assert!(response.header("retry-after").is_some());
    assert!(response.text().contains(text), "{}", response.text());
}
