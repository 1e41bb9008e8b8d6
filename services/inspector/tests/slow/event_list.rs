//! Tests what the rows of lists say, and the list beside an event.

use crate::support::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::support::test_app::{As, Browser, Stored, TestApp};
use serde_json::json;

#[tokio::test]
async fn list_beside_an_event_keeps_the_filter_and_contains_the_event() {
    let (app, ada) = open(&["a"; 60]).await;
    let bob = app.user("member", "bob@example.com", &["alpha"]).await;
    app.store("beta", "1 minute", &[Stored::default()]).await;

    for (caller, path, first, rows) in [
        (&ada, "/events/alpha/30", "beta-1", 50),
        (&ada, "/events/alpha/11?source=alpha", "alpha-60", 50),
        (&ada, "/events/alpha/10?source=alpha", "alpha-10", 10),
        (&bob, "/events/alpha/30", "alpha-60", 50),
    ] {
        let page = app.get(As::Browser(caller), path).await.text();

        let ids = page
            .split(" id=\"event-")
            .skip(1)
            .filter_map(|row| row.split('"').next())
            .filter(|id| *id != "title");
        let ids: Vec<&str> = ids.collect();
        assert_eq!(ids[0], first, "{path}");
        assert_eq!(ids.len(), rows, "{path}");

        let open = page
            .split("<li class=\"row")
            .skip(1)
            .find(|row| row.contains("aria-current=\"true\""));
        assert!(
            open.is_some_and(|row| row.contains(&format!("href=\"{path}\""))),
            "{path}: {open:?}"
        );
    }
}

#[tokio::test]
async fn list_is_exported_with_its_filter() {
    let (app, ada) = open(&["a"]).await;

    let page = app
        .get(
            As::Browser(&ada),
            "/events?source=alpha&q=ch_18&done=retried",
        )
        .await
        .text();

    assert!(
        page.contains("href=\"/events/export?source=alpha&amp;q=ch_18\""),
        "{page}"
    );
}

#[tokio::test]
async fn forwarded_event_names_its_listener_first() {
    let (app, ada) = open(&["push"]).await;
    let page = async || page_text(&app.get(As::Browser(&ada), "/events/alpha/1").await);

    let sampled = "insert into samples (series, subject, at, value)
        select 'listeners', source, date_trunc('minute', received_at), 1 from events
        where source = 'alpha'";
    app.db.execute(sampled, &[]).await;
    assert_order(
        &page().await,
        &["A listener was connected at that time", "No subscription"],
    );

    let connected = "insert into listeners (id, instance, token_id, source, since, cursor, seen_at)
        select gen_random_uuid(), gen_random_uuid(), id, 'alpha', now(), 1,
            now() + interval '1 hour'
        from tokens limit 1";
    app.db.execute(connected, &[]).await;
    assert_order(
        &page().await,
        &["pat admin has passed this event", "No subscription"],
    );
}

/// The sequences in a list of the API.
async fn sequences(app: &TestApp, user: &Browser, path: &str) -> Vec<i64> {
    let page = app.get(As::Browser(user), path).await.json();
    let items = page["items"]
        .as_array()
        .unwrap_or_else(|| panic!("{path}: {page}"));
    items
        .iter()
        .filter_map(|item| item["sequence"].as_i64())
        .collect()
}

#[tokio::test]
async fn event_that_one_subscription_lacks_is_not_delivered() {
    let (app, ada) = open(&["paid", "paid", "paid", "sent"]).await;
    let shop = subscribe(&app, &ada, "shop", "latest").await;
    let billing = subscribe(&app, &ada, "billing", "latest").await;
    for sequence in 1..=4 {
        deliver(&app, &shop, sequence, "delivered", 200).await;
    }
    for sequence in 1..=2 {
        deliver(&app, &billing, sequence, "cancelled", 500).await;
    }
    for statement in [
        "update deliveries set script_cancelled_at = completed_at
         where subscription_id = $1 and sequence = 1",
        "update subscription_cursors set cursor = 2, state = 'paused' where subscription_id = $1",
        r#"update subscriptions set filter = '"amount>1"' where id = $1"#,
    ] {
        app.db.execute(statement, &[&billing]).await;
    }

    let list = async |query: &str| sequences(&app, &ada, &format!("/api/events?{query}")).await;
    let page = async |path: &str| page_text(&app.get(As::Browser(&ada), path).await);
    assert_eq!(list("state=delivered").await, [1]);
    assert_eq!(list("state=cancelled").await, [2]);
    assert_eq!(list("state=waiting&type=s*,other").await, [4]);
    assert_eq!(list("state=waiting").await, [4, 3]);
    assert_eq!(
        list(&format!("subscription={shop}&state=delivered")).await,
        [4, 3, 2, 1]
    );

    let query = format!("q=ch_18&type=paid&subscription={billing}&state=undelivered");
    assert_eq!(list(&query).await, [3, 2]);
    assert_order(
        &page(&format!("/events?{query}")).await,
        &[
            "Waiting: billing, if its filter matches",
            "billing · cancelled",
        ],
    );

    let backlog = json!({"subscription": billing});
    let response = app
        .call(As::Browser(&ada), "POST", "/api/deliveries/cancel", backlog)
        .await;
    assert_eq!(response.status, 200, "{}", response.text());
    assert_eq!(list("state=cancelled").await, [4, 3, 2]);
    for (sequence, is_offered) in [(1, false), (2, true), (3, true)] {
        let text = page(&format!("/events/alpha/{sequence}")).await;
        assert_eq!(text.contains("Replay Delivered"), is_offered, "{text}");
    }

    let target = [("to", billing.as_str())];
    app.form(Some(&ada), "/events/alpha/3/replay", &target)
        .await;
    assert_eq!(list("state=cancelled").await, [4, 2]);
}

#[tokio::test]
async fn subscription_filter_honours_source_and_rights() {
    let (app, ada) = open(&["paid"]).await;
    let bob = app.user("member", "bob@example.com", &["beta"]).await;
    let id = subscribe(&app, &ada, "billing", "latest").await;
    deliver(&app, &id, 1, "failed", 500).await;

    for list in ["events", "deliveries"] {
        for (source, count) in [("alpha", 1), ("beta", 0)] {
            let path = format!("/api/{list}?subscription={id}&source={source}");
            assert_eq!(sequences(&app, &ada, &path).await.len(), count, "{path}");
        }
    }

    for list in ["/api/events", "/events", "/events/export", "/events/live"] {
        let path = format!("{list}?subscription={id}");
        assert_eq!(
            app.get(As::Browser(&bob), &path).await.status,
            404,
            "{path}"
        );
    }
    let page = app.get(As::Browser(&bob), "/events?source=alpha").await;
    assert!(!page.text().contains("billing"));
}

#[tokio::test]
async fn failure_shows_its_types_and_the_start_of_an_error_page() {
    let (app, ada) = open(&["paid"]).await;
    let id = subscribe(&app, &ada, "billing", "latest").await;
    deliver(&app, &id, 1, "failed", 500).await;
    let response =
        "<!DOCTYPE html><title>Error</title><pre>No &lt;img&gt;<br>at a<br>at b<br>at c</pre>";
    app.db
        .execute("update attempts set response = $1", &[&response.as_bytes()])
        .await;

    let page = app
        .get(As::Browser(&ada), &format!("/subscriptions/{id}"))
        .await;
    assert_order(&page_text(&page), &["500 No &lt;img&gt;", "paid"]);

    let page = app.get(As::Browser(&ada), "/events/alpha/1").await;
    assert_order(
        &page_text(&page),
        &["No &lt;img&gt; at a at b… Show all", "at c"],
    );
}
