//! Loads managed sources from PostgreSQL. Changes run as the inspector's role, and each reader has
//! its own role.

use super::{LiveSources, MAX_SECRETS, SecretBinding, SecretField, SourceEntry, SourcesSnapshot};
use crate::config::{self, Config, ReadConfig, Retention, Sections, Service};
use crate::secrets::sealed::Keyring;
use crate::service::{Addresses, RetentionSettings, ServiceConfig, ServiceRuntime};
use crate::{ExposeSecret as _, Secret};
use hooks_postgres::{ConnectionOptions, Pool};
use hooks_testkit::db::TestDb;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

const GITHUB: &str = r#""github""#;
const DAY: f64 = 86_400.0;

struct Fixture {
    db: TestDb,
    inspector: Client,
    keys: Keyring,
}

impl Fixture {
    /// Creates managed sources, each with its name as its secret.
    async fn with(names: &[&str]) -> Self {
        let db = TestDb::create().await;
        let keys = Keyring::parse(&Keyring::mint("k1")).expect("a key");
        let fixture = Self {
            inspector: db.client_for("inspector").await,
            db,
            keys,
        };

        for name in names {
            let insert = "insert into sources (name, verifier) values ($1, $2)";
            fixture
                .inspector
                .execute(insert, &[name, &GITHUB])
                .await
                .expect("inserted");
            assert!(fixture.add_secret(name, name, 0.0).await);
        }
        fixture
    }

    fn seal(&self, name: &str, field: SecretField, secret: &str) -> Vec<u8> {
        SecretBinding::new(name, GITHUB).seal(&self.keys, field, &Secret::from(secret))
    }

    async fn add_secret(&self, name: &str, secret: &str, overlap: f64) -> bool {
        let sealed = self.seal(name, SecretField::Secret, secret);
        let sql = "select add_source_secret($1, $2, $3)";
        self.inspector
            .query_one(sql, &[&name, &sealed, &overlap])
            .await
            .expect("added")
            .get(0)
    }

    fn config(&self, service: Service, file: &str) -> Config {
        let url = self.db.url_for(&service.name().replace('-', "_"));
        let env = |name: &str| (name == "HOOKS_DATABASE_URL").then(|| url.clone());
        config::parse("hooks.yaml", file, Path::new(""), service, &env).expect("valid")
    }

    fn live(&self, service: Service, file: &str) -> LiveSources {
        let config = self.config(service, file);
        LiveSources::new(&config, pool(&config), Some(self.keys.clone()))
    }

    async fn run(&self, sql: &str) {
        self.db.client().await.batch_execute(sql).await.expect(sql);
    }

    /// Whether a process has reported the current revision.
    async fn is_revision_reported(&self) -> bool {
        let sql =
            "select exists (select from service_instances join source_revision using (revision))";
        self.db.query_one(sql, &[]).await.get(0)
    }
}

fn pool(config: &Config) -> Pool {
    let target = config.primary_target().expect("a URL");
    hooks_postgres::pool(
        &target,
        ConnectionOptions::service("test"),
        2,
        Duration::from_secs(60),
    )
}

async fn reload(live: &LiveSources) -> Arc<SourcesSnapshot> {
    live.reload().await.expect("loaded")
}

fn secrets<'a>(snapshot: &'a SourcesSnapshot, name: &str) -> Vec<&'a str> {
    snapshot
        .get(name)
        .expect(name)
        .secrets
        .iter()
        .map(Secret::expose_secret)
        .collect()
}

#[tokio::test]
async fn every_service_loads_sources_and_only_ingest_reads_their_secrets() {
    let fixture = Fixture::with(&["a"]).await;
    let token = fixture.seal("a", SecretField::VerifyToken, "token");
    fixture
        .inspector
        .execute("select set_verify_token('a', $1)", &[&token])
        .await
        .expect("stored");

    for service in [
        Service::Ingest,
        Service::Subscribe,
        Service::PushWorker,
        Service::Inspector,
    ] {
        let live = fixture.live(service, "{}");
        assert!(!live.current().is_loaded());

        let snapshot = reload(&live).await;
        let source = snapshot.get("a").expect("loaded");
        let managed = source.managed.as_ref().expect("managed");
        assert!(snapshot.is_loaded());
        assert_eq!(managed.secrets, 1);
        assert!(managed.has_verify_token);

        let is_ingest = service == Service::Ingest;
        assert_eq!(!source.secrets.is_empty(), is_ingest);
        assert_eq!(source.verify_token.is_some(), is_ingest);
    }

    for role in ["subscribe", "push_worker", "inspector", "reports"] {
        let client = fixture.db.client_for(role).await;
        let mut denied = vec![
            "select signing from source_secrets",
            "select verify_token from source_secrets",
            "update source_revision set revision = 0",
            "delete from sources",
        ];
        if role != "inspector" {
            denied.extend([
                "update sources set settings = '{}'",
                "select add_source_secret('a', '', 0)",
                "select set_verify_token('a', null)",
                "select erase_source_secrets('a')",
                "select lock_sources()",
            ]);
        }

        for sql in denied {
            let error = client.batch_execute(sql).await.expect_err(sql);
            assert_eq!(
                error.code(),
                Some(&SqlState::INSUFFICIENT_PRIVILEGE),
                "{role}: {sql}"
            );
        }
    }
}

#[tokio::test]
async fn change_replaces_only_its_own_source() {
    let fixture = Fixture::with(&["a", "b"]).await;
    let live = fixture.live(Service::Ingest, "sources: {c: {verifier: publish}}");
    let before = reload(&live).await;

    fixture
        .run("update sources set problem = 'none', retention = '1 day'")
        .await;
    assert!(
        Arc::ptr_eq(&before, &reload(&live).await),
        "what ingest records is no change"
    );

    fixture.add_secret("a", "new", DAY).await;
    let after = reload(&live).await;
    assert!(after.revision() > before.revision());
    assert_eq!(secrets(&after, "a"), ["new", "a"]);
    for name in ["b", "c"] {
        assert!(
            Arc::ptr_eq(before.get(name).expect(name), after.get(name).expect(name)),
            "{name}"
        );
    }

    let problems = fixture
        .db
        .query_one(
            "select string_agg(name, ',') from sources where problem = 'none'",
            &[],
        )
        .await;
    assert_eq!(problems.get::<_, &str>(0), "b");
}

#[tokio::test]
async fn invalid_row_affects_only_its_source() {
    let fixture =
        Fixture::with(&["copied", "edited", "good", "infinite", "swapped", "unknown"]).await;
    fixture
        .run(
            r#"update source_secrets
                set signing = (select signing from source_secrets where source = 'good')
                where source = 'copied';
            update sources set verifier = '"gitea"' where name = 'edited';
            update source_secrets set signing_until = '{infinity}' where source = 'infinite';
            update source_secrets set verify_token = signing[1] where source = 'swapped';
            update sources set settings = '{"colour": 1}' where name = 'unknown'"#,
        )
        .await;

    let snapshot = reload(&fixture.live(Service::Ingest, "{}")).await;

    assert_eq!(secrets(&snapshot, "good"), ["good"]);
    for (name, part) in [
        ("copied", "secret: cannot be decrypted"),
        ("edited", "secret: cannot be decrypted"),
        ("infinite", "cannot be read"),
        ("swapped", "verify_token: cannot be decrypted"),
        ("unknown", "colour: unknown key"),
    ] {
        let entry = snapshot.entry(name);
        assert!(
            matches!(entry, Some(SourceEntry::Invalid { reason, .. }) if reason.contains(part)),
            "{name}: {entry:?}"
        );
    }
}

#[tokio::test]
async fn replaced_secret_expires_without_the_database() {
    let fixture = Fixture::with(&["a"]).await;
    let live = fixture.live(Service::Ingest, "{}");
    reload(&live).await;
    fixture.add_secret("a", "new", 2.0).await;
    reload(&live).await;

    fixture
        .run("revoke select on source_revision from hooks_ingest")
        .await;
    assert!(live.reload().await.is_err());

    let mut changes = live.changes();
    let expired = changes.wait_for(|snapshot| secrets(snapshot, "a") == ["new"]);
    let expired_in_time = tokio::time::timeout(Duration::from_secs(60), expired);
    tokio::select! {
        () = live.poll() => {}
        result = expired_in_time => assert!(result.is_ok()),
    }
}

#[tokio::test]
async fn eleventh_valid_secret_is_rejected() {
    let fixture = Fixture::with(&["a"]).await;
    for _ in 1..MAX_SECRETS {
        assert!(fixture.add_secret("a", "more", DAY).await);
    }

    assert!(!fixture.add_secret("a", "eleventh", DAY).await);
    let live = fixture.live(Service::Ingest, "{}");
    assert_eq!(secrets(&*reload(&live).await, "a").len(), MAX_SECRETS);

    assert!(fixture.add_secret("a", "only", 0.0).await);
    assert_eq!(secrets(&*reload(&live).await, "a"), ["only"]);
}

#[tokio::test]
async fn restored_database_is_read_again_although_its_revision_is_known() {
    let fixture = Fixture::with(&["a", "lost"]).await;
    let live = fixture.live(Service::Subscribe, "{}");
    let revision = reload(&live).await.revision().expect("loaded");

    fixture
        .run(&format!(
            r#"delete from sources where name = 'lost';
            update sources set settings = '{{"paused": true}}';
            update source_revision set revision = {revision}"#
        ))
        .await;

    let snapshot = reload(&live).await;
    assert!(snapshot.get("a").is_some_and(|source| source.paused));
    assert!(snapshot.entry("lost").is_none());
}

#[tokio::test]
async fn file_overrides_names_and_sets_defaults() {
    let fixture = Fixture::with(&["a", "b"]).await;
    let live = fixture.live(Service::Ingest, "sources: {a: {verifier: publish}}");

    let snapshot = reload(&live).await;
    assert!(
        snapshot
            .get("a")
            .is_some_and(|source| source.managed.is_none())
    );

    let snapshot =
        live.reconfigure(&fixture.config(Service::Ingest, "retention: forever\nsources:"));
    assert_eq!(secrets(&snapshot, "a"), ["a"]);
    assert_eq!(
        snapshot.get("b").map(|source| source.retention),
        Some(Retention::Forever)
    );

    let off = fixture.live(Service::Ingest, "managed_sources: false");
    assert!(off.current().is_loaded());
    assert_eq!(reload(&off).await.entries().count(), 0);
}

#[tokio::test]
async fn deleted_source_keeps_its_rules_and_loses_its_secrets() {
    let fixture = Fixture::with(&["a", "b"]).await;
    fixture
        .run("update source_secrets set captured = 'x', for_renewal = 'y'")
        .await;

    let changes = r#"update sources
            set retention = '7 days', credentials = '{header:X}', expect_every = '1 hour';
        update sources set deleted_at = now() where name = 'a';
        update sources set verifier = '"gitea"' where name = 'b'"#;
    fixture
        .inspector
        .batch_execute(changes)
        .await
        .expect("changed");

    let snapshot = reload(&fixture.live(Service::Ingest, "{}")).await;
    assert!(matches!(
        snapshot.entry("a"),
        Some(SourceEntry::Deleted(Some(_)))
    ));
    assert!(!snapshot.contains("a"));

    let sql = "select concat_ws(' ', retention, credentials, expect_every,
            (select count(*) from source_secrets
             where source = 'a' or coalesce(captured, for_renewal) is not null))
        from sources where name = 'a'";
    assert_eq!(
        fixture.db.query_one(sql, &[]).await.get::<_, &str>(0),
        "7 days {header:X} 0"
    );
}

#[tokio::test]
async fn revision_is_reported_only_after_it_was_applied() {
    let fixture = Fixture::with(&["a"]).await;
    let config = fixture.config(Service::Subscribe, "{}");
    let pool = pool(&config);
    let live = LiveSources::new(&config, pool.clone(), None);
    let (mut runtime, _port) = ServiceRuntime::start(
        Service::Subscribe,
        &NoSection(config.clone()),
        &Addresses::free(),
        &pool,
        &[],
    )
    .expect("started");

    let (attempts, mut attempted) = tokio::sync::watch::channel(0);
    let (allow, allowed) = tokio::sync::watch::channel(false);
    runtime.follow_sources(&live, move |snapshot| {
        attempts.send_modify(|count| *count += u32::from(snapshot.is_loaded()));
        let result = if *allowed.borrow() {
            Ok(())
        } else {
            Err(hooks_postgres::StoreError::Unusable("not yet".to_owned()))
        };
        std::future::ready(result)
    });

    let steps = async {
        attempted
            .wait_for(|count| *count >= 2)
            .await
            .expect("retried");
        assert!(!fixture.is_revision_reported().await);

        allow.send_replace(true);
        fixture.add_secret("a", "new", 0.0).await;
        while !fixture.is_revision_reported().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), steps)
        .await
        .expect("reported");

    runtime.stop().await;
}

/// The configuration of a service without keys of its own.
#[derive(derive_more::Deref)]
struct NoSection(Config);

impl ReadConfig for NoSection {
    fn read(common: Config, _file: &mut Sections<'_>) -> Self {
        Self(common)
    }
}

impl ServiceConfig for NoSection {
    fn max_connections(&self) -> u32 {
        2
    }

    fn retention_settings(&self) -> RetentionSettings {
        Vec::new()
    }
}
