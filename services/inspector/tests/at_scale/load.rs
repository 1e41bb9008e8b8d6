//! Creates the large database with a few big statements.

use hooks_core::Secret;
use hooks_core::event::encode_headers;
use hooks_core::secrets::sealed::{Keyring, SecretLocation};
use hooks_filter::EventParts;
use hooks_inspector::events::search::postings::{Postings, block_end};
use hooks_inspector::events::search::{self, Search};
use hooks_inspector::events::store::index::{self, Table};
use hooks_postgres::{ConnectionOptions, DatabaseTarget, connect};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::relay::KEYS;
use hooks_verify::Header;
use std::time::Instant;

/// Event types. Events use them in turn.
pub const KINDS: [&str; 8] = [
    "push",
    "issue.opened",
    "issue.closed",
    "payment.made",
    "payment.failed",
    "ping",
    "release",
    "star",
];

/// The secret of every source and subscription.
pub const SECRET: &str = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

/// Creates the results of three laptops.
pub const LAPTOPS: &str = include_str!("forward_results.sql");
/// Gives one of those laptops to the administrator, who must have signed up.
pub const ASSIGN_LAPTOP: &str = "update tokens
    set owner_id = (select id from users where role = 'admin') where name = 'laptop 1'";

/// The headers of all events of a type.
fn headers(kind: &str) -> Vec<Header> {
    [
        ("Content-Type", "application/json"),
        ("User-Agent", "provider/1.0"),
        ("X-Event", kind),
        (
            "X-Signature",
            "sha256=00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff",
        ),
    ]
    .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()))
    .to_vec()
}

/// Starts a server with the large database. It logs the plan of everything that the inspector's
/// role runs.
pub async fn load() -> TestDb {
    let cluster = Cluster::start(
        ClusterOptions::default()
            .with("shared_preload_libraries", "auto_explain")
            .with("max_wal_size", "4GB")
            .with("autovacuum", "off"),
    )
    .await;
    let db = TestDb::on(&cluster).await;

    let began = Instant::now();
    let client = db.client().await;
    run(&db, include_str!("begin.sql")).await;
    for (number, kind) in KINDS.iter().enumerate() {
        let number = i32::try_from(number).expect("a few");
        let headers = encode_headers(&headers(kind));
        client
            .execute(
                "insert into fixture.kinds values ($1, $2, $3)",
                &[&number, kind, &headers],
            )
            .await
            .expect("a kind");
    }

    // Build the search index while the scripts run.
    let scripts = async {
        run(&db, include_str!("log.sql")).await;
        run(&db, include_str!("deliveries.sql")).await;
        run(&db, include_str!("rest.sql")).await;
        run(&db, LAPTOPS).await;
    };
    tokio::join!(index(&db), scripts);
    store_signing_secrets(&db).await;

    log_plans(&db).await;

    println!(
        "created the large database in {:.0} s",
        began.elapsed().as_secs_f64()
    );
    db
}

/// Logs the plan of everything that the inspector's role runs. The server needs `auto_explain`.
pub async fn log_plans(db: &TestDb) {
    let sql = "alter role hooks_inspector set auto_explain.log_min_duration = 0;
        alter role hooks_inspector set auto_explain.log_analyze = on;
        alter role hooks_inspector set auto_explain.log_buffers = on;
        alter role hooks_inspector set auto_explain.log_timing = off;
        alter role hooks_inspector set auto_explain.log_format = json";
    let client = db.client().await;
    client.batch_execute(sql).await.expect("plans are logged");
}

/// Gives each subscription that gets events an encrypted signing secret.
pub async fn store_signing_secrets(db: &TestDb) {
    let keyring = Keyring::parse(&Secret::from(KEYS)).expect("a key");
    let update = "update subscriptions set secret = $2 where id = $1";

    for row in db.query("select id from fixture.subscriptions", &[]).await {
        let id: &str = row.get(0);
        let location = SecretLocation {
            row: id,
            column: "secret",
        };
        let sealed = keyring.seal(&Secret::from(SECRET), location);
        db.execute(update, &[&id, &sealed]).await;
    }
}

/// The first index term of a search.
fn term(search: &Search) -> search::Term {
    search.clauses()[0].terms[0]
}

/// Creates the search index of the events in `log.sql`.
async fn index(db: &TestDb) {
    let target = DatabaseTarget::parse(&Secret::from(db.url())).expect("an address");
    let session = connect(&target, &ConnectionOptions::service("fixture"))
        .await
        .expect("connects");

    let common = KINDS.map(|kind| {
        let body = format!(r#"{{"data":{{"kind":"{kind}"}}}}"#).into();
        let headers = headers(kind);
        let event = EventParts {
            event_type: Some(kind),
            method: "POST",
            target: b"/",
            headers: &headers,
            body,
        };
        search::event_terms(
            &Table::ALL,
            &[],
            &event,
            true,
            &hooks_verify::Locations::default(),
        )
    });

    for row in db
        .query("select source, events::bigint from fixture.sources", &[])
        .await
    {
        let source: String = row.get(0);
        let events: i64 = row.get(1);
        let [mut values, mut words] = [Postings::default(), Postings::default()];
        for n in 1..=events {
            let common = &common[n as usize % KINDS.len()];
            values.add(n, &common[0]);
            words.add(n, &common[1]);

            let id = format!("evt-{source}-{n}");
            let bare = Search::parse(&id).expect("a search");
            words.add(n, &[term(&bare)]);
            let searches = [
                Search::parse(&format!("data.id={id}")).expect("a search"),
                bare.with_whole_values(true),
                Search::default().with_key(&format!("d-{source}-{n}")),
            ];
            values.add(n, &searches.each_ref().map(term));

            if n == block_end(n) || n == events {
                for (table, postings) in Table::ALL.into_iter().zip([&mut values, &mut words]) {
                    index::add(&session, table, &source, n, std::mem::take(postings))
                        .await
                        .expect("indexed");
                }
            }
        }
    }
}

/// Runs statements separated by empty lines. Triggers are off; the inserted rows satisfy all
/// foreign keys.
pub async fn run(db: &TestDb, statements: &str) {
    let client = db.client().await;
    let settings =
        "set session_replication_role = replica; set synchronous_commit = off; set jit = off;
        set maintenance_work_mem = '256MB'; set work_mem = '64MB'; set timezone = 'UTC'";
    client.batch_execute(settings).await.expect("settings");

    for statement in statements.split("\n\n") {
        client
            .batch_execute(statement)
            .await
            .unwrap_or_else(|error| panic!("{statement}: {error:?}"));
    }
}
