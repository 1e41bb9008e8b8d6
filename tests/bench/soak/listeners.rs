//! Listeners that resume their streams, and check every message.

use super::event::{BILLING, SHOP, SoakEvent};
use super::ledger::{Ledger, Promise, Run};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_testkit::http::{RawConnection, request};
use serde_json::Value;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The ledger whose latency is sampled.
pub const MEASURED: &str = "stream all";
/// Two and a half keepalive intervals, after which stream.md calls a connection dead.
const SILENCE: Duration = Duration::from_millis(37_500);
const RECONNECT_PAUSE: Duration = Duration::from_millis(200);

/// Starts the listeners in `tasks`, and returns their ledgers.
pub fn start(
    run: &Arc<Run>,
    address: SocketAddr,
    token: &str,
    tasks: &mut JoinSet<()>,
) -> Vec<Arc<Ledger>> {
    let mut listen = |name, target, wants, (stay, pause)| {
        let ledger = Arc::new(Ledger::new(name, Promise::InOrderOnce, wants));
        let run = run.clone();
        let bearer = format!("Bearer {token}");
        let listener = Listener {
            run,
            ledger: ledger.clone(),
            address,
            target,
            bearer,
            cursor: 0,
        };
        tasks.spawn(listener.listen(stay, pause));
        ledger
    };

    let stays = (Duration::MAX, RECONNECT_PAUSE);
    let reconnects = (Duration::from_secs(2), RECONNECT_PAUSE);
    // In a full run it misses more than subscribe keeps in memory, and so catches up from the
    // database.
    let lags = (run.schedule.unit * 3 / 4, run.schedule.unit / 4);
    let shop: fn(SoakEvent) -> bool = |event| event.source() == SHOP;
    let cheap = |event: SoakEvent| event.source() == SHOP && event.amount() < 100;

    vec![
        listen(MEASURED, SHOP.to_owned(), shop, stays),
        listen("stream lagging", SHOP.to_owned(), shop, lags),
        listen(
            "stream filtered",
            format!("{SHOP}?where=amount%3C100"),
            cheap,
            reconnects,
        ),
        listen(
            "stream reconnecting",
            BILLING.to_owned(),
            |event| event.source() == BILLING,
            reconnects,
        ),
    ]
}

struct Listener {
    run: Arc<Run>,
    ledger: Arc<Ledger>,
    address: SocketAddr,
    /// The source and the query.
    target: String,
    bearer: String,
    cursor: i64,
}

impl Listener {
    /// Reads each stream for at most `stay`, and waits for `pause` before it opens the next.
    async fn listen(mut self, stay: Duration, pause: Duration) {
        loop {
            let Some(mut connection) = self.open().await else {
                sleep(RECONNECT_PAUSE).await;
                continue;
            };
            let _ = timeout(stay, self.read(&mut connection)).await;
            drop(connection);
            sleep(pause).await;
        }
    }

    async fn open(&self) -> Option<RawConnection> {
        let cursor = self.cursor.to_string();
        let headers = [("Authorization", &*self.bearer), ("Last-Event-ID", &cursor)];

        let mut connection = RawConnection::try_connect(self.address).await.ok()?;
        let path = format!("/subscribe/{}", self.target);
        let bytes = request("GET", &path, &headers, b"");
        connection.send(&bytes).await.ok()?;

        let head = connection.recv_head(SILENCE).await.ok()?;
        if !head.start_line.contains(" 200") {
            return None;
        }
        Some(connection)
    }

    /// Reads the stream until it ends or falls silent. Each chunk is one message or one comment.
    async fn read(&mut self, connection: &mut RawConnection) {
        while let Ok(Ok(chunk)) = timeout(SILENCE, connection.recv_chunk()).await {
            let text = String::from_utf8_lossy(&chunk);
            if text.trim_end() != ": keepalive" && self.record(&text).is_none() {
                let start: String = text.chars().take(200).collect();
                self.run.fail(format!(
                    "{}: after {}, got {start:?}",
                    self.ledger.name, self.cursor
                ));
            }
        }
    }

    /// Records a message. Returns `None` unless it is a notice or an event with its exact body.
    /// That includes comments, which report missed events.
    fn record(&mut self, message: &str) -> Option<()> {
        let (id, rest) = message.strip_prefix("id:")?.split_once("\nevent:")?;
        let (name, data) = rest.split_once("\ndata:")?;
        self.cursor = id.parse().ok()?;

        if name == "hooks.notice" {
            return Some(());
        }

        let data: Value = serde_json::from_str(data).ok()?;
        let event = SoakEvent::from_id(data["provider_id"].as_str()?)?;
        self.ledger.record(&self.run, event, self.cursor);

        let body = STANDARD.decode(data["body"].as_str()?).ok()?;
        if body == event.body() { Some(()) } else { None }
    }
}
