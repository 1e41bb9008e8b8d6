//! The owner of an application's database is not trusted, and an outbox that is silent is not
//! healthy.

use crate::support::outbox::{
    application, bodies, mover, mover_url, publish, publish_changed, start, wait_reported,
    wait_stored, yaml,
};
use crate::support::{ingest_on, store_plain};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::get;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::process::{Signal, run};
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, until};

async fn doctor(relay: &Relay) -> String {
    let url = relay.db.url();
    let config = relay.config.path().display().to_string();
    run(
        "hooksctl",
        &["doctor", "--config", &config],
        &[("HOOKS_DATABASE_URL", &url)],
        b"",
    )
    .await
    .stdout
}

#[tokio::test]
async fn hanging_database_is_reported_and_the_mover_recovers() {
    let relay_db = TestDb::create().await;
    let app = application(&relay_db).await;
    let proxy = Proxy::to_database(&app.url()).await;
    let url = relay_db.url_for("ingest");
    let yaml = yaml(&app).replace(&mover_url(&app), &proxy.url(&mover_url(&app)));
    let relay = ingest_on(relay_db, &url, &yaml).await;
    until(TIMEOUT, "the lease", async || {
        app.query("select from hooks.publish_sources", &[])
            .await
            .len()
            == 1
    })
    .await;

    proxy.blackhole().await;
    publish(&app.client().await, "1").await;
    wait_reported(&relay, "no response within 5 s").await;

    let admin = relay.ingest().admin().await;
    until(TIMEOUT, "the age to rise", async || {
        let metrics = get(admin, "/metrics", &[]).await.text();
        let age = metrics.lines().find_map(|line| {
            line.strip_prefix("hooks_ingest_outbox_oldest_seconds{outbox=\"app\"} ")
        });
        age.is_some_and(|age| age != "0")
    })
    .await;

    proxy.pass().await;
    wait_stored(&relay, 1).await;

    relay.ingest().signal(Signal::Kill);
    relay.ingest().wait_exit(TIMEOUT).await;
    for silence in [
        "update outboxes set problem = null, seen_at = now() - interval '2 minutes'",
        "delete from outboxes",
    ] {
        relay.db.execute(silence, &[]).await;
        let report = doctor(&relay).await;
        assert!(report.contains("app: ingest does not report"), "{report}");
    }
}

#[tokio::test]
async fn stranger_cannot_keep_the_mover_away() {
    let (relay, app) = start().await;
    let stranger = app.client().await;
    let key: i64 = stranger
        .query_one("select lock_key from hooks.outbox_mover", &[])
        .await
        .expect("a key")
        .get(0);

    // Waits for the lock, and so gets it as soon as the mover's session ends.
    let kill = format!(
        "select pg_terminate_backend(pid) from pg_stat_activity where usename = '{}'",
        mover(&app)
    );
    let taken = format!("select pg_advisory_lock({key}), pg_advisory_lock(7525356009715429218)");
    let (locked, _) = tokio::join!(stranger.batch_execute(&taken), app.execute(&kill, &[]));
    locked.expect("locked");

    publish(&stranger, "1").await;
    wait_stored(&relay, 1).await;
}

#[tokio::test]
async fn huge_columns_stay_in_the_database_and_no_row_takes_another_id() {
    let (relay, app) = start().await;
    store_plain(&relay, "genuine").await;
    let taken: String = relay
        .db
        .query_one("select event_id from events", &[])
        .await
        .get(0);
    let before = relay.ingest().rss_kib();

    let huge = "repeat(E'\\x1b[2J', 5000000)";
    for column in [
        "source",
        "event_type",
        "content_type",
        "key",
        "event_id",
        "problem",
    ] {
        publish_changed(&app, &format!("{column} = {huge}")).await;
    }
    publish_changed(&app, &format!("body = {huge}::bytea")).await;
    publish_changed(
        &app,
        "headers = jsonb_build_object('a', repeat('x', 20000000))",
    )
    .await;
    publish_changed(&app, &format!("event_id = '{taken}', seed = null")).await;

    wait_reported(&relay, "cannot be moved: 8").await;
    wait_stored(&relay, 1).await;
    let events_with_id = relay
        .db
        .query("select from events where event_id = $1", &[&taken])
        .await;
    assert_eq!(events_with_id.len(), 1);

    assert!(
        relay.ingest().rss_kib() < before + 15_000,
        "{} KiB after {before}",
        relay.ingest().rss_kib()
    );
    for text in [relay.ingest().logs(), doctor(&relay).await] {
        assert!(
            text.len() < 20_000 && !text.contains('\x1b'),
            "{} bytes",
            text.len()
        );
    }
}

#[tokio::test]
async fn roles_with_rights_elsewhere_are_no_movers_and_the_search_path_is_fixed() {
    let relay_db = TestDb::create().await;
    let app = application(&relay_db).await;
    let trap = format!(
        "create sequence public.trapped; grant all on public.trapped to public;
         create function public.current_setting(text) returns text
             language sql as $$ select nextval('public.trapped')::text $$;
         grant execute on function public.current_setting to public;
         alter database {} set search_path = public, pg_catalog;
         select hooks.allow_moving('hooks_ingest')",
        app.name()
    );
    app.client()
        .await
        .batch_execute(&trap)
        .await
        .expect("a trap");

    let url = relay_db.url_for("ingest");
    let relay = ingest_on(
        relay_db,
        &url,
        &yaml(&app).replace(&mover_url(&app), &app.url_for("ingest")),
    )
    .await;
    wait_reported(&relay, "the role hooks_ingest must not move events").await;

    relay
        .config
        .rewrite(&yaml(&app).replace(&mover_url(&app), &app.url()));
    relay.ingest().signal(Signal::Hup);
    wait_reported(&relay, "the role postgres must not move events").await;

    let untouched = "select not is_called and not exists (select from hooks.publish_sources)
        from public.trapped";
    assert!(app.query_one(untouched, &[]).await.get::<_, bool>(0));
}

#[tokio::test]
async fn every_type_of_json_is_published() {
    let (relay, app) = start().await;
    let client = app.client().await;

    for data in [
        "json_build_object('a', 1)",
        r#"'{"b":2}'"#,
        r#"'{"c":3}'::jsonb"#,
        r#"'{"d":4}'::json, 'key'"#,
    ] {
        let id: String = client
            .query_one(&format!("select hooks.publish('shop', 'a', {data})"), &[])
            .await
            .expect(data)
            .get(0);
        until(TIMEOUT, data, async || {
            relay
                .db
                .query("select from events where event_id = $1", &[&id])
                .await
                .len()
                == 1
        })
        .await;
    }

    assert_eq!(
        bodies(&relay).await,
        [r#"{"a" : 1}"#, r#"{"b": 2}"#, r#"{"c": 3}"#, r#"{"d":4}"#]
    );
}

#[tokio::test]
async fn applications_publish_in_their_tests_and_in_prepared_transactions() {
    let cluster =
        Cluster::start(ClusterOptions::default().with("max_prepared_transactions", "2")).await;
    let app = application(&TestDb::on(&cluster).await).await;
    let client = app.client().await;
    client
        .batch_execute("select hooks.allow_publishing('shop')")
        .await
        .expect("allowed");
    // As while ingest is listening.
    client
        .batch_execute("select setval('hooks.outbox_listening', 1e15::bigint)")
        .await
        .expect("listening");

    let prepared = "begin; set local hooks.notify = off;
        select hooks.publish('shop', 'a', '1'); prepare transaction 'one'";
    client.batch_execute(prepared).await.expect("prepared");
    client
        .batch_execute("commit prepared 'one'")
        .await
        .expect("committed");

    assert_eq!(app.query("select from hooks.outbox", &[]).await.len(), 1);
}

#[tokio::test]
async fn outbox_that_keeps_moved_events_is_reported() {
    let (relay, app) = start().await;

    let keep =
        "create function keep() returns trigger language plpgsql as 'begin return null; end';
        create trigger keep before delete on hooks.outbox for each row execute function keep();
        select hooks.publish('shop', 'a', '1')";
    app.client()
        .await
        .batch_execute(keep)
        .await
        .expect("published");

    wait_reported(&relay, "cannot be deleted").await;
}
