//! The filter task, which applies the filters of subscriptions to new events. It creates a delivery
//! for each matching event, which the claiming loop then claims, and moves the cursor past all
//! other events. It also serves subscriptions with an ordering key, because the key is read from
//! the event. Subscriptions with neither a filter nor a key get their deliveries from
//! `fan_out.sql`.
//!
//! The task works in *rounds*. Each round finds the subscriptions with new events, reads those
//! events in *pages*, and writes the result. A subscription is *full*, and is skipped, while too
//! many of its deliveries wait for their first attempt.
//!
//! Every worker runs this task for all subscriptions, and applies the filters outside of any
//! transaction. That is safe because `store_matches.sql` accepts a result only if the cursor and the
//! filter are still the same.
//!
//! # Invariant: each event is filtered once
//!
//! The transaction that moves the cursor of a subscription with a filter also creates the
//! deliveries of the matching events, and records the *unreadable* ones, for which the filter needs
//! a body that is broken. It changes nothing if the cursor, filter or state changed after the worker
//! read them.

mod pages;
mod progress;

use crate::attempt::config::LiveConfig;
use crate::claim::isolation::{IsolatedBatch, Isolation, can_isolate, group_by_position};
use crate::metrics::Metrics;
use crate::store::{self, EventPage, FilteredSubscription, MovedCursor, PageLimit};
use crate::work::list::WorkList;
use hooks_core::event::delivery::SubscriptionId;
use hooks_filter::Filter;
use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, ListenState, Pool, StoreError};
use hooks_push_api::{KeyRule, OrderingKey};
use hooks_telemetry::tasks::EssentialTasks;
use pages::PageCache;
use progress::{FilterProgress, FilterRules};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

type Error = tokio_postgres::Error;

/// How much of a source to read at once.
const PAGE: PageLimit = PageLimit {
    events: 200,
    bytes: 4 << 20,
};
/// The maximum number of deliveries and unreadable events that one statement stores. Those of a
/// single subscription are never split, so they may exceed this.
const MAX_CREATED: usize = 2_000;
/// How many matches a subscription with a backlog collects before they are written. Few large
/// writes are better, because each competes with claims for the cursor row. But it must stay below
/// 500, because a subscription that was full may have no more room than that (`filtered.sql`).
const MAX_MATCHES_BEFORE_WRITE: usize = 400;
/// How often to write cursors if no event matches.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// When to look again at subscriptions that were full, or whose cursor was locked.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How long a round may read the newest events of a source before it writes its progress. Only
/// large events take this long.
const NEWEST_EVENTS_TIME: Duration = Duration::from_millis(250);
/// How long a round works on backlogs. It does several pages if it can, because starting a round
/// reads all cursors, which costs more than a page.
const BACKLOG_TIME: Duration = Duration::from_millis(50);

/// The maximum number of compiled filters in memory.
const MAX_FILTERS: usize = 10_000;

/// The subscriptions of one source that have new events.
#[derive(Default)]
struct SourceWork {
    /// The sequence of the source's newest event.
    newest: i64,
    subscriptions: Vec<FilterProgress>,
}

/// The state that the batches of one round share. A round has one batch for each source.
struct FilterRound {
    /// Whether to write cursors even if nothing has matched.
    is_write_due: bool,
    /// When to stop working on backlogs.
    backlog_deadline: Instant,
    /// Whether any subscription still has events left after this round.
    is_behind: bool,
}

/// Applies filters until shutdown.
#[derive(Debug)]
pub struct FilterTask {
    pool: Pool,
    config: LiveConfig,
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    protocol: i32,
    work_list: Arc<WorkList>,
    metrics: Metrics,
    backoff: Backoff,
    isolation: Isolation,
    /// Whether any subscription has a filter or an ordering key. If not, the task ignores
    /// notifications.
    any_filter_exists: bool,
    /// The compiled rules, by `filter_id`.
    filters: HashMap<Uuid, Arc<FilterRules>>,
    pages: PageCache,
    /// The version of the log from which `pages` and `unwritten` were read. The version changes
    /// whenever the log may have lost events, as after a failover.
    log_version: i64,
    /// The progress that has not been written yet, because nothing matched.
    unwritten: HashMap<SubscriptionId, FilterProgress>,
    written_at: Instant,
    /// Subscriptions that had no room for more deliveries.
    full: HashSet<SubscriptionId>,
    /// Whether this round failed to write a cursor, usually because it was locked or had moved.
    is_contended: bool,
    /// Counts the rounds, so that the subscriptions with a backlog take turns to catch up.
    round_number: usize,
}

impl FilterTask {
    pub fn new(
        pool: Pool,
        config: LiveConfig,
        protocol: i32,
        work_list: Arc<WorkList>,
        metrics: Metrics,
    ) -> Self {
        Self {
            pool,
            config,
            protocol,
            work_list,
            metrics,
            backoff: Backoff::default(),
            isolation: Isolation::default(),
            any_filter_exists: false,
            filters: HashMap::new(),
            pages: PageCache::default(),
            log_version: 0,
            unwritten: HashMap::new(),
            written_at: Instant::now() - WRITE_INTERVAL,
            full: HashSet::new(),
            is_contended: false,
            round_number: 0,
        }
    }

    /// Runs until shutdown. The task gets its own thread, because large bodies and many filters
    /// would otherwise delay the requests in flight.
    pub fn start(
        self,
        essential: EssentialTasks,
        new_events: Arc<Notify>,
        listen: ListenState,
        shutdown: CancellationToken,
    ) -> JoinHandle<()> {
        let runtime = Handle::current();
        tokio::task::spawn_blocking(move || {
            let filtering = self.run(&new_events, &listen, &shutdown);
            runtime.block_on(essential.run("filters", filtering));
        })
    }

    async fn run(
        mut self,
        new_events: &Notify,
        listen: &ListenState,
        shutdown: &CancellationToken,
    ) {
        while !shutdown.is_cancelled() {
            let started_at = Instant::now();
            match self.round().await {
                Ok(is_behind) => {
                    self.backoff.reset();
                    tokio::select! {
                        () = self.wait(new_events, listen, started_at.elapsed(), is_behind) => {}
                        () = shutdown.cancelled() => {}
                    }
                }
                Err(error) => {
                    log::warn!("applying filters failed, trying again: {error}");
                    self.isolation.readmit_all();
                    tokio::select! {
                        () = self.backoff.wait() => {}
                        () = shutdown.cancelled() => {}
                    }
                }
            }
        }
    }

    /// Waits until the next round should start. Even if new events arrive at once, it first pauses
    /// for as long as the last round took, up to [`RETRY_INTERVAL`], so that the next round serves
    /// more events together.
    async fn wait(
        &self,
        new_events: &Notify,
        listen: &ListenState,
        round_duration: Duration,
        is_behind: bool,
    ) {
        // With a backlog, the next round has enough events already, so it starts at once.
        if is_behind && !self.is_contended {
            return;
        }

        let must_retry = self.is_contended || !self.full.is_empty();
        let poll_interval = if must_retry {
            RETRY_INTERVAL
        } else {
            listen.poll_interval()
        };

        let more_work = async {
            tokio::time::sleep(round_duration.min(RETRY_INTERVAL)).await;
            if is_behind {
                return;
            }

            if self.any_filter_exists {
                new_events.notified().await;
            } else {
                // Ignore notifications. The poll below notices when the first filter is added.
                std::future::pending::<()>().await;
            }
        };

        tokio::select! {
            () = more_work => {}
            () = self.isolation.batch_due() => {}
            () = tokio::time::sleep(poll_interval) => {}
        }
    }

    /// Applies filters to the next events. Returns true if any subscription has events left.
    async fn round(&mut self) -> Result<bool, StoreError> {
        let connection = self.pool.get().await?;
        if !self.any_filter_exists {
            self.any_filter_exists = store::has_filters(&connection).await?;
        }
        if !self.any_filter_exists {
            self.isolation.readmit_all();
            return Ok(false);
        }

        let subscriptions = self.find_subscriptions(&connection).await?;
        self.is_contended = false;
        self.load_filters(&connection, &subscriptions).await?;

        let isolated = self.isolation.take_batch();
        let isolated_ids: HashSet<_> = isolated
            .iter()
            .flat_map(|isolated| &isolated.subscriptions)
            .collect();
        let (suspects, regular): (Vec<_>, Vec<_>) = subscriptions
            .into_iter()
            .partition(|subscription| isolated_ids.contains(&subscription.id));
        let regular = self.group_by_source(regular);
        // An isolated batch is split off from the batch of one source, so there is only one group.
        let suspects = self.group_by_source(suspects).pop_first();

        self.round_number += 1;
        let mut round = FilterRound {
            is_write_due: self.written_at.elapsed() >= WRITE_INTERVAL,
            backlog_deadline: Instant::now() + BACKLOG_TIME,
            is_behind: false,
        };
        for (source, work) in regular {
            self.run_batch(&connection, &source, work, &mut round, None)
                .await?;
            if round.is_write_due {
                self.written_at = Instant::now();
            }
        }

        if let Some((source, work)) = suspects {
            // Always write, because the write may be the step that failed before.
            round.is_write_due = true;
            self.run_batch(&connection, &source, work, &mut round, isolated)
                .await?;
        } else if let Some(isolated) = isolated {
            self.isolation.readmit(isolated);
        }

        self.isolation.report(&connection).await;
        Ok(round.is_behind)
    }

    /// Serves subscriptions of one source. If that fails, they are isolated, so this returns an
    /// error only during a database outage (invariant "subscriptions are isolated").
    async fn run_batch(
        &mut self,
        connection: &Connection,
        source: &str,
        work: SourceWork,
        round: &mut FilterRound,
        isolated: Option<IsolatedBatch>,
    ) -> Result<(), Error> {
        let started_at = Instant::now();
        let positions: Vec<_> = work
            .subscriptions
            .iter()
            .map(|progress| (progress.new_cursor, progress.id.clone()))
            .collect();

        if let Err(error) = self
            .advance_and_write(connection, source, work, round)
            .await
        {
            if !can_isolate(&error) {
                return Err(error);
            }
            let groups = group_by_position(positions.into_iter());
            self.isolation
                .note_failure(isolated.as_ref(), groups, &error, started_at.elapsed());
        } else if let Some(isolated) = isolated {
            self.isolation.readmit(isolated);
        }
        Ok(())
    }

    /// Applies filters to the next events of a source, and writes the progress that is due.
    async fn advance_and_write(
        &mut self,
        connection: &Connection,
        source: &str,
        mut work: SourceWork,
        round: &mut FilterRound,
    ) -> Result<(), Error> {
        self.advance_backlog(connection, source, &mut work, round.backlog_deadline)
            .await?;
        self.advance_newest(connection, source, &mut work).await?;
        round.is_behind |= work.positions().any(|position| position < work.newest);

        let mut to_write = Vec::new();
        for progress in work.subscriptions {
            if round.is_write_due || progress.new_rows() > 0 {
                to_write.push(progress);
            } else {
                self.unwritten.insert(progress.id.clone(), progress);
            }
        }

        self.write(connection, work.newest, &to_write).await
    }

    /// Lists the subscriptions that have new events, and notes which of them are still full.
    async fn find_subscriptions(
        &mut self,
        connection: &Connection,
    ) -> Result<Vec<FilteredSubscription>, Error> {
        let full_ids: Vec<&SubscriptionId> = self.full.iter().collect();
        let config = self.config.current();
        let subscriptions = store::list_filtered_subscriptions(
            connection,
            self.protocol,
            &config.paused_sources,
            &full_ids,
        )
        .await?;

        match subscriptions.first() {
            Some(subscription) => self.adopt_log_version(subscription.log_version),
            // The last filter may have been removed.
            None => self.any_filter_exists = store::has_filters(connection).await?,
        }

        self.full = subscriptions
            .iter()
            .filter(|subscription| subscription.is_full)
            .map(|subscription| subscription.id.clone())
            .collect();
        Ok(subscriptions)
    }

    /// Discards the cached pages and the unwritten progress if the version of the log has changed,
    /// because the events that they came from may be gone.
    fn adopt_log_version(&mut self, log_version: i64) {
        if log_version != self.log_version {
            self.log_version = log_version;
            self.pages = PageCache::default();
            self.unwritten.clear();
        }
    }

    /// Compiles the filters that are not in memory yet. Disables a subscription whose filter or
    /// ordering key is invalid.
    async fn load_filters(
        &mut self,
        connection: &Connection,
        subscriptions: &[FilteredSubscription],
    ) -> Result<(), Error> {
        if self.filters.len() > MAX_FILTERS {
            self.filters.clear();
        }

        let ids_to_load: Vec<&SubscriptionId> = subscriptions
            .iter()
            .filter(|subscription| !self.filters.contains_key(&subscription.filter_id))
            .map(|subscription| &subscription.id)
            .collect();
        if ids_to_load.is_empty() {
            return Ok(());
        }

        for stored in store::load_filters(connection, &ids_to_load).await? {
            let id = &stored.subscription_id;
            let filter = stored.filter.as_deref().and_then(compile_filter);
            let key = stored.ordering_key.map(OrderingKey::from);

            if stored.filter.is_some() && filter.is_none() {
                store::disable_unusable(connection, id, "where").await?;
            } else if key.as_ref().is_some_and(|key| key.check().is_err()) {
                store::disable_unusable(connection, id, "ordering_key").await?;
            } else {
                let key = KeyRule::new(key, stored.is_debounced);
                let rules = Arc::new(FilterRules { filter, key });
                self.filters.insert(stored.filter_id, rules);
            }
        }
        Ok(())
    }

    /// Groups subscriptions by source, and leaves out those that are full or isolated. Each
    /// subscription continues from its unwritten progress, if that is still valid.
    fn group_by_source(
        &mut self,
        subscriptions: Vec<FilteredSubscription>,
    ) -> BTreeMap<String, SourceWork> {
        let mut sources: BTreeMap<String, SourceWork> = BTreeMap::new();
        let mut unwritten = std::mem::take(&mut self.unwritten);
        let excluded: HashSet<&SubscriptionId> = self.isolation.excluded().collect();

        for subscription in subscriptions {
            if subscription.is_full || excluded.contains(&subscription.id) {
                continue;
            }
            let Some(rules) = self.filters.get(&subscription.filter_id) else {
                continue;
            };

            let work = sources.entry(subscription.source.clone()).or_default();
            work.newest = subscription.newest;

            let progress = match unwritten.remove(&subscription.id) {
                Some(progress) if progress.is_valid_for(&subscription) => progress,
                _ => FilterProgress::new(subscription, rules.clone()),
            };
            work.subscriptions.push(progress);
        }
        sources
    }

    /// Applies the filters of some subscriptions that are more than a page behind.
    ///
    /// Each round starts at the cursor of one of them, taking turns, and works from there only
    /// until `deadline`, so that a long backlog does not hold up other subscriptions.
    async fn advance_backlog(
        &mut self,
        connection: &Connection,
        source: &str,
        work: &mut SourceWork,
        deadline: Instant,
    ) -> Result<(), Error> {
        let positions = work.backlog_positions();
        if positions.is_empty() {
            return Ok(());
        }

        let mut position = positions[self.round_number % positions.len()];
        loop {
            position = self.apply_page(connection, source, position, work).await?;

            let has_caught_up = position >= work.start_of_newest_page();
            if has_caught_up || Instant::now() >= deadline || work.has_many_rows() {
                return Ok(());
            }
        }
    }

    /// Applies the filters of the subscriptions that are within a page of the newest event, until
    /// they have reached it.
    async fn advance_newest(
        &mut self,
        connection: &Connection,
        source: &str,
        work: &mut SourceWork,
    ) -> Result<(), Error> {
        let started_at = Instant::now();
        while started_at.elapsed() < NEWEST_EVENTS_TIME
            && let Some(position) = work.first_position_in_newest_page()
        {
            self.apply_page(connection, source, position, work).await?;
        }
        Ok(())
    }

    /// Applies filters to the page of events after a sequence. Returns where the page ends.
    async fn apply_page(
        &mut self,
        connection: &Connection,
        source: &str,
        after: i64,
        work: &mut SourceWork,
    ) -> Result<i64, Error> {
        let page = match self.pages.find_page_after(source, after) {
            Some(page) => page,
            None => {
                let read = store::next_events(connection, source, after, work.newest, PAGE);
                let page = if self.isolation.needs_short_lock_timeout() {
                    hooks_postgres::with_short_lock_timeout(connection, read).await?
                } else {
                    read.await?
                };
                let page = Arc::new(page);
                self.pages.add(source, page.clone());
                page
            }
        };

        // A body is parsed when a filter first needs it, and only then turns out to be broken.
        // Counting before and after therefore counts each broken body once.
        let broken_before = count_broken_bodies(&page);
        for progress in &mut work.subscriptions {
            if page.continues_from(progress.new_cursor) {
                progress.apply(&page);
            }
        }
        let newly_broken = count_broken_bodies(&page) - broken_before;
        self.metrics.broken_bodies.inc_by(newly_broken);

        Ok(page.last)
    }

    /// Creates the deliveries of matching events and moves cursors.
    async fn write(
        &mut self,
        connection: &Connection,
        newest: i64,
        subscriptions: &[FilterProgress],
    ) -> Result<(), Error> {
        let advanced: Vec<&FilterProgress> = subscriptions
            .iter()
            .filter(|progress| progress.new_cursor > progress.old_cursor)
            .collect();

        let mut remaining = advanced.as_slice();
        while !remaining.is_empty() {
            let (chunk, rest) = remaining.split_at(chunk_length(remaining));
            self.write_chunk(connection, newest, chunk).await?;
            remaining = rest;
        }
        Ok(())
    }

    /// Writes the progress of some subscriptions in one statement, and puts those with matches on
    /// the work list.
    async fn write_chunk(
        &mut self,
        connection: &Connection,
        newest: i64,
        chunk: &[&FilterProgress],
    ) -> Result<(), Error> {
        let moves: Vec<_> = chunk
            .iter()
            .map(|progress| progress.cursor_move(newest))
            .collect();
        let moved_cursors =
            store::store_matches(connection, self.protocol, self.log_version, &moves).await?;
        self.is_contended |= moved_cursors.len() < chunk.len();

        let by_id: HashMap<&SubscriptionId, &FilterProgress> = chunk
            .iter()
            .map(|progress| (&progress.id, *progress))
            .collect();
        for moved in moved_cursors {
            let Some(progress) = by_id.get(&moved.id) else {
                continue;
            };
            self.update_metrics(progress, &moved);
            if moved.is_full {
                self.full.insert(moved.id);
            }
        }

        for progress in chunk {
            if !progress.matching.is_empty() {
                self.work_list.add(&progress.id);
            }
        }
        Ok(())
    }

    /// Adds to the metrics of excluded events, events without an ordering key, and replaced
    /// deliveries. Counts only up to the new cursor, because later events will be filtered again.
    fn update_metrics(&self, progress: &FilterProgress, moved: &MovedCursor) {
        let name = &moved.name;

        self.metrics
            .filtered_out
            .add(name, progress.excluded_until(moved.cursor));
        if let Some(events) = progress.count_without_key_until(moved.cursor) {
            self.metrics.without_key.add(name, events);
        }
        if let Some(deliveries) = moved.replaced {
            self.metrics.replaced.add(name, deliveries as u64);
        }
    }
}

impl SourceWork {
    /// Returns the sequence below which a subscription has a backlog.
    fn start_of_newest_page(&self) -> i64 {
        self.newest - PAGE.events
    }

    /// Returns the sequence that each subscription has reached.
    fn positions(&self) -> impl Iterator<Item = i64> {
        self.subscriptions
            .iter()
            .map(|progress| progress.new_cursor)
    }

    /// Returns the different positions of the subscriptions with a backlog, in ascending order.
    fn backlog_positions(&self) -> Vec<i64> {
        let mut positions: Vec<i64> = self
            .positions()
            .filter(|position| *position < self.start_of_newest_page())
            .collect();
        positions.sort_unstable();
        positions.dedup();
        positions
    }

    fn first_position_in_newest_page(&self) -> Option<i64> {
        let newest_page = self.start_of_newest_page()..self.newest;
        self.positions()
            .filter(|position| newest_page.contains(position))
            .min()
    }

    /// Whether a subscription has collected so many rows that they should be written first.
    fn has_many_rows(&self) -> bool {
        self.subscriptions
            .iter()
            .any(|progress| progress.new_rows() >= MAX_MATCHES_BEFORE_WRITE)
    }
}

fn compile_filter(json: &str) -> Option<Filter> {
    let setting: serde_json::Value = serde_json::from_str(json).ok()?;
    Filter::try_from(&setting).ok()
}

fn count_broken_bodies(page: &EventPage) -> u64 {
    page.events
        .iter()
        .filter(|event| event.document.unreadable().is_some())
        .count() as u64
}

/// Returns how many subscriptions from the start of the list fit into one statement, but at least
/// one.
fn chunk_length(subscriptions: &[&FilterProgress]) -> usize {
    let mut rows = 0;
    for (index, progress) in subscriptions.iter().enumerate() {
        rows += progress.new_rows();
        if rows > MAX_CREATED {
            return index.max(1);
        }
    }
    subscriptions.len()
}
