//! Tests whose `forward` is whose, and what the pages make of its reports.

use crate::support::event_pages::assert_order;
use crate::support::forward_results::{BUTTON, EVENT, Team};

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
            "select string_agg(coalesce(listener_id::text, 'all'), ' ') from replay_requests",
            &bobs,
        )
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
