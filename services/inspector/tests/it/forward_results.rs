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
