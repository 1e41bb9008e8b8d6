//! Tests that a form saves only what its user has changed, and asks before it loses anything.

use crate::support::edit_forms::{assert_conflict, get, patch, settings};
use crate::support::event_pages::{open, page_text, subscribe};
use crate::support::script_preview::use_inspector_for_scripts;
use crate::support::source_pages::assert_has;
use hooks_inspector::routes;
use serde_json::{Value, json};

#[tokio::test]
async fn stale_subscription_form_keeps_every_setting_that_it_does_not_change() {
    use_inspector_for_scripts();
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let path = format!("/api/subscriptions/{id}");
    // The form can't write these exactly as they are stored.
    let first = json!({"rate": 0.1, "retry": {"schedule": ["1h30m"]}, "where": {"type": "a"}});
    patch(&app, &ada, &path, first).await;
    let stale = settings(&app, &ada, &id).await;

    let theirs = json!({
        "url": "http://127.0.0.1:9/other",
        "rate": 2.0,
        "retry": {"schedule": ["5s"]},
        "where": "type=a,b",
        "timeout": "20s",
        "ordering_key": "id",
        "preserve_path": true,
        "recorded_response_bytes": 100,
        "headers": {"X-Key": "hunter2"},
        "basic_auth": {"username": "relay", "password": "hunter2"},
        "transform": "function handler(webhook) { return webhook; }",
    });
    patch(&app, &ada, &path, theirs.clone()).await;
    let expected = get(&app, &ada, &path).await;

    // A rejection in between must not turn the stale fields into changes.
    let rejected = stale.clone().with("max_in_flight", "0").submit(400).await;
    let corrected = stale.again(&rejected).with("max_in_flight", "3");
    assert_eq!(corrected.value("timeout"), "20s");
    corrected.submit(303).await;
    stale.submit(303).await;

    let saved = get(&app, &ada, &path).await;
    assert_eq!(saved["max_in_flight"], 3);
    for name in theirs.as_object().expect("an object").keys() {
        assert_eq!(saved[name], expected[name], "{name}");
    }
}

#[tokio::test]
async fn conflict_saves_nothing_until_it_has_been_shown() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let path = format!("/api/subscriptions/{id}");
    let form = settings(&app, &ada, &id).await;
    patch(&app, &ada, &path, json!({"timeout": "20s"})).await;

    // The same value is no conflict.
    form.clone().with("timeout", "20s").submit(303).await;

    let form = form.with("timeout", "30s").with("name", "renamed");
    let conflict = form.submit(409).await;
    assert_conflict(&conflict, "20s", "30s");
    assert_eq!(get(&app, &ada, &path).await["name"], "shop");

    form.again(&conflict).submit(303).await;
    let saved = get(&app, &ada, &path).await;
    assert_eq!([&saved["name"], &saved["timeout"]], ["renamed", "30s"]);
}

#[tokio::test]
async fn narrower_filter_says_how_many_waiting_events_it_drops_and_asks() {
    let (app, ada) = open(&["a", "b", "b", "c"]).await;
    let id = subscribe(&app, &ada, "shop", "0").await;
    let path = format!("/api/subscriptions/{id}");
    app.form(Some(&ada), &format!("/subscriptions/{id}/pause"), &[])
        .await;

    let form = settings(&app, &ada, &id).await.with("where", "type!=b");
    let question = form.submit(200).await;
    assert_has(&page_text(&question), &["drops 2 waiting events"]);

    // The agreement counts only for the filter that it was given for.
    let agreed = form.again(&question).checking("drop_waiting", &question);
    let other = agreed.with("where", "type=a");
    let question = other.submit(200).await;
    assert_has(&page_text(&question), &["drops 3 waiting events"]);
    assert_eq!(get(&app, &ada, &path).await["where"], Value::Null);

    let agreed = other.again(&question).checking("drop_waiting", &question);
    agreed.submit(303).await;
    assert_eq!(get(&app, &ada, &path).await["where"], "type=a");

    let wider = settings(&app, &ada, &id).await.with("events", "all");
    wider.submit(303).await;
}

/// A fixed segment wins over a parameter, so it would hide the source that has it as its name.
#[test]
fn no_route_takes_the_path_of_a_source() {
    let is_name = |segment: &str| matches!(segment, "{name}" | "{source}");
    let can_match = |a: &str, b: &str| a == b || a.starts_with('{') || b.starts_with('{');

    for named in routes::table() {
        for other in routes::table() {
            let pairs: Vec<_> = named.path.split('/').zip(other.path.split('/')).collect();
            let overlaps = named.path.matches('/').count() == other.path.matches('/').count()
                && pairs.iter().all(|(a, b)| can_match(a, b));
            let takes_name = pairs.iter().any(|(a, b)| is_name(a) && !b.starts_with('{'));

            assert!(!(overlaps && takes_name), "{} {}", named.path, other.path);
        }
    }
}
