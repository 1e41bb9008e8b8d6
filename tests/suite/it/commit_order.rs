//! Readers never skip a committed event. Several ingests commit to several sources with random
//! delays, while readers follow each source. In the end, every reader must have read exactly the
//! events in the table.

use std::net::SocketAddr;
use std::time::Duration;

use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::load::{Load, SentEvent, assert_accounts_agree, assert_gapless};
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::process::Service;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Program;
use hooks_testkit::sse::{ReadOutcome, SseItem, Stream};
use hooks_testkit::{TIMEOUT, small_or_full, until};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::support::{FEEDS, SOURCES, TOKEN, listen, make_token};

/// Follows one source from its first event. See [`follow`].
struct Reader {
    source: &'static str,
    /// The sequence numbers read so far.
    sequences: watch::Receiver<Vec<i64>>,
    task: JoinHandle<()>,
}

impl Reader {
    async fn start(subscribe: SocketAddr, source: &'static str) -> Self {
        let stream = listen(subscribe, source, 0).await;
        let (sender, sequences) = watch::channel(Vec::new());
        Self {
            source,
            sequences,
            task: tokio::spawn(follow(stream, subscribe, source, sender)),
        }
    }

    /// Waits until the reader has read exactly the events in the table, in order, and stops it.
    ///
    /// Silence would not show that it has caught up: subscribe may still be reconnecting.
    async fn finish(self, db: &TestDb) {
        let query = "select sequence from events where source = $1 order by sequence";
        let what = format!("a reader to have all events of {}", self.source);

        until(TIMEOUT, &what, async || {
            let rows = db.query(query, &[&self.source]).await;
            let stored: Vec<i64> = rows.iter().map(|row| row.get(0)).collect();
            let read = self.sequences.borrow().clone();

            if read == stored {
                return Ok(());
            }
            Err(format!("read {read:?}, stored {stored:?}"))
        })
        .await;

        assert!(!self.task.is_finished(), "the reader has panicked");
        self.task.abort();
    }
}

/// Records the sequence number of each event, and never returns. If the stream is cut, reconnects
/// after the last event read.
async fn follow(
    mut stream: Stream,
    subscribe: SocketAddr,
    source: &str,
    sequences: watch::Sender<Vec<i64>>,
) {
    loop {
        match stream.try_next(TIMEOUT).await {
            // After a long outage, the retry of a GitHub request counts as a redelivery.
            ReadOutcome::Item(SseItem::Message(message)) if message.id.is_none() => {}
            ReadOutcome::Item(SseItem::Message(message)) => {
                sequences.send_modify(|read| read.push(message.sequence()));
            }
            ReadOutcome::Item(SseItem::Comment(_)) | ReadOutcome::Nothing => {}
            ReadOutcome::End(_) => {
                let cursor = sequences.borrow().last().copied().unwrap_or(0);
                let bearer = format!("Bearer {TOKEN}");
                let path = format!("/subscribe/{source}?since={cursor}");
                stream = until(TIMEOUT, "the stream to be open again", async || {
                    Stream::connect(subscribe, &path, &[("Authorization", &bearer)])
                        .await
                        .map_err(|response| response.status)
                })
                .await;
            }
        }
    }
}

/// Three ingests with slow connections to the database, two subscribes, and at each subscribe two
/// readers per source.
struct Traffic {
    db: TestDb,
    _config: ConfigFile,
    _links: Vec<Proxy>,
    _services: Vec<Service>,
    readers: Vec<Reader>,
    load: Load,
}

impl Traffic {
    /// `listen_url` is the subscribes' `listen_database_url`.
    async fn start(db: TestDb, listen_url: &str) -> Self {
        make_token(&db).await;
        let config = ConfigFile::write(&format!(
            "listen_database_url: '{listen_url}'\ningest: {{lanes: 2, commit_deadline: 2s}}\n\
             {SOURCES}"
        ));

        let url = db.url_for("ingest");
        let mut links = Vec::new();
        let mut services = Vec::new();
        let mut ingests = Vec::new();
        for _ in 0..3 {
            let link = Proxy::to_database(&url).await;
            let service = Program::Ingest
                .launch_on(&config, &link.url(&url))
                .start_ready(TIMEOUT)
                .await;
            link.delay_between(Duration::ZERO, Duration::from_millis(25));
            ingests.push(service.address().await);
            links.push(link);
            services.push(service);
        }

        let mut readers = Vec::new();
        for _ in 0..2 {
            let service = Program::Subscribe
                .launch_on(&config, &db.url_for("subscribe"))
                .start_ready(TIMEOUT)
                .await;
            let address = service.address().await;
            services.push(service);

            for (source, _) in FEEDS {
                for _ in 0..2 {
                    readers.push(Reader::start(address, source).await);
                }
            }
        }

        let load = Load::start(&ingests, 24, &FEEDS);
        Self {
            db,
            _config: config,
            _links: links,
            _services: services,
            readers,
            load,
        }
    }

    /// Ends the load. Checks that the table contains the accepted events and that every reader has
    /// read the whole table. Returns the number of accepted events.
    async fn settle(self) -> usize {
        let Self {
            db,
            readers,
            load,
            _services,
            _links,
            ..
        } = self;

        let sent: Vec<SentEvent> = load.end().await;

        assert_gapless(&db).await;
        let accepted = assert_accounts_agree(&db, &sent).await;

        for reader in readers {
            reader.finish(&db).await;
        }

        accepted
    }
}

#[tokio::test]
async fn readers_miss_nothing_when_commits_finish_out_of_order() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let traffic = Traffic::start(db, &url).await;

    let events = small_or_full(500, 1500);
    traffic.load.wait_accepted(events).await;

    assert!(traffic.settle().await >= events);
}

#[tokio::test]
async fn readers_miss_nothing_without_notifications() {
    let db = TestDb::create().await;
    let traffic = Traffic::start(db, "off").await;

    let events = small_or_full(250, 800);
    traffic.load.wait_accepted(events).await;

    assert!(traffic.settle().await >= events);
}

#[tokio::test]
async fn readers_miss_nothing_when_the_listen_connection_is_cut_repeatedly() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let listening = Proxy::to_database(&url).await;
    let proxied_url = listening.url(&url);
    let traffic = Traffic::start(db, &proxied_url).await;

    let rounds = small_or_full(3, 8);
    for round in 1..=rounds {
        traffic.load.wait_accepted(100).await;

        // Wait until both subscribes are connected, so that each cut hits both.
        until(TIMEOUT, "both LISTEN connections", async || {
            listening.connections() >= 2
        })
        .await;

        listening.cut().await;
        until(TIMEOUT, "new LISTEN connections", async || {
            listening.accepted() >= 2 * (round + 1)
        })
        .await;
    }

    assert!(traffic.settle().await >= 100 * rounds as usize);
}

#[tokio::test]
async fn readers_miss_nothing_when_postgresql_restarts() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let url = db.url_for("subscribe");
    let traffic = Traffic::start(db, &url).await;

    let events = small_or_full(80, 250);
    for mode in [StopMode::Fast, StopMode::Immediate] {
        traffic.load.wait_accepted(events).await;
        cluster.stop(mode).await;
        traffic.load.wait_failed(24).await;
        cluster.start_again().await;
    }
    traffic.load.wait_accepted(events).await;

    assert!(traffic.settle().await >= 3 * events);
}
