//! Replays any number of events to subscriptions, one batch per request
//! (docs/design/delivery.md#bulk-replay). Each batch is a bulk action
//! (docs/design/delivery.md#bulk-actions), so a repeated request gets the same batch and queues
//! nothing twice.

use super::search::Search;
use super::selection::SCAN_TIME;
use super::{EventFilter, list};
use crate::event_log::store::events::{self, SearchHit};
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{Json, RequestContext, paging};
use crate::push::api::bulk::{deadline, stored_id};
use crate::push::rights::IGNORE_FILTER_NEEDS_ADMIN;
use hooks_core::api::Unjudged;
use hooks_core::event::decode_headers;
use hooks_core::timing::day::Day;
use hooks_core::timing::timestamp::check_period;
use hooks_filter::Document;
use hooks_inspector_api::bulk_replay::{
    BATCH_EVENTS, BatchResults, BulkReplay, BusySubscription, EventRange, ReplayBatch,
    ReplayedEvents, SubscriptionBatch,
};
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::push::batch_replay::{
    self, BatchSettings, RecipientEvents, backlogs, batch_results, classify_events,
    find_recipients, lagging_positions,
};
use hooks_inspector_domain::push::bulk_action::{self, ActionKey};
use hooks_inspector_domain::push::listener_replay::require_replayable;
use hooks_inspector_domain::push::recipients::{ExaminedEvent, Recipient};
use hooks_postgres::Connection;
use hooks_server::body_memory;
use hooks_subscribe_api::Order;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::time::Instant;
use uuid::Uuid;

/// The maximum number of deliveries in a batch, so that a replay to many subscriptions doesn't time
/// out.
const BATCH_DELIVERIES: usize = 10_000;
/// The next batch waits while a subscription has more untried deliveries than this.
const MAX_UNTRIED: i64 = 50;

/// The progress of a replay, which the client sends back with its next request. It needs no
/// signature, because a forged cursor can't select more than the request itself.
#[derive(Clone, Serialize, Deserialize)]
struct ReplayCursor {
    /// Identifies the replay.
    #[serde(default = "Uuid::new_v4")]
    action_id: Uuid,
    /// The last sequence that was handled.
    after: i64,
    /// The last sequence to replay.
    last: i64,
    /// The subscriptions must have reached this sequence before the next batch is queued.
    newest: i64,
    /// The cursors of the subscriptions that were behind when the replay began, by subscription id.
    reached: HashMap<String, i64>,
}

pub(crate) async fn api(
    context: RequestContext,
    Json(request): Json<BulkReplay>,
) -> Result<Json<ReplayBatch>, Error> {
    Ok(Json(next_batch(&context, &request).await?))
}

pub(crate) async fn results_api(
    context: RequestContext,
    Json(replayed): Json<ReplayedEvents>,
) -> Result<Json<BatchResults>, Error> {
    Ok(Json(results(&context, &replayed).await?))
}

/// Reads what has become of the events that a batch has queued for one subscription.
pub(crate) async fn results(
    context: &RequestContext,
    replayed: &ReplayedEvents,
) -> Result<BatchResults, Error> {
    check_source(context, &replayed.source)?;
    // PostgreSQL rejects text with NUL.
    if replayed.subscription.contains('\0') {
        return Err(Error::NotFound("subscription"));
    }
    if replayed.events.len() > BATCH_EVENTS {
        let message = format!("must have at most {BATCH_EVENTS} numbers");
        return Err(Error::invalid_field("events", message));
    }

    let db = context.connection().await?;
    let results = batch_results(&db, &context.actor(), replayed).await?;
    results.ok_or(Error::NotFound("subscription"))
}

/// Queues the next batch, unless a subscription is still busy with the previous one.
pub(crate) async fn next_batch(
    context: &RequestContext,
    request: &BulkReplay,
) -> Result<ReplayBatch, Error> {
    // A client without an `action_id` may not expect that a batch takes several requests.
    let deadline = request.action_id.map(|_| deadline());
    check(context, request)?;
    let source = request.source.as_str();
    let actor = context.actor();
    let filter = event_filter(context, request)?;

    let db = context.connection().await?;
    // Reject a filter by a subscription that the caller may not see.
    filter
        .find_subscription(&db, &context.caller.visible_sources())
        .await?;
    let recipients = find_recipients(&db, &actor, source, &request.subscriptions).await?;
    let newest = events::last_before(&db, source, None).await?;
    let newest = newest.ok_or(Error::NotFound("source"))?;
    if recipients.is_empty() {
        return Err(Error::invalid_field(
            "subscriptions",
            "there is no subscription to replay to",
        ));
    }

    let mut cursor = read_cursor(&db, request, newest).await?;
    if request.cursor.is_none() {
        cursor.reached = lagging_positions(&db, &recipients, source, cursor.last).await?;
    }
    let first = cursor.after + 1;

    let replay = Replay {
        context,
        db: &db,
        request,
        filter,
        recipients,
        newest,
    };
    let unread = unread_ranges(request, &cursor);
    let outcome = if unread.is_empty() {
        BatchOutcome::default()
    } else if request.dry_run {
        replay.count_batch(&mut cursor, &unread).await?
    } else {
        replay.queue_batch(&mut cursor, &unread, deadline).await?
    };

    let is_finished = unread_ranges(request, &cursor).is_empty();
    Ok(ReplayBatch {
        range: EventRange {
            first,
            last: cursor.last,
        },
        next_sequence: cursor.after + 1,
        cursor: (!is_finished).then(|| paging::encode(&cursor)),
        subscriptions: outcome.subscriptions,
        waiting_for: outcome.waiting_for,
        unreadable: outcome.unjudged,
    })
}

/// A checked request, with what was read for it.
struct Replay<'a> {
    context: &'a RequestContext,
    db: &'a Connection,
    request: &'a BulkReplay,
    filter: EventFilter,
    recipients: Vec<Recipient>,
    /// The source's newest sequence.
    newest: i64,
}

/// The results of a batch. It has none while it waits or is unfinished.
#[derive(Default)]
struct BatchOutcome {
    subscriptions: Vec<SubscriptionBatch>,
    waiting_for: Option<BusySubscription>,
    unjudged: Unjudged,
}

/// A batch that has been read.
struct Batch {
    settings: BatchSettings,
    events: Vec<RecipientEvents>,
    next_cursor: ReplayCursor,
    unjudged: Unjudged,
}

impl Replay<'_> {
    async fn read_batch(
        &self,
        cursor: &ReplayCursor,
        unread: &[RangeInclusive<i64>],
    ) -> Result<Batch, Error> {
        let source = &self.request.source;
        let (scan, unjudged) =
            read(self.db, &self.filter, &self.recipients, source, unread).await?;

        let mut events = Vec::new();
        for (index, recipient) in self.recipients.iter().enumerate() {
            let reached = cursor.reached.get(recipient.id.as_str()).copied();
            let candidates = scan.candidates_of(index);
            events.push(RecipientEvents::new(recipient, candidates, reached));
        }

        let next_cursor = ReplayCursor {
            after: scan.last,
            newest: self.newest,
            ..cursor.clone()
        };
        let settings = BatchSettings {
            source: source.clone(),
            ignore_filter: self.request.ignore_filter,
            is_first: self.request.cursor.is_none(),
            next_cursor: paging::encode(&next_cursor),
        };
        Ok(Batch {
            settings,
            events,
            next_cursor,
            unjudged,
        })
    }

    /// The dry run of [`Self::queue_batch`].
    async fn count_batch(
        &self,
        cursor: &mut ReplayCursor,
        unread: &[RangeInclusive<i64>],
    ) -> Result<BatchOutcome, Error> {
        let batch = self.read_batch(cursor, unread).await?;
        *cursor = batch.next_cursor;

        let mut outcome = BatchOutcome {
            unjudged: batch.unjudged,
            ..BatchOutcome::default()
        };
        for events in &batch.events {
            let result = classify_events(self.db, &batch.settings, events).await?;
            outcome.subscriptions.push(result);
        }
        Ok(outcome)
    }

    /// Starts or continues the batch at the beginning of `unread`. Moves the cursor past the batch
    /// once all recipients have it.
    async fn queue_batch(
        &self,
        cursor: &mut ReplayCursor,
        unread: &[RangeInclusive<i64>],
        deadline: Option<Instant>,
    ) -> Result<BatchOutcome, Error> {
        let Self { db, request, .. } = *self;
        let mut outcome = BatchOutcome::default();

        let key = self.batch_key(cursor, *unread[0].start());
        if !bulk_action::exists(db, &key).await? {
            if request.cursor.is_some() {
                let busy = find_busy(db, &self.recipients, &request.source, cursor, self.newest);
                outcome.waiting_for = busy.await?;
            }
            if outcome.waiting_for.is_some() {
                return Ok(outcome);
            }

            let batch = self.read_batch(cursor, unread).await?;
            outcome.unjudged = batch.unjudged;
            batch_replay::start(db, &key, &batch.settings, batch.events).await?;
        }

        let progress = batch_replay::advance(db, &self.context.actor(), &key, deadline).await?;
        if progress.remaining > 0 {
            return Ok(outcome);
        }

        let next_cursor = paging::decode(Some(&progress.settings.next_cursor))?;
        *cursor = next_cursor.ok_or(Error::Internal)?;

        let mut results = HashMap::new();
        for result in progress.results {
            results.insert(result.id.clone(), result);
        }
        for Recipient { id, .. } in &self.recipients {
            let empty = || SubscriptionBatch::empty(id.clone());
            let result = results.remove(id).unwrap_or_else(empty);
            outcome.subscriptions.push(result);
        }
        Ok(outcome)
    }

    /// Identifies a batch by its `first` sequence. The ranges and the period are no part of that,
    /// because a client may drop what it has done from them.
    fn batch_key(&self, cursor: &ReplayCursor, first: i64) -> ActionKey {
        let request = self.request;
        let name = json!([
            "replay",
            cursor.action_id,
            first,
            request.source,
            request.subscriptions,
            request.ignore_filter
        ]);
        ActionKey {
            id: stored_id(self.context, &name),
            request_hash: Vec::new(),
        }
    }
}

/// Replays one event as a batch of its own. Unlike a batch, this fails if the event is gone.
pub(crate) async fn replay_one(
    context: &RequestContext,
    sequence: i64,
    mut request: BulkReplay,
) -> Result<Vec<SubscriptionBatch>, Error> {
    check(context, &request)?;
    require_replayable(&*context.connection().await?, &request.source, sequence).await?;

    request.ranges = Some(vec![EventRange {
        first: sequence,
        last: sequence,
    }]);
    Ok(next_batch(context, &request).await?.subscriptions)
}

fn check_source(context: &RequestContext, source: &str) -> Result<(), Error> {
    // PostgreSQL rejects text with NUL.
    if !context.caller.visible_sources().covers(source) || source.contains('\0') {
        return Err(Error::NotFound("source"));
    }
    Ok(())
}

fn check(context: &RequestContext, request: &BulkReplay) -> Result<(), Error> {
    check_source(context, &request.source)?;

    let mut ranges = request.ranges.iter().flatten();
    if ranges.any(|range| range.first < 0 || range.first > range.last) {
        return Err(Error::invalid_field(
            "ranges",
            "`first` must be between 0 and `last`",
        ));
    }

    if !context.caller.is_operator() {
        return Err(Error::Forbidden(
            "replaying to subscriptions requires an operator or an administrator",
        ));
    }
    if request.ignore_filter && !context.caller.is_admin() {
        return Err(Error::Forbidden(IGNORE_FILTER_NEEDS_ADMIN));
    }
    if request.ignore_filter && request.subscriptions == ReplayTargets::All {
        return Err(Error::invalid(
            "to ignore a filter, name the subscription that receives the event",
        ));
    }
    Ok(())
}

fn event_filter(context: &RequestContext, request: &BulkReplay) -> Result<EventFilter, Error> {
    let search = Search::from_parameters(request.q.as_deref(), request.event_type.as_deref())?
        .with_whole_values(!request.words)
        .refusing_ambiguity();
    if search.query().tests_body() && context.caller.visible_sources().covers(&request.source) {
        context.check_reads_bodies(&request.source)?;
    }

    Ok(EventFilter {
        search,
        schemes: context.state.schemes.clone(),
        reads_credentials: context.caller.reads_credentials(),
        subscription: request.subscription.clone(),
        state: request.state,
        order: Some(Order::OldestFirst),
        without_deliveries: true,
        ..EventFilter::default()
    })
}

/// Decodes the request's cursor, or creates one for the first batch, and narrows it to the
/// requested period. A cursor can't widen what the request selects.
async fn read_cursor(
    db: &Connection,
    request: &BulkReplay,
    newest: i64,
) -> Result<ReplayCursor, Error> {
    let invalid = || Error::invalid_field("cursor", "must come from the previous response");
    let given = paging::decode(request.cursor.as_deref()).map_err(|_| invalid())?;
    let mut cursor = given.unwrap_or(ReplayCursor {
        action_id: request.action_id.unwrap_or_else(Uuid::new_v4),
        after: 0,
        last: newest,
        newest,
        reached: HashMap::new(),
    });

    let sequences = [cursor.after, cursor.last, cursor.newest];
    if !sequences
        .iter()
        .all(|sequence| (0..=newest).contains(sequence))
    {
        return Err(invalid());
    }

    check_period(request.from, request.until)?;
    if let Some(from) = request.from {
        let after = events::last_before(db, &request.source, Some(from.0)).await?;
        cursor.after = cursor.after.max(after.unwrap_or_default());
    }
    if let Some(until) = request.until {
        let last = events::last_before(db, &request.source, Some(until.0)).await?;
        cursor.last = cursor.last.min(last.unwrap_or_default());
    }
    Ok(cursor)
}

/// The requested ranges that are left, cut to the cursor. They ascend and do not overlap.
fn unread_ranges(request: &BulkReplay, cursor: &ReplayCursor) -> Vec<RangeInclusive<i64>> {
    let everything = EventRange {
        first: 1,
        last: cursor.last,
    };
    let mut requested = request.ranges.clone().unwrap_or(vec![everything]);
    requested.sort_by_key(|range| range.first);

    let mut ranges = Vec::new();
    let mut covered = cursor.after;
    for range in requested {
        let first = range.first.max(covered + 1);
        let last = range.last.min(cursor.last);
        if first <= last {
            ranges.push(first..=last);
            covered = last;
        }
    }
    ranges
}

/// Finds a subscription that is not ready for another batch.
///
/// A claim prefers due deliveries to new events. So the events that arrive during a batch must be
/// claimed before the next one is queued, or they would wait for the whole replay.
///
/// While a batch is still being sent, this keeps moving `cursor.newest` to the source's head. After
/// that, `cursor.newest` stays fixed, so that steady traffic can't hold up the replay forever.
async fn find_busy(
    db: &Connection,
    recipients: &[Recipient],
    source: &str,
    cursor: &mut ReplayCursor,
    newest: i64,
) -> Result<Option<BusySubscription>, Error> {
    let backlogs = backlogs(db, recipients, source, cursor.newest).await?;

    if let Some(busy) = backlogs
        .iter()
        .find(|backlog| backlog.untried > MAX_UNTRIED)
    {
        cursor.newest = newest;
        return Ok(Some(busy.clone()));
    }
    Ok(backlogs.into_iter().find(|backlog| backlog.new_events > 0))
}

/// The selected events of one batch, oldest first.
struct Scan {
    /// Each event as a candidate for each recipient, in the order of the recipients.
    events: Vec<Vec<ExaminedEvent>>,
    /// The last sequence that the batch covers.
    last: i64,
}

impl Scan {
    /// The events for one recipient, each with the result of its filter and its ordering key.
    fn candidates_of(&self, recipient_index: usize) -> Vec<ExaminedEvent> {
        self.events
            .iter()
            .map(|candidates| candidates[recipient_index])
            .collect()
    }
}

/// Reads one batch from the start of `unread`, which must not be empty. The events of a batch are
/// all of one day. Also returns the events on which the search can't decide.
async fn read(
    db: &Connection,
    filter: &EventFilter,
    recipients: &[Recipient],
    source: &str,
    unread: &[RangeInclusive<i64>],
) -> Result<(Scan, Unjudged), Error> {
    let sequences = unread.iter().cloned().collect();
    let filter = EventFilter {
        sequences: Some(HashMap::from([(source.to_owned(), sequences)])),
        limit: (BATCH_DELIVERIES / recipients.len()).clamp(1, BATCH_EVENTS),
        ..filter.clone()
    };
    let page = list(db, &VisibleSources::Only(vec![source.to_owned()]), &filter).await?;

    let mut last = match page.next {
        None => *unread[unread.len() - 1].end(),
        Some(end) if end.source == source => end.sequence,
        // The page has ended between two days.
        Some(end) => {
            let midnight = Day::containing(end.at).end();
            let last = events::last_before(db, source, Some(midnight)).await?;
            last.unwrap_or_default()
        }
    };

    let selected: Vec<_> = page.rows.into_iter().map(|(row, _)| row).collect();
    let day = |row: &events::EventRow| Day::containing(row.received_at);
    let mut days = selected.chunk_by(|row, next| day(row) == day(next));
    let mut rows = days.next().unwrap_or_default();

    let with_bodies = recipients.iter().any(Recipient::reads_events);
    let mut _permit = None;
    if with_bodies {
        _permit = Some(body_memory::large_body_permit().await);
        rows = events::within_memory_limit(rows);
    }
    if let Some(next) = selected.get(rows.len()) {
        last = next.sequence - 1;
    }
    let hits = events::contents(db, rows, with_bodies).await?;

    // Parsing large bodies takes a while, which must not delay other requests.
    let recipients = recipients.to_vec();
    let task = tokio::task::spawn_blocking(move || examine(&recipients, &hits, last));
    Ok((task.await.map_err(|_| Error::Internal)?, page.unjudged))
}

/// Applies the recipients' filters and ordering keys. If time runs out, the batch ends early,
/// before `last`.
fn examine(recipients: &[Recipient], hits: &[SearchHit], last: i64) -> Scan {
    let started_at = Instant::now();
    let mut events = Vec::new();

    for hit in hits {
        let row = &hit.row;
        let headers = decode_headers(&hit.headers);
        let document = Document::event(&hit.filter_input(&headers));
        let candidates = recipients
            .iter()
            .map(|recipient| recipient.examine(row.sequence, row.received_at, &document));
        events.push(candidates.collect());

        if started_at.elapsed() > SCAN_TIME {
            return Scan {
                events,
                last: row.sequence,
            };
        }
    }
    Scan { events, last }
}
