//! A source whose provider hands over its secret in a handshake.

use hooks_testkit::db::TestDb;
use hooks_testkit::process::{Output, run};
use hooks_testkit::relay::{KEYS, Program, Relay};

pub const OLD_KEY: &str = KEYS;
pub const NEW_KEY: &str = "k2:ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8=";
pub const FIRST_SECRET: &str = "the-first-secret-handed-over";

pub async fn start() -> Relay {
    start_on(TestDb::create().await).await
}

pub async fn start_on(db: TestDb) -> Relay {
    Relay::builder("sources:\n  task: {verifier: asana}\n  page: {verifier: notion}\n")
        .database(db)
        .start(&[Program::Ingest])
        .await
}

pub async fn ctl_with_keys(relay: &Relay, keys: &str, args: &[&str]) -> Output {
    run(
        "hooksctl",
        args,
        &[
            ("HOOKS_DATABASE_URL", &relay.db.url()),
            ("HOOKS_SECRET_KEYS", keys),
        ],
        b"",
    )
    .await
}

/// Offers a secret as Asana's handshake does. Returns the status of the response.
pub async fn hand_over(relay: &Relay, secret: &str) -> u16 {
    relay
        .post("task", &[("X-Hook-Secret", secret)], b"{}")
        .await
        .status
}

pub async fn count_audit_entries(relay: &Relay, action: &str) -> i64 {
    let query = "select count(*) from audit where action = $1 and subject = 'source:task'";
    relay.db.query_one(query, &[&action]).await.get(0)
}
