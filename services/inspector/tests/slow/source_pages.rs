//! Tests the pages that add, set up, edit, delete and restore sources.

use crate::support::operator_role::{store, subscribe};
use crate::support::source_pages::{Admin, SECRET, assert_has, between, result_link};
use crate::support::test_app::{As, Stored};
use hooks_ingest_api::recovery::RecoveryReport;
use hooks_testkit::relay::replay_request;
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

const RECOVERY_IS_OFF: &str = r#"id="recovery">Off"#;

#[tokio::test]
async fn generated_secret_is_shown_once() {
    let ada = Admin::open("").await;

    let page = ada
        .submit(
            "/sources",
            &[("verifier", "github"), ("generate_secret", "1")],
        )
        .await;

    let secret = between(&page, r#"<code id="secret">"#, "<");
    assert!(secret.len() >= 32, "{secret}");
    for path in [
        &result_link(&page),
        "/sources/github",
        "/sources/github/settings",
    ] {
        assert!(!ada.page(path).await.contains(secret), "{path}");
    }
}

#[tokio::test]
async fn provider_without_a_secret_is_asked_for_its_id() {
    let ada = Admin::open("").await;

    let page = ada.submit("/sources", &[("verifier", "paypal")]).await;
    assert_has(&page, &["The Webhook ID that PayPal shows"]);
    assert!(!page.contains("Public key"), "{page}");

    ada.submit("/sources/paypal/secret", &[("secret", "WH-1")])
        .await;
    assert_eq!(ada.source("paypal").await["status"], "active");
}

#[tokio::test]
async fn source_that_is_turned_off_is_not_shown_as_deleted() {
    let ada = Admin::open("managed_sources: false").await;
    let row = r#"insert into sources (name, verifier, settings, created_at)
        values ('pay', '"stripe"', '{}', now())"#;
    ada.app.db.execute(row, &[]).await;
    ada.app.store("pay", "0s", &[Stored::default()]).await;

    assert_has(&ada.page("/sources").await, &["Turned off"]);
    assert_has(&ada.page("/sources/pay").await, &["managed_sources: false"]);
}

#[tokio::test]
async fn invalid_form_keeps_everything_but_secrets() {
    let ada = Admin::open("").await;

    for (name, status) in [("Not valid", 400), ("alpha", 409)] {
        let fields = [
            ("verifier", "meta"),
            ("name", name),
            ("secret", SECRET),
            ("verify_token", "private-t0ken"),
        ];
        let response = ada.post("/sources", &fields).await;

        let page = response.text();
        assert_eq!(response.status, status, "{page}");
        assert_has(
            &page,
            &[
                r#"role="alert""#,
                &format!(r#"value="{name}""#),
                r#"value="meta" checked"#,
            ],
        );
        assert!(
            !page.contains(SECRET) && !page.contains("private-t0ken"),
            "{page}"
        );
    }
}

#[tokio::test]
async fn every_provider_in_the_form_can_be_added() {
    let ada = Admin::open("").await;
    let form = ada.page("/sources?new").await;
    let styles = include_str!("../../assets/style/setup.css").replace('"', "");

    for field in form
        .split(r#"data-field=""#)
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
    {
        assert!(
            styles.contains(&format!("[data-field={field}]")),
            "setup.css never hides {field}"
        );
    }

    let mut failures = Vec::new();
    for preset in form
        .split(r#"name="verifier" value=""#)
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
        .filter(|choice| *choice != "other")
    {
        // A browser also sends the fields that it hides.
        let fields = [
            ("verifier", preset),
            ("verify_token", "a-random-string"),
            ("webhook_id", "WH-1"),
            ("audience", "mail"),
            ("bundle_id", "com.example.app"),
            ("environment", "production"),
            ("app_id", "1234567890"),
            ("service_account", "push@p.iam.gserviceaccount.com"),
            // No form has this field.
            ("key_set_url", "https://10.0.0.1/keys"),
            ("allow", "192.0.2.0/24, 2001:db8::/32"),
            (
                "topic_arns",
                "arn:aws:sns:us-east-1:123456789012:a, arn:aws:sns:us-east-1:123456789012:b",
            ),
            ("public_url", "https://hooks.example.com/ingest/x"),
        ];
        let response = ada.post("/sources", &fields).await;
        if response.status >= 400 {
            failures.push(format!(
                "{preset}: {}",
                between(&response.text(), r#"role="alert">"#, "</p>")
            ));
        }
    }

    assert!(failures.is_empty(), "{failures:#?}");
    assert_eq!(
        ada.source("stripe").await["settings"],
        json!({"verifier": "stripe"})
    );
    let topics = &ada.source("sns").await["settings"]["verifier"]["topic_arns"];
    assert_eq!(topics.as_array().map(Vec::len), Some(2), "{topics}");

    let google = ada.source("google-pubsub").await;
    let verifier = json!({
        "preset": "google_pubsub",
        "audience": "mail",
        "service_account": "push@p.iam.gserviceaccount.com",
    });
    assert_eq!(google["settings"]["verifier"], verifier);
    assert_eq!(google["status"], "active");
}

#[tokio::test]
async fn unchanged_settings_leave_no_audit_entry() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    let form = [
        ("verifier", "stripe"),
        ("record_rejected", "true"),
        ("renew_signatures", "true"),
        ("retention", "7d"),
    ];

    let updates_after = async |change: Value| {
        let caller = As::Browser(&ada.browser);
        let response = ada
            .app
            .call(caller, "PATCH", "/api/sources/pay", change)
            .await;
        assert_eq!(response.status, 200, "{}", response.text());

        let updates = "select from audit where action = 'source.update'";
        ada.app.db.query(updates, &[]).await.len()
    };

    assert_eq!(updates_after(json!({"retention": "7d"})).await, 1);
    ada.submit("/sources/pay/settings", &form).await;
    assert_eq!(updates_after(json!({"retention": "7d"})).await, 1);

    ada.submit("/sources/pay/delete", &[]).await;
    ada.submit("/sources/pay/settings", &form).await;
    assert_eq!(updates_after(json!({"retention": "7d"})).await, 1);
    assert_eq!(updates_after(json!({"retention": "8d"})).await, 2);
}

#[tokio::test]
async fn rejected_rotation_asks_again() {
    let ada = Admin::open("retention: 12d").await;
    ada.add_stripe(SECRET).await;

    let response = ada.post("/sources/pay/rotate", &[("secret", "")]).await;
    assert_eq!(response.status, 400);
    assert_has(
        &response.text(),
        &["Rotate the secret of pay?", "New secret is empty"],
    );

    ada.submit("/sources/pay/rotate", &[("secret", "whsec_next")])
        .await;
    assert_has(
        &ada.page("/sources/pay/settings").await,
        &["The previous one also works until", "The default is 12d."],
    );
}

#[tokio::test]
async fn list_of_sources_has_pages() {
    let ada = Admin::open("").await;
    let heads = "insert into source_heads select 'many' || n, 0 from generate_series(1, 60) n";
    ada.app.db.execute(heads, &[]).await;

    let first = ada.page("/sources?span=week").await;
    assert_eq!(first.matches(r#"class="source""#).count(), 50);
    assert_has(&first, &["/sources?span=week&amp;page=2"]);
    assert_has(&ada.page("/sources?page=2").await, &["51 to ", "Previous"]);

    let beyond = ada.app.get(As::Browser(&ada.browser), "/sources?page=3");
    assert_eq!(beyond.await.status, 404);
}

#[tokio::test]
async fn deleted_source_is_restored_with_its_settings() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;

    assert_has(
        &ada.page("/sources/pay/delete").await,
        &["Delete the source pay?"],
    );
    assert_eq!(ada.source("pay").await["status"], "active");

    assert_has(
        &ada.submit("/sources/pay/delete", &[]).await,
        &["Deleted.", "/sources/pay/restore"],
    );
    ada.submit("/sources/pay/settings", &[("retention", "forever")])
        .await;

    let again = ada
        .post("/sources", &[("verifier", "stripe"), ("name", "pay")])
        .await;
    assert_eq!(again.status, 409);
    assert_has(&again.text(), &["Restore the deleted source"]);

    assert_has(
        &ada.submit("/sources/pay/restore", &[]).await,
        &["Needs a secret"],
    );
    assert_eq!(
        ada.source("pay").await["settings"],
        json!({"verifier": "stripe", "retention": "forever"})
    );
}

#[tokio::test]
async fn invalid_source_needs_attention_and_only_administrators_see_why() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    ada.app.store("alpha", "0s", &[Stored::default()]).await;
    ada.app
        .db
        .execute(
            "update sources set problem = 'its key is missing' where name = 'pay'",
            &[],
        )
        .await;

    for path in ["/", "/sources", "/sources/pay", "/sources/pay/setup"] {
        until(TIMEOUT, path, async || {
            let page = ada.page(path).await;
            if page.contains("with 503: its key is missing.") {
                Ok(())
            } else {
                Err(page)
            }
        })
        .await;
    }

    let member = ada.app.user("member", "bob@example.com", &["pay"]).await;
    let page = ada
        .app
        .get(As::Browser(&member), "/sources/pay")
        .await
        .text();
    assert_has(&page, &["Invalid, so it responds with 503."]);
    assert!(
        !page.contains("its key is missing") && !page.contains("/sources/pay/"),
        "{page}"
    );
}

#[tokio::test]
async fn source_of_the_file_is_read_only() {
    let ada = Admin::open("").await;

    let page = ada.page("/sources/alpha").await;
    assert_has(&page, &["It is read-only here"]);

    for action in ["secret", "rotate", "settings", "delete"] {
        let path = format!("/sources/alpha/{action}");
        assert!(!page.contains(&path), "{path}");

        let response = ada
            .post(&path, &[("secret", SECRET), ("retention", "7d")])
            .await;
        assert_eq!(response.status, 409, "{path}");
    }
}

#[tokio::test]
async fn page_turns_recovery_on_requests_a_run_and_shows_its_result() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    assert_has(
        &ada.page("/sources/pay").await,
        &[RECOVERY_IS_OFF, "Turn on recovery"],
    );

    let form = "/sources/pay/settings/recover";
    let key = ("key", "rk_private");
    let secret = ("signing_secret", SECRET);
    let rejected = ada.post(form, &[key]).await.text();
    assert_has(&rejected, &["signing secret again"]);

    let mistyped = ada
        .post(form, &[key, ("signing_secret", "whsec_mistyped")])
        .await;
    assert_has(&mistyped.text(), &["newest signing secret"]);
    assert_has(&ada.page("/sources/pay").await, &[RECOVERY_IS_OFF]);

    let page = ada
        .submit(form, &[key, secret, ("hook", "we_7"), ("every", "")])
        .await;
    assert_has(&page, &["Ask Stripe for missed events", "No run yet"]);
    let change = ada.page(form).await;
    assert_has(
        &change,
        &["Change the recovery of pay?", "we_7", "Turn it off"],
    );
    assert_has(
        &ada.page("/sources/pay/recover").await,
        &["Only count them"],
    );
    assert!(![page, rejected, change].concat().contains("rk_private"));

    let response = ada
        .post("/sources/pay/recover", &[("since_seconds", "3600")])
        .await;
    assert_eq!(response.status, 303);
    assert_has(&ada.page("/sources/pay").await, &["Waiting for ingest"]);

    let start = "update recoveries set request_id = null where requested_at - request_since = '1h'";
    ada.app.db.execute(start, &[]).await;
    assert_has(&ada.page("/sources/pay").await, &["Running"]);

    let recovered = json!(RecoveryReport {
        sent: 2,
        fetched: 2,
        ..RecoveryReport::default()
    });
    let failed = json!(RecoveryReport {
        stopped: Some("it got 401".into()),
        ..RecoveryReport::default()
    });
    let end = "update recoveries set result_at = now(), result = $1, ran_at = now(), report = $2";
    ada.app.db.execute(end, &[&recovered, &failed]).await;
    assert_has(
        &ada.page("/sources/pay").await,
        &["2 sent, 0 in the log, 2 fetched", "Failed", "got 401"],
    );

    let member = ada.app.user("member", "mem@example.com", &["pay"]).await;
    for path in ["/sources/pay", "/api/sources/pay"] {
        let response = ada.app.get(As::Browser(&member), path).await;
        assert!(!response.text().contains("got 401"));
    }

    let reject = "insert into rejected_requests (source, verdict, status, certain,
            reasons, method, target, headers, body, body_bytes)
        values ('pay', 'bad_signature', 401, true, '{}', 'POST', '/', '', '', 0)";
    ada.app.db.execute(reject, &[]).await;
    assert_has(
        &ada.page("/sources/pay/rejected/1").await,
        &[r#"/sources/pay#recovery">Ask Stripe"#],
    );

    assert_has(
        &ada.submit(form, &[secret, ("off", "1")]).await,
        &[RECOVERY_IS_OFF],
    );
}

#[tokio::test]
async fn deleting_an_overridden_source_leaves_that_of_the_file_unchanged() {
    let ada = Admin::open("").await;
    let overridden = r#"insert into sources (name, verifier, expect_every, handshake_opened_at)
        values ('alpha', '"github"', '1h', '2020-01-01');
        insert into source_secrets (source, captured, for_renewal, signing, signing_until,
            recover_key)
        values ('alpha', 'c', 'r', '{s}', '{null}', 'k')"#;
    ada.app
        .db
        .client()
        .await
        .batch_execute(overridden)
        .await
        .expect("inserted");

    assert_has(
        &ada.page("/sources/alpha/settings").await,
        &["Delete the overridden source"],
    );
    assert_has(
        &ada.page("/sources/alpha/delete").await,
        &["continues unchanged"],
    );

    assert!(
        !ada.submit("/sources/alpha/delete", &[])
            .await
            .contains("overrid")
    );

    let left = "select from sources, source_secrets
        where (captured, for_renewal, signing, expect_every) = ('c', 'r', '{}', '1h')
            and recover_key is null
            and handshake_opened_at < '2021-01-01'";
    assert_eq!(ada.app.db.query(left, &[]).await.len(), 1);
}

#[tokio::test]
async fn generated_secret_is_shown_despite_errors_after_the_commit() {
    let ada = Admin::open("").await;
    let break_later_steps =
        "alter table samples rename to a; alter table rejected_requests rename to b;
        alter table source_revision rename change_id to c;
        create or replace function hooks_relay.raise_source_revision() returns trigger
            language plpgsql as 'begin return new; end';
        alter table idempotency_keys add check (status is null)";
    ada.app
        .db
        .client()
        .await
        .batch_execute(break_later_steps)
        .await
        .expect("altered");

    let page = ada
        .submit(
            "/sources",
            &[("verifier", "github"), ("generate_secret", "1")],
        )
        .await;
    assert_has(&page, &["shown only once", "Not every service"]);

    let headers = [
        ("Idempotency-Key", "1"),
        ("Content-Type", "application/json"),
    ];
    let path = "/api/sources/github/secret";
    let body = br#"{"generate_secret": true}"#;
    let changed = ada
        .app
        .send(As::Browser(&ada.browser), "POST", path, &headers, body)
        .await
        .json();
    assert!(changed["secret"].is_string(), "{changed}");
    assert_eq!(changed["status"], "active");
    assert_eq!(changed["applied"], false);
}

#[tokio::test]
async fn link_beside_the_secret_cancels_failed_pending_and_unreached_events() {
    let ada = Admin::open("push: {allow_destinations: [loopback]}\n").await;
    let db = &ada.app.db;
    ada.add_stripe(SECRET).await;
    ada.post(
        "/subscriptions",
        &[
            ("source", "pay"),
            ("url", "http://127.0.0.1:9/"),
            ("name", "shop"),
        ],
    )
    .await;

    db.append_copies(&hooks_testkit::events::NewEvent::of("pay"), 3)
        .await;
    db.execute("update subscription_cursors set cursor = 2", &[])
        .await;
    for path in ["/events/pay/1/replay", "/events/pay/2/replay"] {
        ada.post(path, &[("to", "all")]).await;
    }
    let fail = "update deliveries set state = 'failed', failure = 'exhausted', completed_at = now()
        where sequence = 1";
    db.execute(fail, &[]).await;

    let link = "/deliveries/cancel?source=pay&undelivered=1";
    assert_has(
        &ada.page("/sources/pay/rotate").await,
        &[&link.replace('&', "&amp;")],
    );
    assert_has(
        &ada.page(link).await,
        &["Cancel 3 deliveries", "name=\"undelivered\""],
    );

    ada.post(
        "/deliveries/cancel",
        &[("all", "1"), ("undelivered", "1"), ("source", "pay")],
    )
    .await;

    db.wait_for(
        "select string_agg(distinct state, ' ') from deliveries",
        "cancelled",
    )
    .await;
    db.wait_for("select cursor from subscription_cursors", "3")
        .await;
}

#[tokio::test]
async fn cancelling_after_a_leak_selects_by_the_source_of_the_event() {
    let ada = Admin::open("push: {allow_destinations: [loopback]}\n").await;
    let app = &ada.app;
    let admin = app.admin_token().await;
    store(app, "alpha", 1).await;
    store(app, "beta", 1).await;

    // Each event is replayed to the subscription of the other source.
    for (event, other_source) in [("alpha/1", "beta"), ("beta/1", "alpha")] {
        let id = subscribe(app, &admin, other_source).await;
        let replay = replay_request(event, json!([id]));
        let response = app
            .call(As::Token(&admin), "POST", "/api/events/replay", replay)
            .await;
        assert!(response.status < 300, "{}", response.text());
    }

    let fields = [("all", "1"), ("undelivered", "1"), ("source", "alpha")];
    assert_eq!(ada.post("/deliveries/cancel", &fields).await.status, 303);

    let states = "select string_agg(source || ' ' || state, ', ' order by source) from deliveries";
    let states: String = app.db.query_one(states, &[]).await.get(0);
    assert_eq!(states, "alpha cancelled, beta pending");
}

#[tokio::test]
async fn settings_form_saves_only_what_changed() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    let unchanged = [
        ("verifier", "stripe"),
        ("record_rejected", "true"),
        ("renew_signatures", "true"),
    ];
    let edited = [
        ("retention", "7d"),
        ("methods", "POST, PATCH"),
        ("paused", "true"),
    ];

    assert_has(
        &ada.submit("/sources/pay/settings", &[unchanged, edited].concat())
            .await,
        &["Saved.", "Paused."],
    );

    let source = ada.source("pay").await;
    let settings = json!({
        "verifier": "stripe",
        "retention": "7d",
        "methods": ["POST", "PATCH"],
        "paused": true,
    });
    assert_eq!(source["settings"], settings);
    assert_eq!(source["status"], "active");
    assert_has(
        &ada.page("/sources/pay/settings").await,
        &[r#"value="7d""#, r#"value="POST, PATCH""#],
    );

    let invalid = [
        &unchanged[..],
        &[("retention", "soon"), ("verify_token", "private-t0ken")],
    ]
    .concat();
    let response = ada.post("/sources/pay/settings", &invalid).await;
    assert_eq!(response.status, 400);
    assert_has(&response.text(), &["Retention: ", r#"value="soon""#]);
    assert!(!response.text().contains("private-t0ken"));

    ada.submit("/sources/pay/settings", &unchanged).await;
    assert_eq!(
        ada.source("pay").await["settings"]["retention"],
        Value::Null
    );
}
