//! The first administrator, and signing up with an invite.

use hooks_testkit::process::{Output, run};
use hooks_testkit::relay::{Program, Relay};
use serde_json::json;

pub const ADA: &str = "ada@example.com";

/// Signs up with the link of an invite, and returns the status.
pub async fn sign_up(relay: &Relay, link: &str, name: &str) -> u16 {
    let (_, code) = link
        .trim()
        .split_once("/signup?code=")
        .unwrap_or_else(|| panic!("{link}"));
    relay.sign_up(&json!(code), name).await
}

pub async fn admin_init(relay: &Relay, more: &[&str]) -> Output {
    let url = relay.db.url();
    let env = [
        ("HOOKS_DATABASE_URL", url.as_str()),
        ("HOOKS_INSPECTOR", &*relay.url(Program::Inspector)),
    ];
    run(
        "hooksctl",
        &[&["admin", "init"][..], more].concat(),
        &env,
        b"",
    )
    .await
}
