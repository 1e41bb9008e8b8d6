//! A handler's error page, and what an attempt stores of it.

use super::credentials::subscribe;
use super::rig::Rig;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

pub const ERROR: &str = "KeyError: 'shipping'";

/// A page whose error follows 30 KB of styles, and which goes on to list the environment.
pub fn debug_page() -> Script {
    let styles = "p { margin: 0 }".repeat(2000);
    Script::status(500).body(format!(
        "<!doctype html><style>{styles}</style><h1>Internal Server Error</h1><pre>{ERROR}</pre>\
         <table><tr><td>DATABASE_PASSWORD</td><td>marked-variable</td></tr></table>"
    ))
}

pub fn recording() -> Value {
    json!({"recorded_response_bytes": 1024})
}

#[derive(Debug)]
pub struct Recorded {
    pub status: Option<i32>,
    pub error: Option<String>,
    pub response: String,
    pub key: Option<i64>,
}

/// Sends one event to a URL, and returns its first attempt.
pub async fn attempt_to(url: &str, settings: Value) -> Recorded {
    let rig = Rig::new().await;
    subscribe(&rig, "one", url, settings).await;
    rig.events(1).await;

    let _worker = rig.worker("").await;
    until(TIMEOUT, "an attempt", async || {
        let sql = "select exists (select from attempts)";
        rig.db.query_one(sql, &[]).await.get::<_, bool>(0)
    })
    .await;

    let sql = "select status::int, error, coalesce(convert_from(response, 'utf8'), ''), error_key
        from attempts where number = 1";
    let row = rig.db.query_one(sql, &[]).await;
    Recorded {
        status: row.get(0),
        error: row.get(1),
        response: row.get(2),
        key: row.get(3),
    }
}

pub async fn attempt_with(response: Script, settings: Value) -> Recorded {
    let receiver = Receiver::start().await;
    receiver.respond("/", response);
    attempt_to(&receiver.url("/"), settings).await
}
