//! Tests who sees the first steps, and for how long.

use crate::support::event_pages::assert_order;
use crate::support::first_visit::first_page;
use crate::support::test_app::{Stored, TestApp};

const LAST_STEP: &str = "One step is left: get the events of alpha";

#[tokio::test]
async fn steps_end_for_good_with_a_listener_or_a_delivery() {
    let listener = "insert into samples (series, subject, at, value)
        values ('listeners', 'alpha', now() - interval '1 hour', 1)";
    let attempts = |succeeded: i32| {
        format!(
            "insert into attempt_totals
             select 'alpha', '', minutes, date_bin(make_interval(mins => minutes), now(), 'epoch'),
                 {succeeded}, 1, 0, 0.02, now(), now()
             from unnest(array[2, 60, 360]) minutes"
        )
    };
    let forget = ["delete from attempt_totals", "delete from samples"];

    for evidence in [listener, &attempts(1)] {
        let app = TestApp::open().await;
        let ada = app.user("admin", "ada@example.com", &[]).await;
        app.store("alpha", "1 minute", &[Stored::default()]).await;

        app.db.execute(&attempts(0), &[]).await;
        assert_order(
            &first_page(&app, &ada).await,
            &[LAST_STEP, "SubscriptionDelivered"],
        );

        app.db.execute(forget[0], &[]).await;
        app.db.execute(evidence, &[]).await;
        assert!(!first_page(&app, &ada).await.contains(LAST_STEP));

        for sql in forget {
            app.db.execute(sql, &[]).await;
        }
        assert!(!first_page(&app, &ada).await.contains(LAST_STEP));
    }
}

#[tokio::test]
async fn hidden_steps_are_hidden_for_all_administrators() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let eve = app.user("admin", "eve@example.com", &[]).await;
    assert!(first_page(&app, &eve).await.contains("Welcome to hooks"));

    for _ in 0..2 {
        assert_eq!(app.form(Some(&ada), "/start/hide", &[]).await.status, 303);
    }

    let page = first_page(&app, &eve).await;
    assert!(
        page.contains("SubscriptionDelivered") && !page.contains("step"),
        "{page}"
    );
}

#[tokio::test]
async fn listener_that_has_left_again_still_counts_but_is_not_connected() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "0 s", &[]).await;
    let connect = "insert into listeners (id, instance, token_id, source, since, cursor, seen_at)
        select gen_random_uuid(), gen_random_uuid(), id, 'alpha', now(), 0, now() + interval '1 hour'
        from tokens limit 1";
    app.db.execute(connect, &[]).await;
    let page = first_page(&app, &ada).await;
    assert_order(&page, &["One step done", "Your receiver", "Connected"]);

    app.db.execute("delete from listeners", &[]).await;

    let page = first_page(&app, &ada).await;
    let expected = ["One step done", "no longer connected", "hooksctl forward"];
    assert_order(&page, &expected);
    assert!(!page.contains("Connected"), "{page}");
}
