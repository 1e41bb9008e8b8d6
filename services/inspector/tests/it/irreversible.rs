//! What can't be undone says what it costs.

use crate::support::irreversible::{call, shop};
use crate::support::push::{LOOPBACK, deliveries};
use crate::support::source_pages::{Admin, assert_has};
use crate::support::test_app::Stored;
use serde_json::{Value, json};

#[tokio::test]
async fn deleting_and_cancelling_count_what_would_never_be_delivered() {
    let ada = Admin::open(LOOPBACK).await;
    let of_type = |kind| Stored {
        kind: Some(kind),
        ..Stored::with_body(b"{}")
    };
    ada.app
        .store("alpha", "1 hour", &[of_type("paid"); 25])
        .await;
    let (id, path) = shop(&ada).await;
    deliveries(&ada.app, &id, "failed", 25).await;

    let page = ada.page(&format!("{path}/delete")).await;
    assert_has(&page, &["Empty", "25, which you can no longer retry"]);

    let filtered = call(&ada, "PATCH", &path, json!({"where": "type=paid"})).await;
    assert_eq!(filtered.status, 200, "{}", filtered.text());
    ada.post(&format!("{path}/pause"), &[]).await;
    ada.app
        .store("alpha", "2 minutes", &[of_type("paid"); 3])
        .await;
    ada.app
        .store("alpha", "1 minute", &[of_type("viewed"); 7])
        .await;

    let page = ada.page(&format!("{path}/delete")).await;
    assert_has(&page, &[">3 waiting or retrying"]);
    let counts = call(&ada, "GET", &format!("{path}/undelivered"), Value::Null).await;
    let expected = json!({"backlog": 3, "is_upper_bound": false, "given_up": 25, "unreadable": 0});
    assert_eq!(counts.json(), expected);

    for dry_run in [true, false] {
        let input = json!({"subscription": id, "dry_run": dry_run});
        let cancelled = call(&ada, "POST", "/deliveries/cancel", input).await;
        assert_eq!(cancelled.json()["cancelled"], 3, "{}", cancelled.text());
    }
}
