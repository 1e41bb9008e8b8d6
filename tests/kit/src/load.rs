//! Providers that send events and retry them until they are accepted, and checks that the database agrees with what
//! these providers were told.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use tokio::task::JoinHandle;

use crate::db::TestDb;
use crate::http::{RawConnection, request};
use crate::sign::{Headers, borrowed};
use crate::{TIMEOUT, until};

/// A source, and the function that signs an event for it from an id and a body.
pub type Feed = (&'static str, fn(&str, &[u8]) -> Headers);

/// One event as its provider sees it.
#[derive(Debug)]
pub struct Sent {
    client: usize,
    source: &'static str,
    id: String,
    /// The sequence number in the 2xx response.
    accepted: Option<i64>,
    /// Statuses other than 2xx and 5xx.
    unexpected: Vec<u16>,
}

/// Clients that send events until [`Load::end`].
#[derive(Debug)]
pub struct Load {
    stop: Arc<AtomicBool>,
    accepted: Arc<AtomicUsize>,
    failed: Arc<AtomicUsize>,
    clients: Vec<JoinHandle<Vec<Sent>>>,
}

impl Load {
    /// Starts `clients` clients with one connection each. Each client sends to all of `feeds` in turn, and switches to
    /// the next of `addresses` after every failure.
    pub fn start(addresses: &[SocketAddr], clients: usize, feeds: &[Feed]) -> Self {
        let (stop, accepted, failed) =
            <(Arc<AtomicBool>, Arc<AtomicUsize>, Arc<AtomicUsize>)>::default();
        let clients = (0..clients).map(|number| {
            let client = Client {
                number,
                addresses: addresses.to_vec(),
                feeds: feeds.to_vec(),
                turn: number,
                connection: None,
                stop: stop.clone(),
                accepted: accepted.clone(),
                failed: failed.clone(),
            };
            tokio::spawn(client.run())
        });
        let clients = clients.collect();
        Self {
            stop,
            accepted,
            failed,
            clients,
        }
    }

    /// How many events have been accepted.
    pub fn accepted(&self) -> usize {
        self.accepted.load(Ordering::SeqCst)
    }

    /// Waits until `more` further events have been accepted.
    pub async fn wait_accepted(&self, more: usize) {
        let goal = self.accepted() + more;
        until(
            TIMEOUT,
            &format!("{more} more events to be accepted"),
            async || {
                let now = self.accepted();
                if now >= goal {
                    Ok(())
                } else {
                    Err(format!("{now} of {goal}"))
                }
            },
        )
        .await;
    }

    /// Waits until `more` further requests have failed.
    pub async fn wait_failed(&self, more: usize) {
        let goal = self.failed.load(Ordering::SeqCst) + more;
        until(TIMEOUT, "requests to fail", async || {
            self.failed.load(Ordering::SeqCst) >= goal
        })
        .await;
    }

    /// Stops the clients and returns every event that they sent.
    pub async fn end(self) -> Vec<Sent> {
        self.stop.store(true, Ordering::SeqCst);
        let mut sent = Vec::new();
        for client in self.clients {
            sent.extend(client.await.expect("a client does not panic"));
        }
        sent
    }
}

struct Client {
    number: usize,
    addresses: Vec<SocketAddr>,
    feeds: Vec<Feed>,
    turn: usize,
    connection: Option<RawConnection>,
    stop: Arc<AtomicBool>,
    accepted: Arc<AtomicUsize>,
    failed: Arc<AtomicUsize>,
}

impl Client {
    async fn run(mut self) -> Vec<Sent> {
        let mut all = Vec::new();
        while !self.stop.load(Ordering::SeqCst) {
            let id = format!("load-{}-{}", self.number, all.len());
            let feed = self.feeds[all.len() % self.feeds.len()];
            all.push(self.deliver(feed, id).await);
        }
        all
    }

    /// Sends one event until it is accepted or the load ends.
    async fn deliver(&mut self, (source, sign): Feed, id: String) -> Sent {
        let headers = sign(&id, id.as_bytes());
        let bytes = request(
            "POST",
            &format!("/ingest/{source}"),
            &borrowed(&headers),
            id.as_bytes(),
        );
        let mut sent = Sent {
            client: self.number,
            source,
            id,
            accepted: None,
            unexpected: Vec::new(),
        };
        while sent.accepted.is_none() && !self.stop.load(Ordering::SeqCst) {
            match self.attempt(&bytes).await {
                Some((200..=299, number)) => {
                    sent.accepted = Some(number.expect("a 2xx response has x-hooks-sequence"));
                    self.accepted.fetch_add(1, Ordering::SeqCst);
                    continue;
                }
                Some((500..=599, _)) | None => {}
                Some((status, _)) => sent.unexpected.push(status),
            }
            self.failed.fetch_add(1, Ordering::SeqCst);
            self.turn += 1;
            self.connection = None;
        }
        sent
    }

    /// Sends the request once. Returns the status and the event's sequence number, or `None` without a response.
    async fn attempt(&mut self, bytes: &[u8]) -> Option<(u16, Option<i64>)> {
        if self.connection.is_none() {
            let address = self.addresses[self.turn % self.addresses.len()];
            let stop = self.stop.clone();
            self.connection = until(TIMEOUT, "a service to connect to", async || {
                if stop.load(Ordering::SeqCst) {
                    return Ok(None);
                }
                RawConnection::try_connect(address).await.map(Some)
            })
            .await;
        }
        let connection = self.connection.as_mut()?;
        connection.send(bytes).await.ok()?;
        let response = connection.recv().await.ok()?;
        let number = response
            .header("x-hooks-sequence")
            .and_then(|text| text.parse().ok());
        Some((response.status, number))
    }
}

/// Checks that every accepted event is stored exactly once with the sequence number from its response, that no event is
/// stored twice, that each client's events keep their order, and that all responses were 2xx or 5xx. Returns the number
/// of accepted events.
pub async fn assert_accounts_agree(db: &TestDb, sent: &[Sent]) -> usize {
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

/// Checks that the sequence numbers of each source run without a gap from 1 to `last_sequence`, in the order in which
/// the events were received.
pub async fn assert_gapless(db: &TestDb) {
    let sql = "select h.source, h.last_sequence, count(e.sequence), coalesce(max(e.sequence), 0),
            coalesce(bool_and(e.in_order), true)
        from source_heads h
        left join (
            select source, sequence,
                received_at >= lag(received_at, 1, received_at) over (partition by source order by sequence) as in_order
            from events
        ) e using (source)
        group by h.source, h.last_sequence";
    for row in db.query(sql, &[]).await {
        let (source, head, count, newest): (String, i64, i64, i64) =
            (row.get(0), row.get(1), row.get(2), row.get(3));
        assert_eq!((head, head), (count, newest), "{source}");
        assert!(row.get::<_, bool>(4), "{source}: arrival times go back");
    }
}
