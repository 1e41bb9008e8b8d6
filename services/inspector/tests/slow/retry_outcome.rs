//! What the list says after a retry. No worker runs, so the tests write the results.

use crate::support::event_pages::{assert_order, page_text, subscribe};
use crate::support::replay_results::attempt;
use crate::support::retry_outcome::{FAILURES, Incident, assert_no_success};
use crate::support::test_app::As;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

#[tokio::test]
async fn ticked_and_single_retries_suggest_no_success() {
    let incident = Incident::start(2).await;
    let [ticked, single] = [1, 2].map(|sequence| format!("dlv_{sequence:026}"));

    let path = incident.retry(&[("id", &ticked)]).await;
    let text = incident.text(&path).await;
    assert_order(&text, &["Sending 1 delivery to shop…", "1 given up"]);

    let action = format!("/deliveries/{single}/retry?state=failures&back=event");
    let done = incident.app.form(Some(&incident.ada), &action, &[]).await;
    let text = incident
        .text(done.header("location").expect("a redirect"))
        .await;
    assert_order(&text, &["2 deliveries have no result yet"]);
    assert_no_success(&text);
}

#[tokio::test]
async fn large_retry_reports_only_its_first_deliveries() {
    let incident = Incident::start(502).await;
    let path = incident.retry_all().await;
    attempt(&incident.app, 200).await;

    let text = incident.text(&path).await;
    assert_order(
        &text,
        &[
            "500 of the first 500 deliveries",
            "has queued 502 deliveries",
        ],
    );
    assert!(!text.contains("were delivered"), "{text}");
}

#[tokio::test]
async fn address_has_only_as_many_scattered_deliveries_as_fit() {
    let incident = Incident::start(600).await;
    let deliver_half = "update deliveries set state = 'delivered', failure = null
        where sequence % 2 = 0";
    incident.sql(deliver_half).await;

    let path = incident.retry_all().await;
    assert!((1_950..=2_000).contains(&path.len()), "{path}");
    assert_order(
        &incident.text(&path).await,
        &[
            "has queued 300 deliveries",
            "of the first",
            "300 deliveries have no result yet",
        ],
    );
}

#[tokio::test]
async fn paused_deliveries_are_named_and_not_awaited() {
    let incident = Incident::start(2).await;
    let Incident { app, ada, id } = &incident;
    let path = incident.retry_all().await;
    app.form(Some(ada), &format!("/subscriptions/{id}/pause"), &[])
        .await;

    let page = app.get(As::Browser(ada), &path).await;
    assert_order(&page_text(&page), &["0 of 2 deliveries", "2 paused"]);
    assert_no_success(&page_text(&page));
    assert!(!page.text().contains("data-awaited"));
}

#[tokio::test]
async fn blocked_and_replaced_deliveries_are_named_and_not_awaited() {
    let incident = Incident::start(4).await;
    let path = incident.retry_all().await;
    for change in [
        "update subscriptions set ordered = true",
        "update deliveries set cycle_attempts = 1 where sequence = 1",
        "update deliveries set state = 'cancelled', completed_at = now(), replaced_by = 4
         where sequence = 2",
    ] {
        incident.sql(change).await;
    }

    assert_order(
        &incident.text(&path).await,
        &[
            "1 of 4 deliveries to shop failed again",
            "2 blocked by an earlier failure",
            "1 replaced by newer events",
        ],
    );
}

/// The address of a retry of `count` deliveries, with these runs of events.
fn forged_path(count: i64, subscription: &str, runs: &Value) -> String {
    let events = json!({"subscription": subscription, "runs": runs});
    let retried = json!({"count": count, "replaced": 0, "first": [["alpha", events]]});
    format!(
        "{FAILURES}&retried={}",
        URL_SAFE_NO_PAD.encode(retried.to_string())
    )
}

#[tokio::test]
async fn forged_address_is_rejected_or_claims_nothing() {
    let Incident { app, ada, id } = Incident::start(1).await;

    for (path, status) in [
        (format!("{FAILURES}&retried=nonsense"), 400),
        (forged_path(501, &id, &json!([[0, 501]])), 400),
        (forged_path(-1, &id, &json!([[0, 1]])), 400),
        (forged_path(1, &"x".repeat(2_000), &json!([[0, 1]])), 400),
        (forged_path(1, "sub_\0", &json!([[0, 1]])), 200),
        (forged_path(2, &id, &json!([[i64::MAX, 2]])), 200),
        (forged_path(i64::MAX, &id, &json!([])), 200),
    ] {
        let page = app.get(As::Browser(&ada), &path).await;
        assert_eq!(page.status, status, "{path}");
        assert_no_success(&page.text());
    }
}

#[tokio::test]
async fn outcome_is_shown_only_to_those_who_may_retry_its_deliveries() {
    let incident = Incident::start(2).await;
    let app = &incident.app;
    let path = incident.retry_all().await;

    for (role, source, sees_card) in [
        ("operator", "alpha", true),
        ("member", "alpha", false),
        ("operator", "beta", false),
    ] {
        let email = format!("{role}-{source}@example.com");
        let user = app.user(role, &email, &[source]).await;
        let text = page_text(&app.get(As::Browser(&user), &path).await);

        assert_eq!(text.contains("Sending 2"), sees_card, "{text}");
        assert_eq!(text.contains("shop"), source == "alpha", "{text}");
        assert_no_success(&text);
    }
}

#[tokio::test]
async fn subscription_without_failures_says_nothing_about_the_others() {
    let incident = Incident::start(1).await;
    let id = subscribe(&incident.app, &incident.ada, "ci", "latest").await;

    let text = incident
        .text(&format!("{FAILURES}&subscription={id}"))
        .await;

    assert_order(&text, &["ci has no failures"]);
    assert!(!text.contains("No subscription has failures"), "{text}");
}
