//! What `forward` tells the relay about its results, and that it never depends on it.

use crate::support::forward_reports::{RESULTS, forward, recording_relay};
use crate::support::relay::{TOKEN, store_demo};
use hooks_testkit::receiver::{Receiver, Script};

const SIGNING_SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

#[tokio::test]
async fn report_has_neither_the_path_nor_any_secret_that_the_handler_repeats() {
    let relay = recording_relay().await;
    let receiver = Receiver::start().await;
    receiver.respond_elsewhere_with(|request| {
        let headers =
            ["x-api-key", "webhook-signature"].map(|name| request.header(name).unwrap_or_default());
        let target = request.target();
        let dump = format!(
            "Cannot POST {target} {} {} {headers:?} {} {SIGNING_SECRET} {TOKEN} at handler.js:7",
            target.replace('/', "\\/"),
            target.replace('/', "%2F"),
            request.json(),
        );
        Script::status(if request.json()["ok"] == true {
            200
        } else {
            404
        })
        .body(dump)
    });
    store_demo(
        &relay,
        "one",
        br#"{"clientState": "hunter2-state", "user": {"password": "hunter2-pass"}}"#,
    )
    .await;
    store_demo(&relay, "two", br#"{"ok": true}"#).await;

    let signing = format!("standard_webhooks:{SIGNING_SECRET}");
    let options = [
        "--header",
        "X-Api-Key: hunter2-key",
        "--sign-with",
        &signing,
    ];
    let _forward = forward(&relay, &receiver.url("/zq/hunter2-path?kz=7x"), &options);
    relay.db.wait_for(RESULTS, "1 404, 2 200").await;

    let rows = "select string_agg(concat_ws(' ', target, is_signed, response), ' | ' order by id) from forward_results";
    let stored: String = relay.db.query_one(rows, &[]).await.get(0);
    let target = receiver.url("");
    assert!(
        stored.starts_with(&format!("{target} t Cannot POST /***")),
        "{stored}"
    );
    assert!(
        stored.ends_with(&format!("at handler.js:7 | {target} t")),
        "{stored}"
    );
    for secret in ["zq", "kz", "7x", "hunter2", "v1,", SIGNING_SECRET, TOKEN] {
        assert!(!stored.contains(secret), "{secret}: {stored}");
    }
    relay
        .db
        .wait_for("select forward_target from listeners", &target)
        .await;
}
