//! Erasing events with `hooksctl` and the API, while all services run.

use crate::support::erasure::erased_events;
use crate::support::erasure_scenario::{ADDRESS, SOURCES};
use crate::support::{store_event, whole_relay};
use hooks_testkit::relay::ADMIN;
use serde_json::{Value, json};

#[tokio::test]
async fn only_a_confirming_administrator_erases_and_only_the_selected_events() {
    let relay = whole_relay(SOURCES).await;
    for (source, customer, order) in [
        ("shop", 1, 1),
        ("shop", 2, 2),
        ("shop", 1, 3),
        ("crm", 1, 4),
        ("crm", 3, 5),
    ] {
        let body = json!({"customer": customer, "order": order});
        store_event(
            &relay,
            source,
            &[("Content-Type", "application/json")],
            body.to_string().as_bytes(),
        )
        .await;
    }

    let (_, member) = relay.user("grace", "member", &["shop"]).await;
    let first = json!({"events": [{"source": "shop", "sequence": 1}]});
    for path in ["/api/erasures/plan", "/api/erasures"] {
        let response = relay.call(&member, "POST", path, first.clone()).await;
        assert_eq!(response.status, 403);
    }

    for query in [
        json!({}),
        json!({"q": " "}),
        json!({"containing": "a"}),
        json!({"q": "type=a", "include_partial": true}),
        json!({"containing": ADDRESS, "q": "type=a"}),
        json!({"containing": ADDRESS, "sources": ["shpo"]}),
    ] {
        let response = relay
            .call(ADMIN, "POST", "/api/erasures/plan", query.clone())
            .await;
        assert_eq!(response.status, 400, "{query}");
    }

    let by_filter = [
        "events",
        "erase",
        "--where",
        "body.customer=1",
        "--source",
        "shop",
    ];
    let unconfirmed = relay.try_ctl_with(&by_filter, &[]).await;
    assert!(
        unconfirmed.stderr.contains("shop/3") && unconfirmed.stderr.contains("--yes"),
        "{unconfirmed:?}"
    );
    relay.ctl(&[&by_filter[..], &["--dry-run"]].concat()).await;

    let admin_page = relay.get(ADMIN, "/events/crm/2").await;
    assert!(admin_page.text().contains("/events/crm/2/erase"));
    let member_page = relay.get(&member, "/events/shop/1").await;
    assert!(!member_page.text().contains("/events/shop/1/erase"));
    let confirmation_page = relay.get(ADMIN, "/events/crm/2/erase").await;
    assert!(confirmation_page.text().contains("You cannot undo this"));
    assert_eq!(erased_events(&relay).await, "");

    relay.ctl(&[&by_filter[..], &["--yes"]].concat()).await;
    assert_eq!(erased_events(&relay).await, "shop/1 shop/3");

    let stderr = relay
        .ctl(&["events", "erase", "shop/1", "shop/2", "--yes"])
        .await
        .stderr;
    assert!(
        stderr.contains("shop/1 is not stored, or is erased already")
            && stderr.contains("erased 1 event "),
        "{stderr}"
    );

    let response = relay
        .call(ADMIN, "POST", "/events/crm/2/erase", Value::Null)
        .await;
    assert_eq!(response.status, 303);
    assert_eq!(erased_events(&relay).await, "crm/2 shop/1 shop/2 shop/3");

    let response = relay.call(ADMIN, "POST", "/api/erasures", first).await;
    assert_eq!(response.json()["erased"], 0);
}
