//! Tests forms that keep what was entered, and the audit log in sentences.

use crate::support::settings::LOOPBACK;
use crate::support::test_app::{As, Stored, TestApp};
use serde_json::json;

#[tokio::test]
async fn invalid_forms_keep_what_was_entered() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let subscription = [
        ("source", "beta"),
        ("url", "ftp://example.com"),
        ("name", "typed name"),
    ];
    let token = [("name", "typed name"), ("kind", "pat"), ("days", "30")];

    for (path, fields, kept) in [
        (
            "/subscriptions",
            subscription.as_slice(),
            "<option value=\"beta\" selected>",
        ),
        ("/tokens", token.as_slice(), "value=\"pat\" checked"),
        (
            "/me/tokens",
            token.as_slice(),
            "<option value=\"30\" selected>",
        ),
    ] {
        let page = app.form(Some(&ada), path, fields).await;

        let text = page.text();
        assert!(
            (400..500).contains(&page.status) && text.contains("role=\"alert\""),
            "{path}: {text}"
        );
        assert!(
            text.contains("value=\"typed name\"") && text.contains(kept),
            "{path}: {text}"
        );
    }

    let wrong = [
        ("current_password", "not the right one"),
        ("new_password", "a phrase of her own"),
    ];
    let page = app.form(Some(&ada), "/me/password", &wrong).await;
    assert!(
        page.status == 401 && page.text().contains("Current password is wrong."),
        "{}",
        page.text()
    );
}

/// The settings `recorded_response_bytes`, `preserve_method` and `url` of the only subscription.
async fn switches_and_url(app: &TestApp) -> (i32, bool, String) {
    let sql = "select recorded_response_bytes, preserve_method, url from subscriptions";
    let row = app.db.query_one(sql, &[]).await;
    (row.get(0), row.get(1), row.get(2))
}

#[tokio::test]
async fn subscription_form_changes_switches_and_keeps_other_settings() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &[Stored::default()]).await;
    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/?key=s3cret"),
        ("name", "shop"),
    ];
    let created = app.form(Some(&ada), "/subscriptions", &fields).await;
    assert_eq!(created.status, 200, "{}", created.text());
    let id: String = app
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    let path = format!("/subscriptions/{id}/change");

    // As a browser sends them: the hidden field, then the checked box.
    let on = [
        ("recorded_response_bytes", "0"),
        ("recorded_response_bytes", "1024"),
        ("preserve_method", "false"),
        ("preserve_method", "true"),
    ];
    assert_eq!(app.form(Some(&ada), &path, &on).await.status, 303);
    let url = "http://127.0.0.1:9/?key=s3cret".to_owned();
    assert_eq!(switches_and_url(&app).await, (1024, true, url.clone()));

    let off = [
        ("recorded_response_bytes", "0"),
        ("preserve_method", "false"),
        ("url", ""),
    ];
    assert_eq!(app.form(Some(&ada), &path, &off).await.status, 303);
    assert_eq!(switches_and_url(&app).await, (0, false, url));

    for (text, is_valid, expected) in [
        ("302, 409", true, "{302,409}"),
        ("3xx", false, "{302,409}"),
        ("", true, "{}"),
    ] {
        let page = app
            .form(Some(&ada), &path, &[("success_statuses", text)])
            .await;
        let row = app
            .db
            .query_one("select success_statuses::text from subscriptions", &[])
            .await;
        assert_eq!(page.status == 303, is_valid);
        assert_eq!(row.get::<_, &str>(0), expected);
    }

    let invalid = [
        ("max_in_flight", "5000"),
        ("rate", "7"),
        ("recorded_response_bytes", "1024"),
    ];
    let page = app.form(Some(&ada), &path, &invalid).await;
    assert!(
        (400..500).contains(&page.status) && page.text().contains("value=\"5000\""),
        "{}",
        page.text()
    );
    let (recorded_response_bytes, ..) = switches_and_url(&app).await;
    assert_eq!(recorded_response_bytes, 0);
}

#[tokio::test]
async fn filter_is_tried_before_it_is_saved() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let bodies = [
        &b"{\"amount\": 5}"[..],
        b"{\"amount\": 9}",
        b"not JSON",
        b"{\"amount\": 7}",
        b"{\"amount\": 8}",
    ];
    for body in bodies {
        app.store("alpha", "1 hour", &[Stored::with_body(body)])
            .await;
    }

    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/"),
        ("name", "shop"),
    ];
    assert_eq!(
        app.form(Some(&ada), "/subscriptions", &fields).await.status,
        200
    );
    let id: String = app
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);

    let page = app
        .form(
            Some(&ada),
            &format!("/subscriptions/{id}/try"),
            &[("where", "amount>=8")],
        )
        .await;
    let text = page.text();
    for part in [
        "<b>2</b> of the newest 5 events match",
        "/events/alpha/5",
        "/events/alpha/2",
        "body.amount: {&quot;$gte&quot;:8}",
        "value=\"amount&gt;=8\"",
    ] {
        assert!(
            page.status == 200 && text.contains(part),
            "no {part}: {text}"
        );
    }

    let page = app
        .form(
            Some(&ada),
            &format!("/subscriptions/{id}/try"),
            &[("where", "amount>=")],
        )
        .await;
    let text = page.text();
    let (_, preview) = text.split_once("id=\"preview\"").expect("a preview");
    assert!(preview.contains("expected a value"), "{preview}");

    let saved = app
        .db
        .query_one("select filter is null from subscriptions", &[])
        .await;
    assert!(saved.get::<_, bool>(0));
}

#[tokio::test]
async fn event_page_and_api_name_the_filter_that_excludes_it() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{\"amount\": 5}")])
        .await;
    for (name, filter) in [("large", "amount>=1000"), ("small", "amount<1000")] {
        let fields = [
            ("source", "alpha"),
            ("url", "http://127.0.0.1:9/"),
            ("name", name),
            ("start", "0"),
            ("where", filter),
        ];
        assert_eq!(
            app.form(Some(&ada), "/subscriptions", &fields).await.status,
            200
        );
    }

    let page = app
        .get(As::Browser(&ada), "/events/alpha/1?tab=deliveries")
        .await
        .text();
    let excluded = page
        .split("Does not match the current filter of")
        .nth(1)
        .expect("the reason");
    assert!(
        excluded.contains(">large</a>")
            && excluded.contains("body.amount: {&quot;$gte&quot;:1000}"),
        "{page}"
    );

    let pending = page
        .split("Waiting for")
        .nth(1)
        .expect("the other subscription");
    assert!(pending.contains(">small</a>"), "{page}");

    let event = app
        .get(As::Browser(&ada), "/api/events/alpha/1")
        .await
        .json();
    let [excluded] = event["excluded"].as_array().expect("a list").as_slice() else {
        panic!("{event}")
    };
    assert_eq!(excluded["subscription_name"], "large");
    assert_eq!(excluded["condition"], r#"body.amount: {"$gte":1000}"#);
}

async fn scopes(app: &TestApp, user_id: uuid::Uuid) -> Vec<String> {
    let sql = "select scopes from users where id = $1";
    app.db.query_one(sql, &[&user_id]).await.get(0)
}

#[tokio::test]
async fn unchecking_all_sources_of_a_member_removes_their_access() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app
        .user("member", "mem@example.com", &["alpha", "beta"])
        .await;
    let path = format!("/users/{}/change", member.user_id);

    app.form(
        Some(&ada),
        &path,
        &[("role", "member"), ("scopes", ""), ("scopes", "beta")],
    )
    .await;
    assert_eq!(scopes(&app, member.user_id).await, ["beta"]);

    app.form(Some(&ada), &path, &[("role", "member"), ("scopes", "")])
        .await;
    assert_eq!(scopes(&app, member.user_id).await, [""; 0]);
}

#[tokio::test]
async fn audit_log_names_people_and_targets() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}")])
        .await;

    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/"),
        ("name", "shop"),
    ];
    let created = app.form(Some(&ada), "/subscriptions", &fields).await;
    assert_eq!(created.status, 200, "{}", created.text());
    let id: String = app
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);

    app.form(Some(&ada), &format!("/subscriptions/{id}/pause"), &[])
        .await;
    app.form(Some(&ada), "/events/alpha/1/replay", &[("to", "listeners")])
        .await;
    app.form(
        None,
        "/login",
        &[("email", "eve@example.com"), ("password", "guess")],
    )
    .await;

    let page = app.get(As::Browser(&ada), "/audit").await.text();
    // Without tags, as people read it.
    let mut text = String::new();
    for part in page.split('<') {
        text.push_str(part.split_once('>').map_or(part, |(_, text)| text));
    }

    for sentence in [
        "Somebody paused shop",
        "Somebody created the subscription shop",
        "Somebody replayed alpha/1 to its listeners",
        "failed to sign in as eve@example.com",
        "Somebody signed in",
    ] {
        assert!(text.contains(sentence), "{sentence}: {text}");
    }
    assert!(
        page.contains(&format!("title=\"subscription.pause {id}\"")),
        "{page}"
    );
}

#[tokio::test]
async fn retry_schedule_is_set_and_shown_on_the_pages() {
    let (app, ada) = crate::support::event_pages::open(&["a"]).await;
    let id = crate::support::event_pages::subscribe(&app, &ada, "warehouse", "latest").await;
    let page = async |end: &str| {
        app.get(As::Browser(&ada), &format!("/subscriptions/{id}{end}"))
            .await
            .text()
    };

    for (text, shown) in [
        ("5s, 1h30m", "3 attempts over about 90 min<small>5s, 90m<"),
        ("none", "None (1 attempt)"),
        ("", "3 attempts over about 61 min<small>1m, 1h<"),
    ] {
        let saved = app
            .form(
                Some(&ada),
                &format!("/subscriptions/{id}/change"),
                &[("retry.schedule", text)],
            )
            .await;

        assert_eq!(saved.status, 303, "{}", saved.text());
        assert!(page("").await.contains(shown), "{shown}");
        assert!(
            page("/settings")
                .await
                .contains(&format!("name=\"retry.schedule\" value=\"{text}\"")),
            "{text}"
        );
    }
}

#[tokio::test]
async fn only_an_update_that_changes_something_is_audited() {
    let (app, ada) = crate::support::event_pages::open(&["a"]).await;
    let id = crate::support::event_pages::subscribe(&app, &ada, "warehouse", "latest").await;

    for path in [
        format!("/api/subscriptions/{id}"),
        format!("/api/users/{}", ada.user_id),
    ] {
        for _ in 0..2 {
            let change = json!({"name": "renamed"});
            let saved = app.call(As::Browser(&ada), "PATCH", &path, change).await;
            assert_eq!(saved.status, 200, "{}", saved.text());
        }
    }
    let path = format!("/subscriptions/{id}/change");
    let saved = app.form(Some(&ada), &path, &[("name", "renamed")]).await;
    assert_eq!(saved.status, 303);

    let audited = "select string_agg(action, ' ' order by id) from audit
        where action in ('subscription.update', 'user.update')";
    let actions: String = app.db.query_one(audited, &[]).await.get(0);
    assert_eq!(actions, "subscription.update user.update");
}

#[tokio::test]
async fn pages_hide_the_path_of_a_chat_webhook() {
    let (app, ada) = crate::support::event_pages::open(&["a"]).await;
    let id = crate::support::event_pages::subscribe(&app, &ada, "chat", "latest").await;
    app.db
        .execute(
            "update subscriptions set url = 'https://hooks.slack.com/services/s3cret'",
            &[],
        )
        .await;

    for path in [
        "/",
        "/subscriptions",
        "/sources/alpha",
        &format!("/subscriptions/{id}"),
        &format!("/subscriptions/{id}/settings"),
    ] {
        let page = app.get(As::Browser(&ada), path).await;
        assert!(
            page.status == 200 && !page.text().contains("s3cret"),
            "{path}"
        );
    }
}
