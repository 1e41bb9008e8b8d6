//! Tests whose `forward` is whose, and what the pages make of its reports.

use crate::event_pages::{assert_order, page_text, subscribe};
use crate::test_app::{As, Browser, Stored, TestApp};
use hooks_inspector::app::Dependencies;
use hooks_inspector_api::dev::{Dev, SignInLinks};
use hooks_testkit::db::TestDb;
use std::path::Path;
use uuid::Uuid;

const EVENT: &str = "/events/alpha/1";
/// Everything that shows the event's row, or updates it.
const LISTS: [&str; 4] = [
    "/events",
    EVENT,
    "/sources/alpha",
    "/events/laptop?id=alpha/1",
];
const BUTTON: &str = "Send to my laptop";

/// An administrator and two members, who can all read an event.
struct Team {
    app: TestApp,
    ada: Browser,
    bob: Browser,
    eve: Browser,
}

impl Team {
    async fn with(dev: Option<Dev>) -> Self {
        let dependencies = Dependencies {
            dev,
            ..Dependencies::default()
        };
        let yaml = "push: {allow_destinations: [loopback]}\n\
            sources:\n  alpha: {verifier: stripe}\n  beta: {verifier: github}\n";
        let app = TestApp::with(TestDb::create().await, yaml, dependencies).await;
        app.store("alpha", "2 hours", &[Stored::default()]).await;

        Self {
            ada: app.user("admin", "ada@example.com", &[]).await,
            bob: app.user("member", "bob@example.com", &["alpha"]).await,
            eve: app.user("member", "eve@example.com", &["alpha"]).await,
            app,
        }
    }

    /// Connects a `forward` to this port, with a new token of this user. Returns the listener's id.
    async fn connect(&self, owner: Option<&str>, port: u16) -> String {
        let sql = "with token as (
                insert into tokens (id, name, kind, scopes, secret_hash, owner_id)
                values (gen_random_uuid(), 'cli', 'listener', '{alpha}', sha256(random()::text::bytea),
                    (select id from users where email = $1 || '@example.com'))
                returning id)
            insert into listeners (id, instance, token_id, source, since, cursor, seen_at, forward_target)
            select gen_random_uuid(), gen_random_uuid(), id, 'alpha', now(), 1, now() + interval '1 hour', $2
            from token
            returning id";
        let target = format!("http://localhost:{port}");
        self.app
            .db
            .query_one(sql, &[&owner, &target])
            .await
            .get::<_, Uuid>(0)
            .to_string()
    }

    async fn report(&self, listener: &str, is_replay: bool, status: i32, response: &str) {
        let sql = "insert into forward_results (source, sequence, token_id, client_id, target,
                is_replay, is_signed, duration_ms, status, response)
            select source, 1, token_id, token_id, forward_target, $2, false, 27, $3, nullif($4, '')
            from listeners where id::text = $1";
        self.app
            .db
            .execute(sql, &[&listener, &is_replay, &status, &response])
            .await;
    }

    async fn send(&self, caller: &Browser, listener: &str, port: u16) -> u16 {
        let fields = [
            ("listener", listener),
            ("target", &format!("http://localhost:{port}")),
        ];
        self.app
            .form(Some(caller), &format!("{EVENT}/forward"), &fields)
            .await
            .status
    }

    /// Asserts what the event's row says about the laptop, wherever it is shown.
    async fn assert_row(&self, caller: &Browser, expected: Option<&str>) {
        for path in LISTS {
            let page = self.page(caller, path).await;
            match expected {
                Some(words) => assert!(page.contains(words), "{path}: {page}"),
                None => assert!(!page.contains("our laptop: "), "{path}: {page}"),
            }
        }
    }

    async fn page(&self, caller: &Browser, path: &str) -> String {
        page_text(&self.app.get(As::Browser(caller), path).await)
    }
}

#[tokio::test]
async fn nobody_can_send_to_the_laptop_of_another_not_even_an_administrator() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    let ownerless = team.connect(None, 4000).await;

    for (caller, is_bob) in [(&team.ada, false), (&team.eve, false), (&team.bob, true)] {
        assert_eq!(team.page(caller, EVENT).await.contains(BUTTON), is_bob);
        assert_eq!(team.send(caller, &bobs, 3000).await == 303, is_bob);
        assert_eq!(team.send(caller, &ownerless, 4000).await, 400);
    }

    team.app
        .db
        .wait_for(
            "select string_agg(listener_id::text, ' ') from forward_requests",
            &bobs,
        )
        .await;
    team.app
        .db
        .wait_for("select count(*) from replay_requests", "0")
        .await;
    assert_order(
        &team.page(&team.bob, "/").await,
        &[
            "Your laptop hooksctl forward · localhost:3000",
            "Laptop with the token “cli”",
        ],
    );
}

#[tokio::test]
async fn in_development_administrators_own_the_built_in_tokens_and_choose_one() {
    let team = Team::with(Some(Dev {
        in_compose: false,
        links: SignInLinks::in_folder(Path::new("/nowhere")),
        ingest_url: None,
        subscribe_url: None,
        try_url: None,
    }))
    .await;
    team.connect(None, 3000).await;
    let second = team.connect(None, 4000).await;
    let rename = "update tokens set name = 'dev listener'";
    team.app.db.execute(rename, &[]).await;
    let teammate = team.connect(None, 5000).await;

    assert_order(
        &team.page(&team.ada, EVENT).await,
        &[BUTTON, "localhost:3000 dev", "localhost:4000 dev"],
    );
    assert_eq!(team.send(&team.bob, &second, 4000).await, 400);

    assert_eq!(team.send(&team.ada, &teammate, 5000).await, 400);

    team.report(&second, false, 200, "").await;
    team.report(&teammate, false, 404, "").await;
    team.assert_row(&team.ada, Some("Your laptop: 200")).await;
    team.assert_row(&team.bob, None).await;

    // The page is older than the connection.
    assert_eq!(
        team.send(&team.ada, &Uuid::nil().to_string(), 4000).await,
        303
    );

    team.app
        .db
        .wait_for(
            "select string_agg(listener_id::text, ' ') from forward_requests",
            &second,
        )
        .await;
}

#[tokio::test]
async fn page_waits_for_the_result_and_explains_an_old_signature() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    let sign = "update events set provider_timestamp = received_at";
    team.app.db.execute(sign, &[]).await;

    team.send(&team.bob, &bobs, 3000).await;
    let age =
        |age: &str| format!("update forward_requests set requested_at = now() + interval '{age}'");
    team.app.db.execute(&age("1 hour"), &[]).await;
    assert!(
        team.page(&team.bob, EVENT)
            .await
            .contains("Sending to your laptop")
    );

    // This result is not that of the request.
    team.app.db.execute(&age("-1 minute"), &[]).await;
    team.report(&bobs, false, 200, "").await;
    assert_order(
        &team.page(&team.bob, EVENT).await,
        &["No result from your laptop", "--where may exclude"],
    );
    assert!(!team.page(&team.eve, EVENT).await.contains("your laptop"));

    team.report(&bobs, true, 400, "").await;
    assert_order(
        &team.page(&team.bob, EVENT).await,
        &[
            "Failed on your laptop",
            "localhost:3000 responded with 400",
            "2 h old",
            "--sign-with stripe:env:WEBHOOK_SECRET",
        ],
    );

    team.report(&bobs, true, 200, "").await;
    assert!(
        team.page(&team.bob, EVENT)
            .await
            .contains("Your laptop 200 OK")
    );
}

#[tokio::test]
async fn report_names_its_sender_shows_its_text_to_few_and_changes_nothing_else() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    let eves = team.connect(Some("eve"), 4000).await;
    let others = async || {
        let mut bodies = Vec::new();
        for path in [
            "/api/problems",
            "/api/deliveries",
            "/api/events?push=failed",
            "/api/events/alpha/1",
        ] {
            bodies.push(team.app.get(As::Browser(&team.ada), path).await.text());
        }
        bodies
    };
    let before = others().await;

    team.report(&bobs, false, 500, "TypeError <img src=x onerror=alert(1)>")
        .await;
    for _ in 0..120 {
        team.report(&eves, false, 200, "").await;
    }

    let timeline = format!("{EVENT}?tab=deliveries");
    for (caller, name, has_text) in [
        (&team.bob, "Your laptop localhost:3000 500", true),
        (
            &team.ada,
            "Laptop of bob@example.com localhost:3000 500",
            true,
        ),
        (
            &team.eve,
            "Laptop of bob@example.com localhost:3000 500",
            false,
        ),
    ] {
        let page = team.app.get(As::Browser(caller), &timeline).await;
        assert!(page_text(&page).contains(name), "{}", page_text(&page));
        assert_eq!(page.text().contains("TypeError"), has_text);
        assert!(!page.text().contains("<img src=x"));
    }
    assert_eq!(others().await, before);
}

#[tokio::test]
async fn each_forward_of_a_user_has_its_own_result() {
    let team = Team::with(None).await;
    let failing = team.connect(Some("bob"), 3000).await;
    let working = team.connect(Some("bob"), 4000).await;

    team.report(&failing, false, 400, "").await;
    team.report(&working, false, 200, "").await;

    assert_order(
        &team.page(&team.bob, EVENT).await,
        &["localhost:3000 responded with 400", "localhost:4000 200 OK"],
    );
}

#[tokio::test]
async fn missing_result_is_blamed_on_the_app_if_that_was_down() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    team.report(&bobs, false, 200, "").await;
    team.send(&team.bob, &bobs, 3000).await;

    for sql in [
        "update forward_results set status = null, error = 'not_listening'",
        "update forward_requests set requested_at = now() - interval '10 seconds'",
    ] {
        team.app.db.execute(sql, &[]).await;
    }

    let page = team.page(&team.bob, EVENT).await;
    assert_order(
        &page,
        &[
            "Waiting for your receiver",
            "Nothing was listening on localhost:3000",
        ],
    );
    assert!(!page.contains("--where"), "{page}");
}

#[tokio::test]
async fn row_shows_the_newest_own_result_and_never_that_of_a_teammate() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    let eves = team.connect(Some("eve"), 4000).await;
    let ownerless = team.connect(None, 5000).await;

    team.report(&bobs, false, 500, "").await;
    team.report(&ownerless, false, 202, "").await;
    team.assert_row(&team.bob, Some("Failed on your laptop: 500 · 27 ms"))
        .await;
    team.assert_row(&team.eve, Some("Your laptop: No result"))
        .await;
    team.assert_row(&team.ada, None).await;

    team.report(&bobs, true, 200, "").await;
    team.report(&eves, false, 400, "").await;
    team.assert_row(&team.bob, Some("Your laptop: 200 · 27 ms"))
        .await;

    let list = team.page(&team.bob, "/events").await;
    assert_order(&list, &["Results from your laptop, localhost:3000"]);
    assert!(!list.contains("localhost:4000"), "{list}");
}

#[tokio::test]
async fn result_outlasts_its_forward_for_a_day() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    team.report(&bobs, false, 200, "").await;

    team.app.db.execute("delete from listeners", &[]).await;
    team.assert_row(&team.bob, Some("Your laptop: 200")).await;

    let expire = "update forward_results set reported_at = now() - interval '25 hours'";
    team.app.db.execute(expire, &[]).await;
    team.assert_row(&team.bob, None).await;
}

#[tokio::test]
async fn subscription_brings_the_delivery_tabs_and_takes_over_the_rows() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    team.report(&bobs, false, 500, "").await;
    assert!(!team.page(&team.bob, "/events").await.contains("Failures"));

    subscribe(&team.app, &team.ada, "shop", "latest").await;

    team.assert_row(&team.bob, None).await;
    assert!(team.page(&team.bob, "/events").await.contains("Failures"));
    let other_source = team.page(&team.ada, "/events?source=beta").await;
    assert!(!other_source.contains("Failures"), "{other_source}");
}

#[tokio::test]
async fn update_of_rows_skips_hidden_sources_and_rejects_bad_ids() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    team.report(&bobs, false, 200, "").await;

    let hide = "update forward_results set source = 'beta'";
    team.app.db.execute(hide, &[]).await;
    assert_eq!(team.page(&team.bob, "/events/laptop?id=beta/1").await, "");

    for query in ["id=alpha".to_owned(), ["id=alpha/1"; 65].join("&")] {
        let path = format!("/events/laptop?{query}");
        let response = team.app.get(As::Browser(&team.bob), &path).await;
        assert_eq!(response.status, 400, "{path}");
    }
}
