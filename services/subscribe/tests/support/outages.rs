//! Appends and reads events while a test breaks something.

use super::{TestApp, Writer, fresh_event};
use hooks_core::service::RunningService as _;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::{ReadOutcome, SseItem, Stream};
use hooks_testkit::{TIMEOUT, until};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::task::JoinHandle;

pub const SOURCES: [&str; 3] = ["render", "github", "stripe"];
const WRITERS: usize = 2;
const EACH_ROUND: i64 = 250;

/// Writers for all sources that run until stopped. After a failed append they reconnect and
/// continue.
pub struct Load {
    stop: Arc<AtomicBool>,
    writers: Vec<JoinHandle<()>>,
}

impl Load {
    pub async fn start(db: &Arc<TestDb>) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let mut writers = Vec::new();
        for source in SOURCES {
            for _ in 0..WRITERS {
                let db = Arc::clone(db);
                let stop = Arc::clone(&stop);
                writers.push(tokio::spawn(async move {
                    keep_writing(&db, source, &stop).await
                }));
            }
        }
        Self { stop, writers }
    }

    pub async fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for writer in self.writers {
            writer.await.expect("a writer");
        }
    }
}

async fn keep_writing(db: &TestDb, source: &'static str, stop: &AtomicBool) {
    let reconnect =
        async || until(TIMEOUT, "a connection", async || Writer::try_new(db).await).await;
    let mut writer = reconnect().await;

    while !stop.load(Ordering::Relaxed) {
        let event = NewEvent {
            source,
            ..fresh_event()
        };
        match writer.try_append(&event).await {
            Ok(_) => writer.notify(source).await,
            Err(_) => writer = reconnect().await,
        }
    }
}

/// The sequences of all messages of one connection up to `last`.
async fn read_through(mut stream: Stream, last: i64) -> Vec<i64> {
    let mut seen = Vec::new();
    while seen.last() != Some(&last) {
        match stream.try_next(TIMEOUT).await {
            ReadOutcome::Item(SseItem::Message(message)) => seen.push(message.sequence()),
            ReadOutcome::Item(SseItem::Comment(_)) => {}
            other => panic!("{other:?} behind {:?} of {last}", seen.last()),
        }
    }
    seen
}

/// Checks that each reader gets exactly the events of the table. Returns how many events were
/// compared.
async fn compare(db: &TestDb, readers: Vec<(&'static str, Stream)>) -> i64 {
    let mut total = 0;
    for (source, stream) in readers {
        let rows = db
            .query(
                "select sequence from events where source = $1 order by sequence",
                &[&source],
            )
            .await;
        let table: Vec<i64> = rows.iter().map(|row| row.get(0)).collect();
        let last = *table.last().expect("events");

        assert_eq!(read_through(stream, last).await, table, "{source}");
        total += table.len() as i64;
    }
    total
}

async fn readers(relay: &TestApp) -> Vec<(&'static str, Stream)> {
    let mut readers = Vec::new();
    for source in SOURCES {
        for _ in 0..2 {
            readers.push((source, relay.listen(&format!("/subscribe/{source}")).await));
        }
    }
    readers
}

/// Calls `disturb` several times while the writers run, and waits for more events after each call.
/// The readers start reading only afterwards, so that they also fall behind.
pub async fn under_load(relay: TestApp, mut disturb: impl AsyncFnMut(u32)) {
    let readers = readers(&relay).await;
    let TestApp { db, running, .. } = relay;
    let db = Arc::new(db);

    let load = Load::start(&db).await;
    let rounds = hooks_testkit::small_or_full(2, 5);
    for round in 0..rounds {
        disturb(round).await;
        let goal = stored(&db).await.unwrap_or(0) + EACH_ROUND;
        until(TIMEOUT, "more events", async || {
            let stored = stored(&db).await?;
            if stored >= goal {
                Ok(())
            } else {
                Err(format!("{stored} of {goal}"))
            }
        })
        .await;
    }
    load.stop().await;

    let total = compare(&db, readers).await;
    println!("{total} events compared");
    assert!(total > i64::from(rounds) * EACH_ROUND);
    running.stop().await;
}

async fn stored(db: &TestDb) -> Result<i64, String> {
    let client = hooks_testkit::pg::connect(&db.url())
        .await
        .map_err(|error| error.to_string())?;
    let row = client
        .query_one("select sum(last_sequence)::bigint from source_heads", &[])
        .await;
    row.map(|row| row.get(0)).map_err(|error| error.to_string())
}
