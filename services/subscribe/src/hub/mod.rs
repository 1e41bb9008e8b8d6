//! The hub connects the listeners of this process to the database. It has a [`Feed`] for each
//! source, and runs the tasks that watch for new events, replays and erasures.
//!
//! These tasks use two connections: one for LISTEN, and a [`PinnedConnection`] for reading. So the
//! load on the database does not depend on the number of listeners, unless they fall behind.

mod connection;
mod erasures;
mod feed;
mod fill;
mod filters;
mod heads;
mod memory;
mod prepared;
mod reader;
mod replays;
mod ring;

pub use feed::{Feed, NumberedReplay};
pub use filters::{FilterSet, SharedFilter};
pub use memory::{MessageMemory, ReservedPage};
pub use prepared::{PreparedEvent, PreparedPage};
pub use reader::PageRequest;
pub use ring::Lookup;

use crate::document::document;
use crate::metrics::SubscribeMetrics;
use crate::rules::RulesBySource;
use crate::store::{self, Database, SourceHead, Token};
use connection::PinnedConnection;
use erasures::ErasureCheck;
use heads::HeadWatcher;
use hooks_core::sources::LiveSources;
use hooks_core::timing::day::Day;
use hooks_net::backoff::Backoff;
use hooks_postgres::{DatabaseTarget, ListenState, StoreError, listen};
use hooks_server::body_memory;
use hooks_server::quota::Quota;
use hooks_telemetry::gauge::GaugeGuard;
use hooks_telemetry::tasks::{EssentialTasks, restarting};
use parking_lot::{Mutex, RwLock};
use replays::ReplayWatcher;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, OnceCell, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use uuid::Uuid;

/// How long a request waits until the managed sources are first loaded. It would wait as long for a
/// database connection.
const LOAD_WAIT: Duration = Duration::from_secs(3);
/// The memory for the pages of listeners that are behind. Even the share that a single client may
/// take is enough for the default number of `backfill_reads`.
const PAGE_MEMORY_BYTES: usize = 64 << 20;
/// The memory for the HTTP server's copies of large messages from a feed. The share that a single
/// client may take holds 24 messages of the largest size.
const MESSAGE_MEMORY_BYTES: usize = 32 << 20;

#[derive(Debug, Clone)]
pub struct HubSettings {
    pub ring_bytes: u64,
    pub ring_idle: Duration,
    pub backfill_reads: usize,
    pub target: DatabaseTarget,
    /// The database for LISTEN. None if the service only polls.
    pub listen_target: Option<DatabaseTarget>,
}

/// The feeds of all sources, and the connections that fill them.
#[derive(Debug)]
pub struct Hub {
    feeds: RwLock<HashMap<String, Arc<Feed>>>,
    live_sources: LiveSources,
    /// The rules of each source. Locked during an update, so that an older snapshot never replaces
    /// a newer one.
    rules: Mutex<RulesBySource>,
    /// Whether `feeds` includes the managed sources.
    is_loaded: watch::Sender<bool>,
    settings: HubSettings,
    database: Database,
    pinned: PinnedConnection,
    /// Limits the concurrent reads for listeners that are behind.
    backfill_permits: Arc<Semaphore>,
    /// Limits the memory for the pages of listeners that are behind.
    pub page_memory: Quota,
    /// Limits the memory for the HTTP server's copies of large messages. It is separate, so that
    /// backfill delays no new event.
    pub message_memory: Quota,
    metrics: SubscribeMetrics,
    shutdown: CancellationToken,
    /// Notified when there may be new replay requests.
    replay_hint: Notify,
    replay_start: OnceCell<i64>,
    erasure_check: RwLock<Option<ErasureCheck>>,
    /// Notified when tokens may have been revoked.
    pub token_hint: Notify,
}

impl Hub {
    /// Starts the tasks of the hub on the current runtime. They end at shutdown.
    pub fn start(
        settings: HubSettings,
        live_sources: LiveSources,
        database: Database,
        metrics: SubscribeMetrics,
        essential: &EssentialTasks,
        shutdown: CancellationToken,
    ) -> Arc<Self> {
        let hub = Arc::new(Self {
            feeds: RwLock::default(),
            live_sources,
            rules: Mutex::default(),
            is_loaded: watch::Sender::new(false),
            pinned: PinnedConnection::new(settings.target.clone()),
            backfill_permits: Arc::new(Semaphore::new(settings.backfill_reads)),
            page_memory: Quota::of_memory("memory for streams that catch up", PAGE_MEMORY_BYTES),
            message_memory: Quota::of_memory("memory for streams", MESSAGE_MEMORY_BYTES),
            database,
            metrics,
            shutdown,
            replay_hint: Notify::new(),
            replay_start: OnceCell::new(),
            erasure_check: RwLock::default(),
            token_hint: Notify::new(),
            settings,
        });

        hub.update_sources();
        hub.spawn_watchers(essential);
        hub
    }

    /// Starts the tasks that watch heads, replay requests and erasures.
    fn spawn_watchers(self: &Arc<Self>, essential: &EssentialTasks) {
        let mut heads = HeadWatcher {
            hub: Arc::clone(self),
            hints: None,
            listen: ListenState::default(),
            last_heads: HashMap::new(),
            unconfirmed: HashMap::new(),
        };
        if let Some(target) = self.settings.listen_target.clone() {
            let (hints, state) = listen(target, "hooks-subscribe-listen");
            heads.hints = Some(hints);
            heads.listen = state;
        }

        let replays = ReplayWatcher {
            hub: Arc::clone(self),
            listen: heads.listen.clone(),
            last_number: None,
        };
        let erasures = Arc::clone(self).watch_erasures();

        essential.spawn_until("heads", &self.shutdown, heads.run());
        essential.spawn_until("replays", &self.shutdown, replays.run());
        essential.spawn_until("erasures", &self.shutdown, erasures);
    }

    /// Switches to the newest snapshot of the sources, and returns the feeds of removed sources.
    pub fn update_sources(&self) -> Vec<Arc<Feed>> {
        let mut all_rules = self.rules.lock();
        let snapshot = self.live_sources.current();
        all_rules.update(&snapshot);

        let mut feeds = self.feeds.write();
        for (source, rules) in all_rules.iter() {
            match feeds.get(source) {
                Some(feed) if feed.rules() == rules => {}
                Some(feed) => feed.set_rules(rules),
                None => {
                    let limit = usize::try_from(self.settings.ring_bytes).unwrap_or(usize::MAX);
                    let feed = Feed::new(source, rules, limit, self.metrics.for_source(source));
                    feeds.insert(source.to_owned(), Arc::new(feed));
                }
            }
        }

        self.is_loaded.send_replace(snapshot.is_loaded());
        feeds
            .extract_if(|source, _| !all_rules.contains(source))
            .map(|(_, feed)| feed)
            .collect()
    }

    /// Waits briefly until the managed sources are known.
    ///
    /// # Errors
    /// If they have not been loaded yet. A source without a feed may then still exist.
    pub async fn wait_for_sources(&self) -> Result<(), StoreError> {
        let mut is_loaded = self.is_loaded.subscribe();
        let loading = is_loaded.wait_for(|is_loaded| *is_loaded);

        if tokio::time::timeout(LOAD_WAIT, loading).await.is_err() {
            let message = "the managed sources are not loaded yet";
            return Err(StoreError::Unusable(message.to_owned()));
        }
        Ok(())
    }

    /// The feed that a request names, or `None` if there is no such source.
    ///
    /// # Errors
    /// As [`Self::wait_for_sources`].
    pub async fn find(&self, source: &str) -> Result<Option<Arc<Feed>>, StoreError> {
        if let Some(feed) = self.feed(source) {
            return Ok(Some(feed));
        }

        self.wait_for_sources().await?;
        Ok(self.feed(source))
    }

    /// The feed of a source. It exists as soon as the source is configured, with or without events.
    pub fn feed(&self, source: &str) -> Option<Arc<Feed>> {
        self.feeds.read().get(source).cloned()
    }

    /// The names of all sources, sorted.
    pub fn sources(&self) -> Vec<String> {
        let mut names: Vec<String> = self.feeds.read().keys().cloned().collect();
        names.sort_unstable();
        names
    }

    fn active_sources(&self) -> Vec<String> {
        let feeds = self.feeds.read();
        feeds
            .values()
            .filter(|feed| feed.is_active())
            .map(|feed| feed.source.to_string())
            .collect()
    }

    fn active_among(&self, names: &[String]) -> Vec<String> {
        let is_active = |name: &&String| self.feed(name).is_some_and(|feed| feed.is_active());
        names.iter().filter(is_active).cloned().collect()
    }

    /// Reads the newest sequence of a source from the database.
    pub async fn read_head(&self, source: &str) -> Result<SourceHead, StoreError> {
        let names = vec![source.to_owned()];
        let rows = self
            .database
            .run(async move |connection| store::heads(&connection, &names).await)
            .await?;

        Ok(rows.first().map_or(SourceHead::NONE, |row| row.head))
    }

    /// Returns the number that the newest replay request had at the first call.
    ///
    /// Only later requests are sent, so this must be called before any listener connects.
    pub async fn replay_start(&self) -> Result<i64, StoreError> {
        let number = self.replay_start.get_or_try_init(|| {
            self.database
                .run(async move |connection| store::replay_head(&connection).await)
        });
        number.await.copied()
    }

    /// Waits until the database is reachable.
    pub async fn wait_until_reachable(&self) {
        self.pinned.connection().await;
    }

    /// Counts a new listener of `feed`, which must later call [`Feed::remove_listener`]. The first
    /// listener starts the task that fills the feed.
    pub fn add_listener(&self, feed: &Arc<Feed>) {
        let is_first = feed.add_listener();
        if is_first {
            self.start_filling(Arc::clone(feed));
        }
    }

    fn start_filling(&self, feed: Arc<Feed>) {
        let pinned = self.pinned.clone();
        let initial_bytes = i64::try_from(self.settings.ring_bytes / 2).unwrap_or(i64::MAX);
        let ring_idle = self.settings.ring_idle;
        let shutdown = self.shutdown.clone();

        // The task is not essential, so that one source's events cannot end the streams of others.
        let task = restarting("feed", async move || {
            let filling = fill::fill(&feed, &pinned, initial_bytes, ring_idle);
            shutdown.run_until_cancelled(filling).await;
        });
        self.database.spawn(task).detach();
    }

    /// Returns the valid tokens among `ids`, or `None` if the statement fails.
    ///
    /// This uses the pinned connection, because any client can keep the pool busy, and a revoked
    /// token would then go on getting events.
    pub async fn valid_tokens(&self, ids: &[Uuid]) -> Option<Vec<Token>> {
        let connection = self.pinned.connection().await;
        let reading = store::valid_tokens(&connection, ids);
        self.pinned.run(&connection, reading).await
    }

    /// Checks a large event against filters, with its body from the database. Retries until that
    /// succeeds.
    pub fn check_large(
        &self,
        feed: Arc<Feed>,
        event: Arc<PreparedEvent>,
        shared_filter: Arc<SharedFilter>,
        filter_set: FilterSet,
    ) -> AbortOnDropHandle<()> {
        let checking = load_and_check(
            self.database.clone(),
            feed,
            event,
            shared_filter,
            filter_set,
        );
        self.database.spawn(checking)
    }

    /// Reads the next page for a listener whose cursor is older than the feed's events. Waits for
    /// memory and a backfill permit, and retries until it succeeds.
    pub fn read_page(&self, client: Uuid, request: PageRequest) -> AbortOnDropHandle<ReservedPage> {
        let reading = read_page_with_retries(
            self.database.clone(),
            Arc::clone(&self.backfill_permits),
            self.metrics.clone(),
            request,
        );

        let quota = self.page_memory.clone();
        let gauge = self.metrics.backfill_waiting.clone();
        self.database.spawn(async move {
            let waiting = GaugeGuard::in_gauge(&gauge);
            let memory = quota.take(client, memory::PAGE_ESTIMATE_BYTES).await;
            drop(waiting);

            ReservedPage::new(reading.await, memory)
        })
    }
}

/// Loads the body of a large event, and runs the filters on a blocking thread.
async fn load_and_check(
    database: Database,
    feed: Arc<Feed>,
    event: Arc<PreparedEvent>,
    shared_filter: Arc<SharedFilter>,
    filter_set: FilterSet,
) {
    let sequence = event.sequence;
    let day = Day::containing(event.received_at);
    let mut pause = Backoff::default();

    let (body, permit) = loop {
        let permit = body_memory::large_body_permit().await;

        // Another listener may have checked the event while this one waited for the permit.
        if event.filter_matches.get(&shared_filter).is_some() {
            return;
        }

        let source = Arc::clone(&feed.source);
        let reading = database
            .read(async move |connection| store::body(&connection, &source, sequence, day).await);
        match reading.await {
            // An event that was erased or deleted meanwhile is checked with an empty body.
            Ok(body) => break (body.unwrap_or_default(), permit),
            Err(error) => {
                log::debug!(source:% = feed.source; "reading a body failed, retrying: {error}");
            }
        }

        // A body that cannot be read must not delay other sources.
        drop(permit);
        pause.wait().await;
    };

    let checking = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        let build_document = || document(&event.message, Some(body));
        event
            .filter_matches
            .check(&shared_filter, &filter_set, build_document, &feed.metrics);
    });
    let _ = checking.await;
}

async fn read_page_with_retries(
    database: Database,
    permits: Arc<Semaphore>,
    metrics: SubscribeMetrics,
    request: PageRequest,
) -> PreparedPage {
    let mut pause = Backoff::default();
    loop {
        let result = {
            let waiting = GaugeGuard::in_gauge(&metrics.backfill_waiting);
            // The semaphore is never closed.
            let _permit = permits.acquire().await;
            drop(waiting);

            let request = request.clone();
            database
                .read(async move |connection| reader::page(&connection, &request).await)
                .await
        };

        match result {
            Ok(page) => {
                metrics.backfill_reads.inc();
                return page;
            }
            Err(error) => {
                metrics.backfill_failures.inc();
                log::debug!(source:% = request.source; "reading the log failed, retrying: {error}");
            }
        }

        pause.wait().await;
    }
}
