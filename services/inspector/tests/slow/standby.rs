//! Searches, lists and bodies of events come from a standby (`read_database_url`), and never lack
//! an event.

use crate::support::test_app::{As, Stored, TestApp};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::proxy::{At, Cut, Proxy};

async fn count_listed(app: &TestApp, token: &str, path: &str) -> usize {
    let response = app.get(As::Token(token), path).await;
    assert_eq!(response.status, 200, "{}", response.text());
    response.json()["items"].as_array().map_or(0, Vec::len)
}

#[tokio::test]
async fn events_are_searched_on_the_standby_unless_it_lags() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&primary).await;
    let standby = primary.standby().await;
    let link = Proxy::to(standby.address()).await;
    let searches = link.count(At::statement("events::CONTENTS"));
    let bodies = link.count(At::statement("stored_body::BODY"));

    let url = link.url(&db.url_for("inspector"));
    let app = TestApp::on(db, &format!("read_database_url: {url}")).await;
    let admin = app.admin_token().await;
    let stored = Stored::with_body(br#"{"order":7}"#);

    app.store("alpha", "1 minute", &[stored, stored]).await;
    app.indexed().await;
    // The indexer does not wait for the disk, but this commit does.
    app.db
        .execute("select pg_logical_emit_message(true, 'test', '')", &[])
        .await;
    standby.caught_up_with(&primary, TIMEOUT).await;

    assert_eq!(
        count_listed(&app, &admin, "/api/events?q=body.order=7").await,
        2
    );
    assert!(searches.fired() > 0, "the search ran on the primary");

    let response = app.get(As::Token(&admin), "/api/events/alpha/1/body").await;
    assert_eq!(response.body, stored.body);
    assert_eq!(bodies.fired(), 1, "the body came from the primary");

    link.clear_trips();
    let cut = link.cut_when(At::statement("events::CONTENTS"), Cut::Before);
    assert_eq!(
        count_listed(&app, &admin, "/api/events?q=body.order=7").await,
        2,
        "the primary answers if the standby fails"
    );
    assert_eq!(cut.fired(), 1);

    let replay = standby.superuser_client("postgres").await;
    replay
        .batch_execute("select pg_wal_replay_pause()")
        .await
        .expect("pause the replay");
    app.store("alpha", "0 minutes", &[stored]).await;

    assert_eq!(count_listed(&app, &admin, "/api/events").await, 3);
    app.indexed().await;
    assert_eq!(
        count_listed(&app, &admin, "/api/events?q=body.order=7").await,
        3
    );

    let response = app.get(As::Token(&admin), "/api/events/alpha/3").await;
    assert_eq!(response.status, 200);
}
