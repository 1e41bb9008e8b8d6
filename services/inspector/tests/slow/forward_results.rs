//! Tests whose `forward` is whose, and what the pages make of its reports.

use crate::support::event_pages::{assert_order, page_text, subscribe};
use crate::support::forward_results::{BUTTON, EVENT, Team};
use crate::support::test_app::As;
use hooks_inspector_api::dev::{DevSettings, SignInLinks};
use std::path::Path;
use uuid::Uuid;

#[tokio::test]
async fn in_development_administrators_own_the_built_in_tokens_and_choose_one() {
    let team = Team::with(Some(DevSettings {
        in_compose: false,
        links: SignInLinks::in_folder(Path::new("/nowhere")),
        ingest_url: None,
        subscribe_url: None,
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
            "select string_agg(listener_id::text, ' ') from replay_requests",
            &second,
        )
        .await;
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
            "/api/events?state=failed",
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
        "update replay_requests set requested_at = now() - interval '10 seconds'",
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
    assert_eq!(
        team.page(&team.bob, "/events/forward-results?id=beta/1")
            .await,
        ""
    );

    for query in ["id=alpha".to_owned(), ["id=alpha/1"; 65].join("&")] {
        let path = format!("/events/forward-results?{query}");
        let response = team.app.get(As::Browser(&team.bob), &path).await;
        assert_eq!(response.status, 400, "{path}");
    }
}

#[tokio::test]
async fn page_waits_for_the_result_and_explains_an_old_signature() {
    let team = Team::with(None).await;
    let bobs = team.connect(Some("bob"), 3000).await;
    let sign = "update events set provider_timestamp = received_at";
    team.app.db.execute(sign, &[]).await;

    team.send(&team.bob, &bobs, 3000).await;
    let age =
        |age: &str| format!("update replay_requests set requested_at = now() + interval '{age}'");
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
