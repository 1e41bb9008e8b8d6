//! Traffic from several ingests, and readers that must miss none of it.

use super::{FEEDS, SOURCES, TOKEN, listen, make_token};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::load::{Load, SentEvent, assert_accounts_agree, assert_gapless};
use hooks_testkit::process::Service;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Program;
use hooks_testkit::sse::{ReadOutcome, SseItem, Stream};
use hooks_testkit::{TIMEOUT, until};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Follows one source from its first event. See [`follow`].
pub struct Reader {
    source: &'static str,
    /// The sequence numbers read so far.
    sequences: watch::Receiver<Vec<i64>>,
    task: JoinHandle<()>,
}

impl Reader {
    pub async fn start(subscribe: SocketAddr, source: &'static str) -> Self {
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
pub struct Traffic {
    pub db: TestDb,
    _config: ConfigFile,
    _links: Vec<Proxy>,
    _services: Vec<Service>,
    readers: Vec<Reader>,
    pub load: Load,
}

impl Traffic {
    /// `listen_url` is the subscribes' `listen_database_url`.
    pub async fn start(db: TestDb, listen_url: &str) -> Self {
        make_token(&db).await;
        let config = ConfigFile::write(&format!(
            "listen_database_url: '{listen_url}'\ningest: {{writers: 2, commit_deadline: 2s}}\n\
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
    pub async fn settle(self) -> usize {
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
