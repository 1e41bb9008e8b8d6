//! Creates subscriptions and deliveries, and reads the text of pages.

use super::test_app::{Browser, Stored, TestApp};
use hooks_testkit::http::RawResponse;

pub const LOOPBACK: &str = "push: {allow_destinations: [loopback], retry: {schedule: [1m, 1h]}}";

/// The text of a page with single spaces, as a screen reader goes through it.
pub fn page_text(page: &RawResponse) -> String {
    assert_eq!(page.status, 200, "{}", page.text());

    let inline = ["a", "code", "span", "strong", "time"];
    let mut text = String::new();
    for (tag, after) in page
        .text()
        .split('<')
        .filter_map(|part| part.split_once('>'))
    {
        let name = tag
            .trim_start_matches('/')
            .split(' ')
            .next()
            .unwrap_or_default();
        if !inline.contains(&name) {
            text.push(' ');
        }
        text.push_str(after);
    }

    text.split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .replace("&quot;", "\"")
}

/// Asserts that the text contains all parts, and that they first occur in this order.
pub fn assert_order(text: &str, parts: &[&str]) {
    let places: Vec<_> = parts
        .iter()
        .map(|part| text.find(part).unwrap_or_else(|| panic!("{part}: {text}")))
        .collect();
    assert!(places.is_sorted(), "{parts:?} at {places:?} in {text}");
}

/// An inspector with an administrator, and events of `alpha` with the types `kinds`.
pub async fn open(kinds: &[&str]) -> (TestApp, Browser) {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let template = Stored::with_body(br#"{"id":"ch_18","amount":1099}"#);
    let events: Vec<_> = kinds
        .iter()
        .map(|kind| Stored {
            kind: Some(kind),
            ..template
        })
        .collect();
    app.store("alpha", "20 minutes", &events).await;
    (app, ada)
}

/// Creates a subscription of `alpha` through the form, and returns its id.
pub async fn subscribe(app: &TestApp, ada: &Browser, name: &str, start: &str) -> String {
    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/hook?key=s3cret"),
        ("name", name),
        ("start", start),
    ];
    let created = app.form(Some(ada), "/subscriptions", &fields).await;
    assert_eq!(created.status, 200, "{}", created.text());

    app.db
        .query_one("select id from subscriptions where name = $1", &[&name])
        .await
        .get(0)
}

/// Stores a delivery with one attempt, as a push-worker leaves it. Returns its id.
pub async fn deliver(
    app: &TestApp,
    subscription: &str,
    sequence: i64,
    state: &str,
    status: i32,
) -> String {
    let id = format!("dlv_{subscription}_{sequence}");
    app.db
        .execute(
            "insert into deliveries (id, subscription_id, source, sequence, received_at,
                 state, next_attempt_at, completed_at,
                 failure, attempts, cycle_attempts, due_reason)
             select $1, $2, source, sequence, received_at, $4, now() + interval '30 seconds',
                 case when $4 <> 'pending' then now() end,
                     case when $4 = 'failed' then 'exhausted' end, 1, 1, 'schedule'
             from events where source = 'alpha' and sequence = $3",
            &[&id, &subscription, &sequence, &state],
        )
        .await;

    app.db
        .execute(
            "insert into attempts (delivery_id, number, claim_token, started_at, duration_ms,
                 outcome, status, url, worker, late, response)
             values ($1, 1, gen_random_uuid(), now() - interval '1 second', 3,
                 case when $2 < 300 then 'succeeded' else 'http_error' end, $2,
                 'http://127.0.0.1:9/hook', 'w', false,
                     case when $2 >= 300 then '{\"error\":\"maintenance\"}'::bytea end)",
            &[&id, &status],
        )
        .await;
    id
}
