//! Tests the pages of events: what they say, and what can be done there.

use crate::support::event_pages::{LOOPBACK, assert_order, deliver, open, page_text, subscribe};
use crate::support::test_app::{As, Stored, TestApp};
use hooks_inspector::app::Dependencies;
use hooks_testkit::db::TestDb;

#[tokio::test]
async fn search_for_the_name_of_an_event_opens_it() {
    let (app, ada) = open(&["a", "b"]).await;
    let bob = app.user("member", "bob@example.com", &["beta"]).await;

    let page = Some("/events/alpha/2");
    for (caller, text, to) in [
        (&ada, "alpha/2", page),
        (&ada, "alpha+%232", page),
        (&ada, "alpha/3", None),
        (&bob, "alpha/2", None),
    ] {
        let response = app
            .get(As::Browser(caller), &format!("/events?q={text}"))
            .await;
        assert_eq!(response.header("location"), to, "{text}");
    }
}

#[tokio::test]
async fn pages_of_published_events_mention_no_provider_or_signature() {
    let app = TestApp::open_with(
        "public_url: https://hooks.example.com\nsources:\n  alpha: {verifier: publish}\n",
    )
    .await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let page = async |path| page_text(&app.get(As::Browser(&ada), path).await);

    assert_order(&page("/").await, &["hooksctl publish alpha"]);

    app.store("alpha", "1 minute", &[Stored::default()]).await;
    let text = page("/sources/alpha").await + &page("/events/alpha/1").await;
    assert_order(
        &text,
        &[
            "https://hooks.example.com/publish/alpha",
            "Published by your application",
        ],
    );
    assert!(!text.to_lowercase().contains("signature"), "{text}");
}

#[tokio::test]
async fn page_of_a_recovered_event_says_where_it_comes_from() {
    let (app, ada) = open(&["arrived"]).await;
    let fetched = Stored {
        headers: &[("x-hooks-recovered", "1")],
        body: b"{}",
        ..Stored::default()
    };
    app.store("alpha", "20 minutes", &[fetched]).await;

    let note = "Recovered The provider could not deliver this event.";
    let recovered = page_text(
        &app.get(As::Browser(&ada), "/events/alpha/2?tab=headers")
            .await,
    );
    assert!(recovered.contains(note));

    let received = page_text(
        &app.get(As::Browser(&ada), "/events/alpha/1?tab=headers")
            .await,
    );
    assert!(!received.contains(note));
}

#[tokio::test]
async fn paused_subscription_explains_why_an_event_did_not_arrive() {
    let (app, ada) = open(&["first", "second"]).await;
    let id = subscribe(&app, &ada, "warehouse", "0").await;
    deliver(&app, &id, 1, "pending", 503).await;
    app.form(
        Some(&ada),
        &format!("/subscriptions/{id}/pause"),
        &[("reason", "a move")],
    )
    .await;

    let page = app.get(As::Browser(&ada), "/events/alpha/1").await;
    let text = page_text(&page);
    assert!(
        text.contains(
            "Not delivered to warehouse It responded with 503. \
             The subscription is paused by ada@example.com: a move."
        ),
        "{text}"
    );
    assert!(
        page.text()
            .contains("Resume the subscription first.</small>"),
        "{}",
        page.text()
    );

    // The second event has no delivery yet.
    let text = page_text(&app.get(As::Browser(&ada), "/events/alpha/2").await);
    assert_order(
        &text,
        &[
            "Waiting for warehouse 2 events are in the backlog: sending is paused. It was paused by \
             ada@example.com: a move.",
            "Resume the subscription first.",
        ],
    );

    let list = page_text(&app.get(As::Browser(&ada), "/events").await);
    assert_order(
        &list,
        &[
            "alpha/2 second",
            "Waiting: warehouse",
            "alpha/1 first",
            "Retrying: warehouse · 503",
        ],
    );

    let rejected = app
        .form(Some(&ada), &format!("/deliveries/dlv_{id}_1/retry"), &[])
        .await;
    assert_eq!(rejected.status, 400);
}

#[tokio::test]
async fn event_without_a_subscription_says_how_to_get_it() {
    let (app, ada) = open(&["push"]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;

    let text = page_text(&app.get(As::Browser(&ada), "/events/alpha/1").await);
    assert_order(
        &text,
        &[
            "No subscription for this source",
            "hooksctl forward alpha --to :3000/webhooks",
            "New subscription",
        ],
    );

    let member_page = page_text(&app.get(As::Browser(&member), "/events/alpha/1").await);
    assert!(
        member_page.contains("Replay…") && !member_page.contains("New subscription"),
        "{member_page}"
    );

    subscribe(&app, &ada, "late", "latest").await;
    let text = page_text(&app.get(As::Browser(&ada), "/events/alpha/1").await);
    assert!(
        text.contains("No subscription existed when it arrived"),
        "{text}"
    );

    app.db
        .execute(
            "insert into listeners (id, instance, token_id, source, since, cursor, seen_at)
             select gen_random_uuid(), gen_random_uuid(), id, 'alpha', now() - interval '1 hour',
                 1, now() from tokens limit 1",
            &[],
        )
        .await;
    let text = page_text(&app.get(As::Browser(&ada), "/events/alpha/1").await);
    assert!(text.contains("Sent to pat admin"), "{text}");
}

#[tokio::test]
async fn list_shows_the_result_of_each_event_in_words() {
    let (app, ada) = open(&["one", "two", "three", "four"]).await;
    let warehouse = subscribe(&app, &ada, "warehouse", "latest").await;
    let shop = subscribe(&app, &ada, "shop", "latest").await;
    deliver(&app, &warehouse, 1, "failed", 503).await;
    deliver(&app, &shop, 1, "pending", 500).await;
    deliver(&app, &shop, 2, "pending", 500).await;
    deliver(&app, &warehouse, 3, "delivered", 200).await;
    deliver(&app, &shop, 3, "delivered", 200).await;

    let page = app.get(As::Browser(&ada), "/events").await;
    assert_order(
        &page_text(&page),
        &[
            "alpha/4 four",
            "Stored",
            "alpha/3 three",
            "Delivered to 2 subscriptions",
            "alpha/2 two",
            "Retrying: shop · 500",
            "alpha/1 one",
            "Given up: warehouse · 503",
        ],
    );

    for (filter, row_count) in [
        ("state=undelivered", 2),
        ("state=delivered", 1),
        ("last=15m", 0),
        ("last=1h", 4),
        ("q=two", 1),
    ] {
        app.indexed().await;
        let page = app
            .get(As::Browser(&ada), &format!("/events?{filter}"))
            .await
            .text();
        assert_eq!(page.matches("name=\"id\"").count(), row_count, "{filter}");
        // Each row keeps the filter.
        assert_eq!(
            page.matches(&format!("/events/alpha/1?{filter}\"")).count(),
            page.matches("href=\"/events/alpha/1?").count()
        );
    }

    let nothing = page_text(&app.get(As::Browser(&ada), "/events?last=15m").await);
    assert!(
        nothing.contains("No events match Clear filters"),
        "{nothing}"
    );

    let wrong = page_text(&app.get(As::Browser(&ada), "/events?last=soon").await);
    assert!(wrong.contains("last: soon is not a duration"), "{wrong}");
}

#[tokio::test]
async fn events_of_the_relay_itself_are_listed_only_on_request() {
    let (app, ada) = open(&["push"]).await;
    app.store(
        "hooks.system",
        "1 minute",
        &[Stored {
            kind: Some("delivery.failed"),
            body: b"{}",
            ..Stored::default()
        }],
    )
    .await;

    let default_list = app.get(As::Browser(&ada), "/events").await;
    assert!(!default_list.text().contains("delivery.failed"));

    let system_list = app
        .get(As::Browser(&ada), "/events?source=hooks.system")
        .await;
    assert!(system_list.text().contains("delivery.failed"));

    let api = app.get(As::Browser(&ada), "/api/events").await.text();
    assert!(api.contains("delivery.failed"), "{api}");
}

/// The target of the link that has this keyboard shortcut.
fn shortcut_link(page: &str, key: &str) -> Option<String> {
    let (before, _) = page.split_once(&format!("\" data-key=\"{key}\""))?;
    let (_, target) = before.rsplit_once("href=\"")?;
    Some(target.replace("&amp;", "&"))
}

#[tokio::test]
async fn newer_and_older_stay_inside_the_filter() {
    let (app, ada) = open(&["a", "b", "a", "b", "a"]).await;
    // More events than one page, in one minute.
    app.store(
        "beta",
        "19 minutes",
        &[Stored {
            kind: Some("b"),
            body: b"{}",
            ..Stored::default()
        }; 150],
    )
    .await;
    app.store(
        "alpha",
        "18 minutes",
        &[Stored {
            kind: Some("c"),
            body: b"{}",
            ..Stored::default()
        }],
    )
    .await;
    app.indexed().await;

    // The links to the newer and to the older event.
    let neighbours = async |path: &str| {
        let page = app.get(As::Browser(&ada), path).await.text();
        (shortcut_link(&page, "k"), shortcut_link(&page, "j"))
    };
    let to = |path: &str| Some(path.to_owned());

    assert_eq!(
        neighbours("/events/alpha/3").await,
        (to("/events/alpha/4"), to("/events/alpha/2"))
    );
    assert_eq!(
        neighbours("/events/alpha/5").await,
        (to("/events/beta/1"), to("/events/alpha/4"))
    );
    assert_eq!(
        neighbours("/events/alpha/6").await,
        (None, to("/events/beta/150"))
    );
    assert_eq!(
        neighbours("/events/alpha/1").await,
        (to("/events/alpha/2"), None)
    );

    let of_type = neighbours("/events/alpha/3?q=a&tab=headers").await;
    assert_eq!(
        of_type,
        (
            to("/events/alpha/5?q=a&tab=headers"),
            to("/events/alpha/1?q=a&tab=headers")
        )
    );
    assert_eq!(
        neighbours("/events/alpha/5?source=alpha").await.0,
        to("/events/alpha/6?source=alpha")
    );

    // The event itself no longer matches, such as after a retry.
    assert_eq!(
        neighbours("/events/alpha/2?q=a").await,
        (to("/events/alpha/3?q=a"), to("/events/alpha/1?q=a"))
    );
}

#[tokio::test]
async fn selection_may_span_days_and_leaves_one_open_delivery_alone_like_many() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let events = [Stored::with_body(b"{}"); 3];
    app.store("alpha", "0 hours", &events).await;
    app.db.age_events("alpha", "2 days").await;
    app.store("alpha", "0 hours", &events).await;
    app.store("beta", "0 hours", &events).await;
    subscribe(&app, &ada, "warehouse", "latest").await;

    let replay = async |names: &[&str]| {
        let mut form = vec![("to", "all")];
        form.extend(names.iter().map(|name| ("id", *name)));
        page_text(
            &app.form(Some(&ada), "/events/replay?source=alpha", &form)
                .await,
        )
    };

    let plan = app
        .get(As::Browser(&ada), "/events/replay?id=alpha/6&id=beta/1")
        .await;
    assert!(page_text(&plan).contains("Replay the events of which source?"));

    // A batch ends with its day.
    let page = replay(&["alpha/6", "alpha/4", "alpha/3", "alpha/1"]).await;
    assert!(page.contains("Queued so far: 2 events."), "{page}");
    let queued = "select array_agg(sequence order by next_attempt_at) from deliveries";
    app.db.wait_for(queued, "{1,3}").await;

    let page = replay(&["alpha/1", "alpha/3"]).await;
    assert!(page.contains("Left alone: 2 already"), "{page}");

    let one = app
        .form(Some(&ada), "/events/alpha/1/replay", &[("to", "all")])
        .await;
    assert_eq!(
        one.header("location"),
        Some("/events/alpha/1?done=left_alone")
    );
    app.db.wait_for(queued, "{1,3}").await;
}

#[tokio::test]
async fn replay_forms_respect_the_filter() {
    let (app, ada) = open(&["acme", "globex", "globex"]).await;
    let id = subscribe(&app, &ada, "acme", "latest").await;
    deliver(&app, &id, 3, "failed", 500).await;
    app.db
        .execute(
            r#"update subscriptions set filter = '{"type": "acme"}'"#,
            &[],
        )
        .await;

    let get = async |path: &str| app.get(As::Browser(&ada), path).await;
    for (path, is_selected) in [
        ("/events/alpha/1/replay", true),
        ("/events/alpha/2/replay", false),
        ("/events/alpha/3/replay", false),
        ("/events/replay?q=type%3Dacme", true),
        ("/events/replay?last=1h", false),
    ] {
        let page = get(path).await.text();
        assert_eq!(
            page.contains(&format!("{id}\" checked")),
            is_selected,
            "{path}"
        );
        let prefers_listeners = !is_selected && path.starts_with("/events/alpha/");
        assert_eq!(
            page.contains("listeners\" checked"),
            prefers_listeners,
            "{path}"
        );
        assert!(
            page.contains(r#"name="ignore_filter" value="1">"#),
            "{page}"
        );
    }

    let response = get("/events?last=1h").await;
    assert!(response.text().contains("/events/replay?last=1h"));

    let plan = page_text(&get("/events/replay?last=1h").await);
    assert_order(&plan, &["acme 1 event; its filter leaves out 2"]);

    let pending_sql =
        "select array(select sequence from deliveries where state = 'pending' order by 1)";
    let pending = async || {
        app.db
            .query_one(pending_sql, &[])
            .await
            .get::<_, Vec<i64>>(0)
    };
    assert!(pending().await.is_empty());

    let to = [("to", id.as_str())];
    let post = async |path: &str, more: &[(&str, &str)]| {
        app.form(Some(&ada), path, &[&to, more].concat()).await
    };
    let response = post("/events/alpha/2/replay", &[]).await;
    assert!(response.text().contains("the filter excludes this event"));

    let done = post(
        "/events/replay?source=alpha",
        &[("id", "alpha/1"), ("id", "alpha/2"), ("id", "alpha/3")],
    )
    .await;
    assert_order(
        &page_text(&done),
        &["Queued 1 event. The filter leaves out 2."],
    );

    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let forced = [to[0], ("ignore_filter", "1")];
    let response = app
        .form(Some(&member), "/events/alpha/2/replay", &forced)
        .await;
    assert_eq!(response.status, 403);
    assert_eq!(pending().await, [1]);

    post("/events/alpha/2/replay", &forced[1..]).await;
    assert_eq!(pending().await, [1, 2]);

    let audit = page_text(&get("/audit").await);
    assert_order(
        &audit,
        &["replayed 1 event to acme", "ignored filter: true"],
    );
}

#[tokio::test]
async fn search_becomes_the_filter_of_a_subscription() {
    let (app, ada) = open(&["a"]).await;
    let link = "/subscriptions/new?source=alpha&where=type%3Dpush%20body.n%3E%3D5";

    let page = app
        .get(
            As::Browser(&ada),
            "/events?source=alpha&q=type%3Dpush%20body.n%3E%3D5",
        )
        .await
        .text();
    assert!(
        page.contains(&format!("href=\"{}\"", link.replace('&', "&amp;"))),
        "{page}"
    );

    let form = app.get(As::Browser(&ada), link).await.text();
    assert!(
        form.contains("name=\"type\" value=\"push\" checked")
            && form.contains("name=\"where\" value=\"body.n&gt;=5\""),
        "{form}"
    );

    let other = app
        .get(As::Browser(&ada), "/events?q=a-word%20body.n%3D5")
        .await
        .text();
    assert!(
        !other.contains("Use as subscription filter"),
        "a filter has no words"
    );
}

/// If each request held a database session while it waited for a second one, they would block one
/// another.
#[tokio::test]
async fn event_page_needs_one_database_session_at_a_time() {
    let app = TestApp::with(
        TestDb::create().await,
        "inspector: {max_connections: 3}",
        Dependencies::default(),
    )
    .await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "20 minutes", &[Stored::default()]).await;

    assert!(page_text(&app.get(As::Browser(&ada), "/events/alpha/1").await).contains("alpha/1"));
}

#[tokio::test]
async fn events_are_compared_field_by_field() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;

    let headers = [("Authorization", "Bearer s3cret"), ("X-Region", "eu")];
    let charge = Stored {
        kind: Some("charge"),
        headers: &headers,
        body: br#"{"amount":1099,"coupon":"SPRING","ok":true}"#,
        ..Stored::default()
    };
    let other = Stored {
        kind: Some("other"),
        ..charge
    };
    let next = Stored {
        body: br#"{"amount":2599,"refund":"re_18","ok":true}"#,
        ..charge
    };
    app.store("alpha", "1 hour", &[charge, other, next]).await;
    app.store(
        "beta",
        "1 hour",
        &[Stored {
            body: b"\xff",
            ..other
        }],
    )
    .await;
    app.indexed().await;

    // Without `with`, it is the previous event of the same type.
    let page = app.get(As::Browser(&ada), "/events/alpha/3/compare").await;
    let text = page_text(&page);
    assert_order(
        &text,
        &[
            "alpha/3 compared with alpha/1 (2 ms earlier)",
            "3 differences, 3 fields the same",
            "amount 1099 2599",
            "refund \"re_18\"",
            "coupon \"SPRING\"",
        ],
    );
    assert!(!page.text().contains("s3cret"));

    let first = page_text(&app.get(As::Browser(&ada), "/events/alpha/1/compare").await);
    assert!(
        first.contains("There is no earlier event of this type."),
        "{first}"
    );

    let across = page_text(
        &app.get(As::Browser(&ada), "/events/alpha/3/compare?with=beta/1")
            .await,
    );
    assert!(across.contains("compared with beta/1"), "{across}");

    for (path, status) in [
        ("?with=beta/1", 404),
        ("?with=9", 404),
        ("?with=x", 404),
        ("?with=2", 200),
    ] {
        let response = app
            .get(
                As::Browser(&member),
                &format!("/events/alpha/3/compare{path}"),
            )
            .await;
        assert_eq!(response.status, status, "{path}");
    }

    let picked = app
        .get(As::Browser(&ada), "/events/compare?id=alpha/3&id=alpha/2")
        .await;
    assert_eq!(
        picked.header("location"),
        Some("/events/alpha/3/compare?with=2")
    );

    let response = app
        .get(As::Browser(&ada), "/events/compare?id=alpha/3")
        .await;
    assert_eq!(response.status, 400);
}
