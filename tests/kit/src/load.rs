//! Providers that send events and retry them until they are accepted, and checks that the database
//! agrees with what these providers were told.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use tokio::task::JoinHandle;

use crate::db::TestDb;
use crate::http::{RawConnection, RawResponse, request};
use crate::sign::{Headers, borrowed};
use crate::{TIMEOUT, until, until_done};

/// A source, and the function that signs an event for it from an id and a body.
pub type Feed = (&'static str, fn(&str, &[u8]) -> Headers);

/// One event as its provider sees it.
#[derive(Debug)]
pub struct SentEvent {
    client: usize,
    source: &'static str,
    id: String,
    /// The sequence number in the 2xx response.
    accepted: Option<i64>,
    /// Statuses other than 2xx and 5xx.
    unexpected: Vec<u16>,
}

/// What the clients share with their [`Load`].
#[derive(Debug, Default)]
struct Progress {
    should_stop: AtomicBool,
    accepted_events: AtomicUsize,
    failed_requests: AtomicUsize,
}

/// Clients that send events until [`Load::end`].
#[derive(Debug)]
pub struct Load {
    progress: Arc<Progress>,
    clients: Vec<JoinHandle<Vec<SentEvent>>>,
}

impl Load {
    /// Starts `clients` clients with one connection each. Each client sends to all of `feeds` in
    /// turn, and switches to the next of `addresses` after every failure.
    pub fn start(addresses: &[SocketAddr], clients: usize, feeds: &[Feed]) -> Self {
        let progress = Arc::<Progress>::default();

        let mut tasks = Vec::new();
        for number in 0..clients {
            let client = Client {
                number,
                addresses: addresses.to_vec(),
                feeds: feeds.to_vec(),
                turn: number,
                connection: None,
                progress: progress.clone(),
            };
            tasks.push(tokio::spawn(client.run()));
        }

        Self {
            progress,
            clients: tasks,
        }
    }

    /// How many events have been accepted.
    pub fn accepted(&self) -> usize {
        self.progress.accepted_events.load(Ordering::SeqCst)
    }

    /// Waits until `more` further events have been accepted.
    pub async fn wait_accepted(&self, more: usize) {
        let goal = self.accepted() + more;
        let what = format!("{more} more events to be accepted");

        until_done(TIMEOUT, &what, async || {
            let count = self.accepted();
            if count >= goal {
                Ok(())
            } else {
                Err(format!("{count} of {goal}"))
            }
        })
        .await;
    }

    /// Waits until `more` further requests have failed.
    pub async fn wait_failed(&self, more: usize) {
        let failures = || self.progress.failed_requests.load(Ordering::SeqCst);
        let goal = failures() + more;

        until(TIMEOUT, "requests to fail", async || failures() >= goal).await;
    }

    /// Stops the clients and returns every event that they sent.
    pub async fn end(self) -> Vec<SentEvent> {
        self.progress.should_stop.store(true, Ordering::SeqCst);

        let mut sent = Vec::new();
        for client in self.clients {
            sent.extend(client.await.expect("a client does not panic"));
        }
        sent
    }
}

/// One provider, which sends one event at a time.
struct Client {
    number: usize,
    addresses: Vec<SocketAddr>,
    feeds: Vec<Feed>,
    /// Selects the address to use. It grows with each failure.
    turn: usize,
    connection: Option<RawConnection>,
    progress: Arc<Progress>,
}

impl Client {
    fn should_stop(&self) -> bool {
        self.progress.should_stop.load(Ordering::SeqCst)
    }

    async fn run(mut self) -> Vec<SentEvent> {
        let mut events = Vec::new();
        while !self.should_stop() {
            let id = format!("load-{}-{}", self.number, events.len());
            let feed = self.feeds[events.len() % self.feeds.len()];
            events.push(self.deliver(feed, id).await);
        }
        events
    }

    /// Sends one event until it is accepted or the load ends.
    async fn deliver(&mut self, (source, sign): Feed, id: String) -> SentEvent {
        let headers = sign(&id, id.as_bytes());
        let bytes = request(
            "POST",
            &format!("/ingest/{source}"),
            &borrowed(&headers),
            id.as_bytes(),
        );

        let mut sent = SentEvent {
            client: self.number,
            source,
            id,
            accepted: None,
            unexpected: Vec::new(),
        };
        while !self.should_stop() {
            if let Some(response) = self.attempt(&bytes).await {
                match response.status {
                    200..=299 => {
                        sent.accepted = Some(response.sequence());
                        self.progress.accepted_events.fetch_add(1, Ordering::SeqCst);
                        break;
                    }
                    500..=599 => {}
                    status => sent.unexpected.push(status),
                }
            }

            self.progress.failed_requests.fetch_add(1, Ordering::SeqCst);
            self.turn += 1;
            self.connection = None;
        }
        sent
    }

    /// Sends the request once. Returns `None` if there is no response.
    async fn attempt(&mut self, bytes: &[u8]) -> Option<RawResponse> {
        if self.connection.is_none() {
            let address = self.addresses[self.turn % self.addresses.len()];
            self.connection = until(TIMEOUT, "a service to connect to", async || {
                if self.should_stop() {
                    return Ok(None);
                }
                RawConnection::try_connect(address).await.map(Some)
            })
            .await;
        }

        let connection = self.connection.as_mut()?;
        connection.send(bytes).await.ok()?;
        connection.recv().await.ok()
    }
}

/// Checks that every accepted event is stored exactly once with the sequence number from its
/// response, that no event is stored twice, that each client's events keep their order, and that
/// all responses were 2xx or 5xx. Returns the number of accepted events.
pub async fn assert_accounts_agree(db: &TestDb, sent: &[SentEvent]) -> usize {
    let rows = db
        .query(
            "select source, provider_id, sequence from events where source <> 'hooks.system'",
            &[],
        )
        .await;
    let mut stored: BTreeMap<(String, String), Vec<i64>> = BTreeMap::new();
    for row in &rows {
        stored
            .entry((row.get(0), row.get(1)))
            .or_default()
            .push(row.get(2));
    }

    let mut newest = BTreeMap::new();
    for event in sent {
        let numbers = stored
            .remove(&(event.source.to_owned(), event.id.clone()))
            .unwrap_or_default();
        assert!(
            numbers.len() <= 1,
            "stored more than once: {event:?} as {numbers:?}"
        );
        assert_eq!(event.unexpected, Vec::<u16>::new(), "{event:?}");

        if let Some(number) = event.accepted {
            assert_eq!(numbers, [number], "{event:?}");
            let before = newest.insert((event.client, event.source), number);
            assert!(
                before < Some(number),
                "{event:?} was sent after number {before:?}"
            );
        }
    }

    assert!(stored.is_empty(), "nobody sent {stored:?}");
    sent.iter().filter(|event| event.accepted.is_some()).count()
}

/// Checks that the sequence numbers of each source run without a gap from 1 to `last_sequence`, in
/// the order in which the events were received.
pub async fn assert_gapless(db: &TestDb) {
    let sql = "
        select head.source, head.last_sequence, count(events.sequence),
            coalesce(max(events.sequence), 0), coalesce(bool_and(events.in_order), true)
        from source_heads as head
        left join (
            select source, sequence,
                received_at >= lag(received_at, 1, received_at)
                    over (partition by source order by sequence) as in_order
            from events
        ) as events using (source)
        group by head.source, head.last_sequence";

    for row in db.query(sql, &[]).await {
        let source: String = row.get(0);
        let head: i64 = row.get(1);
        let count: i64 = row.get(2);
        let newest: i64 = row.get(3);
        let is_in_order: bool = row.get(4);

        assert_eq!((head, head), (count, newest), "{source}");
        assert!(is_in_order, "{source}: arrival times go back");
    }
}
