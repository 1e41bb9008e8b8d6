//! Loads a release's dump, and migrates it.

use crate::support::maintenance_job::URL;
use hooks_testkit::db::{TestDb, role_prefix};
use hooks_testkit::dump::Dump;
use hooks_testkit::process::run;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, pg, until};

/// The retries of `down` and the burst of `debounced` became due while the dump aged. This makes
/// them wait again.
const POSTPONE: &str = "
    update deliveries
    set next_attempt_at = next_attempt_at + interval '4 days',
        period_ends_at = period_ends_at + interval '4 days'
    where state = 'pending' and (source, sequence) in (
        select source, sequence from events where provider_id ~ '^(early|burst)-')";

/// Rows that neither the migration nor the services may change, in the columns that all releases
/// have. Whatever is newer than a day was not in the dump.
const LASTING_ROWS: [&str; 6] = [
    "select source, sequence, received_at, event_id, provider_id, event_type, method, target,
         headers, body
     from events where received_at < now() - interval '1 day'",
    "select source, slice, last_sequence, terms from search_terms
     where source = 'archive' and slice >= 0",
    "select id, state, next_attempt_at, completed_at, failure, attempts from deliveries
     where (source, sequence) in (
         select source, sequence from events where provider_id ~ '^(early|burst|before)-')",
    "select delivery_id, number, started_at, status from attempts
     where started_at < now() - interval '1 day'",
    "select subject, opened_at from incidents where kind like '%failing' and closed_at is null
         and opened_at is not null",
    "select id, at, actor, subject from audit where at < now() - interval '1 day'",
];

/// A relay of this build with the data of a release.
pub struct Upgrade {
    pub relay: Relay,
    pub dump: Dump,
    /// The result of each of [`LASTING_ROWS`] before the migration.
    lasting_rows: Vec<Vec<String>>,
    /// The proxy that keeps the recovery of the source `billing` from calling Stripe.
    _proxy: Receiver,
}

impl Upgrade {
    /// Migrates the dump, and points its subscriptions at the relay's receiver. Starts no service.
    pub async fn migrate(release: &str) -> Self {
        Self::migrate_edited(release, "").await
    }

    /// As [`Self::migrate`], after these statements have changed the dump.
    pub async fn migrate_edited(release: &str, statements: &str) -> Self {
        let dump = Dump::of(release);
        let db = dump.load().await;
        edit_rows(&db, &format!("{POSTPONE}; {statements}")).await;

        let mut lasting_rows = Vec::new();
        for query in LASTING_ROWS {
            let rows = rows_as_text(&db, query).await;
            assert!(!rows.is_empty(), "the dump has nothing for {query}");
            lasting_rows.push(rows);
        }

        migrate(&db).await;

        let proxy = Receiver::start().await;
        proxy.respond_elsewhere(Script::status(503));
        let prefix = role_prefix(&db);
        let relay = Relay::builder(&dump.read("hooks.yaml"))
            .database_via(db, |url| with_prefix(url, &prefix))
            .env("HTTPS_PROXY", &proxy.url(""))
            .start(&[])
            .await;

        let redirect = format!(
            "update subscriptions set url = regexp_replace(url, '^http://[^/]+', '{}')",
            relay.receiver.url("")
        );
        edit_rows(&relay.db, &redirect).await;

        Self {
            relay,
            dump,
            lasting_rows,
            _proxy: proxy,
        }
    }

    /// Runs maintenance once.
    pub async fn maintain(&self) {
        let db = &self.relay.db;
        let url = with_prefix(&db.url_for("maintenance"), &role_prefix(db));
        let config = self.relay.config.path().display().to_string();

        let env = [(URL, url.as_str()), ("HOOKS_CONFIG", config.as_str())];
        let output = run("hooks-push-worker", &["--maintain-once"], &env, b"").await;
        output.expect_success();
    }

    pub async fn assert_rows_are_unchanged(&self) {
        for (query, before) in LASTING_ROWS.iter().zip(&self.lasting_rows) {
            let after = rows_as_text(&self.relay.db, query).await;
            assert_eq!(&after, before, "{query}");
        }
    }
}

/// Runs `hooksctl migrate`, which also sets the passwords of the roles.
async fn migrate(db: &TestDb) {
    let url = db.url();
    let passwords = pg::role_password_env();
    let mut env = vec![("HOOKS_DATABASE_URL", url.as_str())];
    env.extend(passwords.iter().map(|(name, value)| (&**name, &**value)));

    for args in [&["migrate"][..], &["migrate", "--check"]] {
        run("hooksctl", args, &env, b"").await.expect_success();
    }
}

/// Runs a statement without triggers, as if the dump had had these values.
async fn edit_rows(db: &TestDb, statement: &str) {
    let sql = format!("set session_replication_role = replica; {statement}");
    db.client()
        .await
        .batch_execute(&sql)
        .await
        .expect(statement);
}

fn with_prefix(url: &str, prefix: &str) -> String {
    url.replace("//hooks_", &format!("//{prefix}_"))
}

/// The rows of a query as text, sorted.
pub async fn rows_as_text(db: &TestDb, query: &str) -> Vec<String> {
    let as_text = format!("select found::text from ({query}) found order by 1");
    let rows = db.query(&as_text, &[]).await;
    rows.iter().map(|row| row.get(0)).collect()
}

/// Waits for `count` requests to `path`, and returns the `id` in the body of each.
pub async fn ids_at(relay: &Relay, path: &str, count: usize) -> Vec<String> {
    until(TIMEOUT, &format!("{count} events at {path}"), async || {
        let requests = relay.receiver.requests_to(path);
        let ids: Vec<String> = requests
            .iter()
            .map(|request| request.json()["id"].as_str().expect("an id").to_owned())
            .collect();

        if ids.len() < count { Err(ids) } else { Ok(ids) }
    })
    .await
}
