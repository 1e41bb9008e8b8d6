//! What hooks promises does not depend on the server's settings
//! (docs/design/storage.md#durability). `.ci/run power_cut` shows the same with real losses.

use crate::support::{shop_relay, store_event};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use tokio_postgres::Client;

/// Records the level with which each change commits. Deferred triggers run just before the commit.
const RECORD_LEVELS: &str = "
    create table public.levels (change text, level text);
    create function public.record_level() returns trigger language plpgsql security definer as $$
    begin
        insert into public.levels values (tg_name, current_setting('synchronous_commit'));
        return null;
    end $$;

    create constraint trigger store after insert on events
        initially deferred for each row execute function public.record_level();
    create constraint trigger claim after insert or update on deliveries
        initially deferred for each row execute function public.record_level();
    create constraint trigger erase after insert on erased_events
        initially deferred for each row execute function public.record_level();
    create constraint trigger revoke after update of revoked_at on tokens
        initially deferred for each row execute function public.record_level();
    create constraint trigger pause after update on subscription_cursors
        initially deferred for each row when (new.state <> old.state)
        execute function public.record_level()";

async fn own_database() -> TestDb {
    TestDb::on(&Cluster::start(ClusterOptions::default()).await).await
}

async fn level(client: &Client) -> String {
    let row = client.query_one("show synchronous_commit", &[]).await;
    row.expect("the level").get(0)
}

/// Changes `synchronous_commit` for all open sessions that have not set it.
async fn reload_with(db: &TestDb, new_level: &str) {
    let change = format!("alter system set synchronous_commit = {new_level}");
    db.execute(&change, &[]).await;
    db.execute("select pg_reload_conf()", &[]).await;

    // The server signals the open sessions before it starts a new one with the new value.
    until(TIMEOUT, "the reload", async || {
        level(&db.client().await).await == new_level
    })
    .await;
}

#[tokio::test]
async fn commits_stay_durable_if_the_server_turns_that_off_while_services_run() {
    let db = own_database().await;
    let client = db.client().await;
    client.batch_execute(RECORD_LEVELS).await.expect("triggers");
    db.add_token("hk_leaked", "listener", &["shop"]).await;
    let leaked: String = db
        .query_one("select id::text from tokens", &[])
        .await
        .get(0);
    let relay = shop_relay().database(db).start(&Program::ALL).await;
    relay.add_subscription("shop", "app", &[]).await;

    reload_with(&relay.db, "off").await;

    // A day's first event is stored by another statement than the later ones.
    store_event(&relay, "shop", &[], b"1").await;
    store_event(&relay, "shop", &[], b"2").await;
    relay.receiver.wait_for(2, TIMEOUT).await;
    relay.ctl(&["events", "erase", "-y", "shop/1"]).await;
    relay.ctl(&["tokens", "revoke", &leaked]).await;
    relay.ctl(&["subscriptions", "pause", "app"]).await;

    let levels = "select string_agg(distinct change || ' ' || level, ', ') from public.levels";
    assert_eq!(
        relay.db.query_one(levels, &[]).await.get::<_, &str>(0),
        "claim on, erase on, pause on, revoke on, store on"
    );
}

#[tokio::test]
async fn transaction_keeps_its_level_through_a_reload_and_leaves_the_session_alone() {
    let db = own_database().await;
    let client = db.client().await;

    for configured in ["on", "local", "remote_write", "remote_apply"] {
        reload_with(&db, configured).await;
        let store = "begin; update source_heads set last_sequence = last_sequence + 1";
        client.batch_execute(store).await.expect(store);

        reload_with(&db, "off").await;
        assert_eq!(level(&client).await, configured);

        client.batch_execute("commit").await.expect("a commit");
        assert_eq!(level(&client).await, "off");
    }
}
