//! Reads the stream in the background, reconnects, and passes everything on in order.
//!
//! While `forward` retries an event, the reader reads ahead, up to a limit. This keeps the
//! connection alive, and it keeps a later reconnect from skipping the waiting events as stale.

use super::Message;
use super::connection::{Connected, StreamConnection, StreamItem};
use crate::client::StoredEvents;
use crate::client::subscribe::MIN_GAP;
use crate::client::{Endpoint, range_query};
use crate::error::{Exit, ExitExt as _};
use anyhow::Result;
use hooks_filter::{Decision, Filter};
use hooks_push_api::settings::StartPosition;
use hooks_subscribe_api::{Comment, ListQuery, MissedEvents};
use rand::RngExt as _;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// How many bytes of messages to read ahead.
const MAX_READ_AHEAD_BYTES: usize = 32 << 20;
/// How many messages and comments to read ahead.
const MAX_READ_AHEAD_ITEMS: usize = 4096;

/// What to read, and how.
#[derive(Debug, Clone)]
pub struct ReaderOptions {
    pub endpoint: Endpoint,
    pub source: String,
    /// The events to read. `None` selects all.
    pub filter: Option<Filter>,
    pub catch_up: CatchUp,
    /// The origin of the target's URL, for a forwarder that reports its results.
    pub forward_target: Option<String>,
}

/// How a reader gets the events that were stored while it wasn't connected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CatchUp {
    /// From the stream's initial backfill, which skips stale events.
    Backfill,
    /// From the list, whatever their age. Those that are stored while the reader connects still
    /// come from the backfill.
    ListThenBackfill,
    /// From the backfill, and whatever that skips from the list, which is much slower. It doesn't
    /// work with a filter, under which most holes in the sequences are no skipped events.
    FilledBackfill,
    /// Only from the list, so that no event is ever skipped as stale.
    List,
}

/// An item on its way from the reader to the queue's owner.
#[derive(Debug)]
struct QueueEntry {
    item: StreamItem,
    /// A message's share of [`MAX_READ_AHEAD_BYTES`], released when it leaves the queue.
    _capacity: OwnedSemaphorePermit,
}

/// Whether a reader is started for a new queue, or replaces the queue's previous reader.
#[derive(PartialEq)]
enum Launch {
    First,
    Restart,
}

/// The items that the background reader has received.
#[derive(Debug)]
pub struct StreamQueue {
    options: ReaderOptions,
    /// Replayed events that were still waiting at the last [`Self::restart`].
    replays: VecDeque<StreamItem>,
    items: mpsc::Receiver<QueueEntry>,
    task: tokio::task::JoinHandle<()>,
}

impl StreamQueue {
    /// Starts to read in the background.
    pub fn start(options: ReaderOptions, start: StartPosition) -> Self {
        let (items, task) = spawn(options.clone(), start, Launch::First);
        Self {
            options,
            replays: VecDeque::new(),
            items,
            task,
        }
    }

    /// The next item, or `None` after [`StreamItem::Stopped`].
    pub async fn next(&mut self) -> Option<StreamItem> {
        match self.replays.pop_front() {
            Some(replay) => Some(replay),
            None => Some(self.items.recv().await?.item),
        }
    }

    /// Reconnects and reads everything after `cursor` again. Waiting replays are kept, because the
    /// server sends them only once.
    pub fn restart(&mut self, cursor: i64) {
        self.task.abort();

        while let Ok(QueueEntry { item, .. }) = self.items.try_recv() {
            if matches!(&item, StreamItem::Message(message) if !message.moves_cursor) {
                self.replays.push_back(item);
            }
        }

        (self.items, self.task) = spawn(
            self.options.clone(),
            StartPosition::After(cursor),
            Launch::Restart,
        );
    }

    /// The number of waiting items.
    pub fn waiting(&self) -> usize {
        self.items.len()
    }
}

impl Drop for StreamQueue {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn spawn(
    options: ReaderOptions,
    position: StartPosition,
    launch: Launch,
) -> (mpsc::Receiver<QueueEntry>, tokio::task::JoinHandle<()>) {
    let (sender, items) = mpsc::channel(MAX_READ_AHEAD_ITEMS);
    let capacity = Arc::new(Semaphore::new(MAX_READ_AHEAD_BYTES));
    let reader = StreamReader {
        server_filter: options.filter.as_ref().and_then(Filter::or_unreadable),
        options,
        position,
        has_connected: launch == Launch::Restart,
        is_lost: false,
        sender,
        capacity,
    };

    let task = tokio::spawn(async move {
        // `None` means that the queue was dropped, so there is nobody to report to.
        let _ = reader.run().await;
    });
    (items, task)
}

/// The background task. Its methods return `None` once the queue was dropped.
struct StreamReader {
    options: ReaderOptions,
    /// What the server applies. It lets unreadable events through, because the stream wouldn't name
    /// them. None if there is no filter, or one that is too large for that.
    server_filter: Option<Filter>,
    position: StartPosition,
    has_connected: bool,
    /// Whether the connection is lost, and the loss has already been reported.
    is_lost: bool,
    sender: mpsc::Sender<QueueEntry>,
    /// One permit for each byte that may still be read ahead.
    capacity: Arc<Semaphore>,
}

impl StreamReader {
    async fn run(mut self) -> Option<()> {
        loop {
            let reason = match self.connect().await {
                Ok((connection, connected)) => self.follow(connection, connected).await?,
                Err(error) if self.is_final(&error) => {
                    return self.enqueue(StreamItem::Stopped(error)).await;
                }
                Err(error) => format!("{error:#}"),
            };

            if !self.is_lost {
                self.is_lost = true;
                self.enqueue(StreamItem::Lost(reason)).await?;
            }
            tokio::time::sleep(reconnect_delay()).await;
        }
    }

    /// Opens the stream, and finds out how far the reader is behind.
    async fn connect(&mut self) -> Result<(StreamConnection, Connected)> {
        let ReaderOptions {
            endpoint,
            source,
            catch_up,
            forward_target,
            ..
        } = self.options.clone();
        let filter = self.server_filter.clone();
        let filter = filter.as_ref();

        let (connection, newest) = if catch_up == CatchUp::List {
            StreamConnection::open_live(&endpoint, &source, filter).await?
        } else {
            let newest = endpoint.newest(&source).await?;
            let mut since = self.fix_cursor(newest);
            if catch_up == CatchUp::ListThenBackfill {
                since = since.max(newest);
            }

            let target = forward_target.as_deref();
            let opening = StreamConnection::open(&endpoint, &source, since, filter, target);
            (opening.await?, newest)
        };

        let connected = Connected {
            cursor: self.fix_cursor(newest),
            newest,
            is_reconnect: self.is_lost && self.has_connected,
            wanted_reports: connection.wanted_reports,
        };
        Ok((connection, connected))
    }

    /// Returns the position as a number. `latest` becomes `newest` for good, so that no event is
    /// missed between two connections.
    fn fix_cursor(&mut self, newest: i64) -> i64 {
        let cursor = match self.position {
            StartPosition::After(sequence) => sequence,
            StartPosition::Latest => newest,
        };
        self.position = StartPosition::After(cursor);
        cursor
    }

    /// Passes everything on until the connection ends. Returns the reason for its end.
    async fn follow(
        &mut self,
        mut connection: StreamConnection,
        connected: Connected,
    ) -> Option<String> {
        self.has_connected = true;
        self.is_lost = false;
        self.enqueue(StreamItem::Connected(connected)).await?;

        let Connected { cursor, newest, .. } = connected;
        let catch_up = self.options.catch_up;
        if matches!(catch_up, CatchUp::ListThenBackfill | CatchUp::List)
            && let Err(error) = self.fetch(cursor, newest).await?
        {
            return Some(format!("{error:#}"));
        }

        // A live stream doesn't know the cursor, so the server can't notice that it is ahead.
        if catch_up == CatchUp::List && cursor > newest {
            self.enqueue(StreamItem::Comment(Comment::AheadOfLog))
                .await?;
        }

        loop {
            let item = match connection.next().await {
                Ok(StreamItem::Message(message))
                    if message.moves_cursor && message.sequence <= cursor =>
                {
                    continue;
                }
                Ok(item) => item,
                Err(end) => return Some(end.to_string()),
            };

            if catch_up == CatchUp::FilledBackfill
                && let StartPosition::After(position) = self.position
                && let Some(passed) = passed_before(&item)
                && let Err(error) = self.fetch(position, passed).await?
            {
                return Some(format!("{error:#}"));
            }

            match item {
                StreamItem::Message(message) => {
                    if let Err(error) = self.enqueue_if_selected(message).await? {
                        return Some(format!("{error:#}"));
                    }
                }
                item => self.enqueue(item).await?,
            }
        }
    }

    /// Passes on a message if the filter matches it, or else what the filter makes of it.
    async fn enqueue_if_selected(&mut self, message: Box<Message>) -> Option<Result<()>> {
        let (sequence, moves_cursor) = (message.sequence, message.moves_cursor);
        let item = match self.decide(&message).await {
            Ok(Decision::Match) => StreamItem::Message(message),
            Ok(Decision::Unreadable(reason)) => StreamItem::Unjudged {
                sequence,
                moves_cursor,
                reason,
            },
            Ok(Decision::Excluded) if moves_cursor => StreamItem::Filtered { last: sequence },
            Ok(Decision::Excluded) => return Some(Ok(())),
            // The body doesn't match its hash, which another connection wouldn't change.
            Err(error) if error.is_exit(Exit::Failure) => StreamItem::Unreadable {
                sequence: moves_cursor.then_some(sequence),
                reason: error.to_string(),
            },
            Err(error) => return Some(Err(error)),
        };
        self.enqueue(item).await.map(Ok)
    }

    /// Decides what [`Self::server_filter`] has left open.
    async fn decide(&self, message: &Message) -> Result<Decision> {
        let options = &self.options;
        let Some(filter) =
            (options.filter.as_ref()).filter(|it| Some(*it) != self.server_filter.as_ref())
        else {
            return Ok(Decision::Match);
        };

        let document = match options.endpoint.body(message).await {
            Ok(body) => message.document(body),
            // The event was erased or has expired, which whoever needs the body will report.
            Err(error) if error.is_exit(Exit::NotFound) => return Ok(Decision::Match),
            Err(error) => return Err(error),
        };
        // The server's decision stands, because it may have seen other credentials.
        if self.server_filter.is_some() && document.has_body() {
            return Ok(Decision::Match);
        }
        Ok(filter.decide(&document))
    }

    /// Passes on the stored events after `cursor`, up to `newest`, whatever their age.
    async fn fetch(&mut self, cursor: i64, newest: i64) -> Option<Result<()>> {
        if newest <= cursor {
            return Some(Ok(()));
        }

        let ReaderOptions {
            endpoint,
            source,
            filter,
            ..
        } = self.options.clone();
        if let Err(error) = self.report_expired(cursor, newest).await? {
            return Some(Err(error));
        }

        let query = ListQuery {
            filter: self.server_filter.as_ref().map(Filter::to_string),
            ..range_query(&(cursor + 1..=newest))
        };
        let mut events = StoredEvents::new(&endpoint, &source, &query);
        // Retention keeps the events that a subscription needs, so more may be missing after those.
        let sees_holes = cursor > 0 && filter.is_none();
        let mut previous: Option<i64> = None;
        while let Some(event) = events.next().await.transpose() {
            let mut message = match event {
                Ok(message) => message,
                Err(error) => return Some(Err(error)),
            };

            if sees_holes
                && let Some(previous) = previous
                && message.sequence > previous + 1
                && let Err(error) = self.report_expired(previous, newest).await?
            {
                return Some(Err(error));
            }
            previous = Some(message.sequence);

            message.moves_cursor = true;
            if let Err(error) = self.enqueue_if_selected(Box::new(message)).await? {
                return Some(Err(error));
            }
        }

        if filter.is_some() {
            self.enqueue(StreamItem::Filtered { last: newest }).await?;
        }
        Some(Ok(()))
    }

    /// Passes on which events directly after `cursor` retention has deleted, if any.
    async fn report_expired(&mut self, cursor: i64, newest: i64) -> Option<Result<()>> {
        let ReaderOptions {
            endpoint, source, ..
        } = &self.options;
        // A backfill reports them itself.
        if self.options.catch_up == CatchUp::FilledBackfill {
            return Some(Ok(()));
        }

        match find_expired(endpoint, source, cursor, newest).await {
            Ok(Some(missed)) => {
                let comment = StreamItem::Comment(Comment::Expired(missed));
                self.enqueue(comment).await.map(Ok)
            }
            Ok(None) => Some(Ok(())),
            Err(error) => Some(Err(error)),
        }
    }

    /// Advances the position past an item, and queues it. Waits while the queue is full.
    async fn enqueue(&mut self, item: StreamItem) -> Option<()> {
        match &item {
            StreamItem::Message(message) if message.moves_cursor => self.move_to(message.sequence),
            StreamItem::Unreadable {
                sequence: Some(sequence),
                ..
            } => self.move_to(*sequence),
            StreamItem::Filtered { last }
            | StreamItem::Unjudged {
                sequence: last,
                moves_cursor: true,
                ..
            } => self.move_to(*last),
            StreamItem::Comment(Comment::Skipped(missed) | Comment::Expired(missed)) => {
                self.move_to(missed.last);
            }
            StreamItem::Comment(Comment::Keepalive) => return Some(()),
            _ => {}
        }

        let bytes = match &item {
            StreamItem::Message(message) => message.raw.len().clamp(1, MAX_READ_AHEAD_BYTES / 2),
            _ => 0,
        };
        let capacity = self.capacity.clone().acquire_many_owned(bytes as u32);
        let entry = QueueEntry {
            item,
            _capacity: capacity.await.ok()?,
        };
        self.sender.send(entry).await.ok()
    }

    /// Advances the position. It never moves back: the server may report skipped events after newer
    /// messages.
    fn move_to(&mut self, sequence: i64) {
        self.position = match self.position {
            StartPosition::After(cursor) => StartPosition::After(cursor.max(sequence)),
            StartPosition::Latest => StartPosition::After(sequence),
        };
    }

    /// True if a retry cannot help: a bad token, the wrong kind of token, an unknown source, or a
    /// bad cursor. Any other unexpected response is final only before the first connection, when it
    /// suggests a wrong address. Later, it may just be the sign-in page of a hotel's Wi-Fi.
    fn is_final(&self, error: &anyhow::Error) -> bool {
        let is_rejected = error.is_exit(Exit::Rejected)
            || error.is_exit(Exit::NotFound)
            || error.is_exit(Exit::Usage);
        is_rejected || (error.is_exit(Exit::Failure) && !self.has_connected)
    }
}

/// The last sequence that the server may have skipped before it sent this item.
fn passed_before(item: &StreamItem) -> Option<i64> {
    match item {
        StreamItem::Message(message) if message.moves_cursor => Some(message.sequence - 1),
        StreamItem::Unreadable { sequence, .. } => Some((*sequence)? - 1),
        StreamItem::Comment(Comment::Expired(missed)) => Some(missed.first - 1),
        StreamItem::Comment(Comment::Skipped(missed)) => Some(missed.last),
        _ => None,
    }
}

/// Finds the events directly after `cursor` that retention has deleted.
///
/// The server does not report them on a stream that starts at the newest event.
async fn find_expired(
    endpoint: &Endpoint,
    source: &str,
    cursor: i64,
    newest: i64,
) -> Result<Option<MissedEvents>> {
    let first = cursor + 1;
    let first_stored = match endpoint
        .stored_range(source, &(first..=newest), None)
        .await?
    {
        Some(range) => *range.start(),
        None => newest + 1,
    };
    let has_gap = cursor > 0 && first_stored > first;
    if !has_gap {
        return Ok(None);
    }

    // Lists also leave out erased events. Retention deletes the oldest events first, so if the
    // first missing event is erased rather than deleted, none of the later ones has expired.
    if endpoint.is_erased(source, first).await? {
        return Ok(None);
    }

    // A failover or a restore skips numbers. Retention would have deleted the cursor's event too.
    if first_stored - first >= MIN_GAP {
        let at_cursor = range_query(&(cursor..=cursor));
        if endpoint.first(source, at_cursor).await?.is_some() {
            return Ok(None);
        }
    }

    let last = first_stored - 1;
    Ok(Some(MissedEvents {
        count: last.abs_diff(cursor),
        first,
        last,
    }))
}

/// Returns a random delay of 0.5 to 2.5 seconds, so that clients do not all reconnect at once.
pub fn reconnect_delay() -> Duration {
    Duration::from_millis(rand::rng().random_range(500..2500))
}
