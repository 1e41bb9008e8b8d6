//! Applies filters to stored events.

use crate::event_log::filter_input;
use crate::event_log::hint_samples::{NEWEST_SAMPLES, encoding_advice, sample};
use crate::event_log::store::{days, events};
use crate::event_log::titles::PreviewRow;
use crate::http::RequestContext;
use crate::http::error::Error;
use hooks_core::Timestamp;
use hooks_core::event::Event;
use hooks_core::event::delivery::SubscriptionId;
use hooks_filter::{Ambiguity, Document, Exclusion, Filter, RecentEvents, split_types};
use hooks_inspector_api::push::{ExampleEvent, ExcludedBy, FilterPreview, Subscription};
use hooks_inspector_api::quantity::counted;
use hooks_postgres::Connection;
use hooks_server::body_memory;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;
use time::{Date, OffsetDateTime};

/// The number of events for a preview, unless the caller gives another one.
pub const DEFAULT_EVENTS: i64 = 500;
/// The maximum total size of the bodies that a preview reads.
const MAX_BYTES: usize = 32 << 20;
/// How many events one statement reads.
const BATCH: i64 = 100;
/// The maximum number of example events for the matches, and for each condition that excludes
/// events.
const MAX_EXAMPLES: usize = 2;
/// How many of the matching events a form lists.
const MAX_ROWS: usize = 13;
/// The largest body that is used as a sample for hints. A larger one would crowd out other samples.
const MAX_SAMPLE_BODY: usize = 1 << 20;

/// Finds the subscriptions whose filter excludes the event, each with the condition that does.
pub(crate) async fn exclusions(
    event: Event,
    all: &[Subscription],
) -> HashMap<SubscriptionId, Exclusion> {
    let mut filters = Vec::new();
    for subscription in all {
        if let Some(filter) = &subscription.settings.r#where {
            filters.push((subscription.id.clone(), filter.clone()));
        }
    }

    // Parsing a large body takes a while, which must not hold up other requests.
    let task = tokio::task::spawn_blocking(move || {
        let document = Document::event(&filter_input(&event));
        let explain = |filter| Filter::try_from(&filter).ok()?.explain(&document);
        filters
            .into_iter()
            .filter_map(|(id, filter)| Some((id, explain(filter)?)))
            .collect()
    });
    task.await.expect("filters do not panic")
}

/// Like [`exclusions`], but first reads the body if `event` lacks it. `body_bytes` is its stored
/// size.
pub(crate) async fn stored_exclusions(
    db: &Connection,
    event: &Event,
    body_bytes: i64,
    all: &[Subscription],
) -> Result<HashMap<SubscriptionId, Exclusion>, Error> {
    let has_filter = |subscription: &Subscription| subscription.settings.r#where.is_some();
    if !all.iter().any(has_filter) {
        return Ok(HashMap::new());
    }

    let _permit = body_memory::large_body_permit().await;
    let lacks_body = body_bytes > event.body.len() as i64;
    if !lacks_body {
        return Ok(exclusions(event.clone(), all).await);
    }

    let stored = events::show(db, &event.source, event.sequence, i64::MAX).await?;
    let (whole_event, _) = stored.ok_or(Error::NotFound("event"))?;
    Ok(exclusions(whole_event, all).await)
}

/// Returns the group of events that a condition has excluded, and adds it if it is new.
fn group_for<'a>(groups: &'a mut Vec<ExcludedBy>, exclusion: &Exclusion) -> &'a mut ExcludedBy {
    let condition = exclusion.to_string();
    if let Some(index) = groups.iter().position(|group| group.condition == condition) {
        return &mut groups[index];
    }

    let index = groups.len();
    groups.push(ExcludedBy {
        condition,
        unreadable: exclusion.unreadable.is_some(),
        events: 0,
        examples: Vec::new(),
    });
    &mut groups[index]
}

/// Counts an event as matching or as excluded. Returns whether it matches.
fn count_event(
    preview: &mut FilterPreview,
    filter: &Filter,
    event: &Event,
    document: &Document,
) -> bool {
    preview.checked += 1;

    let exclusion = filter.explain(document);
    let examples = match &exclusion {
        None => {
            preview.matching += 1;
            &mut preview.examples
        }
        Some(exclusion) => {
            let group = group_for(&mut preview.excluded, exclusion);
            group.events += 1;
            &mut group.examples
        }
    };

    if examples.len() < MAX_EXAMPLES {
        examples.push(ExampleEvent {
            sequence: event.sequence,
            received_at: Timestamp(event.received_at),
            event_type: event.event_type.clone(),
        });
    }
    exclusion.is_none()
}

/// Passes the newest events of a source to `visit` until it breaks, on a thread that may block.
/// Reads at most `last` events, and at most [`MAX_BYTES`] of their bodies.
pub(super) async fn fold_newest<T: Send + 'static>(
    context: &RequestContext,
    source: &str,
    last: i64,
    mut state: T,
    visit: impl Fn(&mut T, Event) -> ControlFlow<()> + Clone + Send + 'static,
) -> Result<T, Error> {
    let db = context.connection().await?;
    let first_day = OffsetDateTime::UNIX_EPOCH.date();
    let all = events::SequenceRange::new(source, 1..=i64::MAX);
    let oldest_first = false;
    let days = days::days(&db, &[all], first_day..=Date::MAX, oldest_first).await?;

    let mut count = 0;
    let mut bytes = 0;
    for day in days {
        let mut before = i64::MAX;
        while count < last && bytes < MAX_BYTES {
            let _permit = body_memory::large_body_permit().await;
            let limit = BATCH.min(last - count);
            let max_bytes = (MAX_BYTES - bytes) as i64;
            let batch = events::newest(&db, source, day, before, limit, max_bytes).await?;
            let Some(oldest) = batch.last() else { break };

            before = oldest.sequence;
            count += batch.len() as i64;
            bytes += batch.iter().map(|event| event.body.len()).sum::<usize>();

            let visit = visit.clone();
            let task = tokio::task::spawn_blocking(move || {
                let flow = batch
                    .into_iter()
                    .try_for_each(|event| visit(&mut state, event));
                (state, flow)
            });
            let (next_state, flow) = task.await.map_err(|_| Error::Internal)?;
            state = next_state;
            if flow.is_break() {
                return Ok(state);
            }
        }
    }

    Ok(state)
}

/// What a filter does with the newest events of a source.
#[derive(Debug, Default)]
pub struct FilterDryRun {
    pub preview: FilterPreview,
    /// How many of the events have each type, whether they match or not.
    pub types: BTreeMap<String, i64>,
    /// The newest events that match.
    pub rows: Vec<PreviewRow>,
    /// When the oldest of the events was received.
    pub oldest_at: Option<OffsetDateTime>,
}

/// Applies a filter to the newest events of a source.
pub(crate) async fn try_filter(
    context: &RequestContext,
    source: &str,
    filter: Filter,
    last: i64,
) -> Result<FilterDryRun, Error> {
    let schemes = context.state.schemes.clone();
    let applied = filter.clone();
    let recent = RecentEvents::new(encoding_advice(&schemes, source));
    let visit = move |(dry_run, recent): &mut (FilterDryRun, RecentEvents), event: Event| {
        let document = Document::event(&filter_input(&event));
        let is_match = count_event(&mut dry_run.preview, &applied, &event, &document);
        if is_match && dry_run.rows.len() < MAX_ROWS {
            dry_run.rows.push(PreviewRow::of(&schemes, &event));
        }

        let known_types = dry_run.types.len();
        for name in event.event_type.iter().flat_map(|text| split_types(text)) {
            *dry_run.types.entry(name.to_owned()).or_default() += 1;
        }
        dry_run.oldest_at = Some(event.received_at);

        recent.add_type(event.event_type.as_deref());
        let is_sample =
            dry_run.preview.checked <= NEWEST_SAMPLES as i64 || dry_run.types.len() > known_types;
        if is_sample && event.body.len() <= MAX_SAMPLE_BODY {
            recent.add_sample(sample(&schemes, &event.source, &filter_input(&event)));
        }
        ControlFlow::Continue(())
    };
    let start = (FilterDryRun::default(), recent);
    let (mut dry_run, recent) = fold_newest(context, source, last, start, visit).await?;
    dry_run.preview.excluded.sort_by_key(|group| -group.events);

    // Hints parse the bodies of their samples, which must not hold up other requests.
    let task = tokio::task::spawn_blocking(move || {
        dry_run.preview.hint = hint(&filter, &dry_run, &recent);
        dry_run
    });
    task.await.map_err(|_| Error::Internal)
}

/// Advice on the likely mistakes in a filter.
fn hint(filter: &Filter, dry_run: &FilterDryRun, recent: &RecentEvents) -> Option<String> {
    let preview = &dry_run.preview;
    let matches_all = preview.matching == preview.checked;
    // A negation of a misspelt field matches every event.
    if matches_all && (preview.checked == 0 || Ambiguity::of_filter(filter).is_none()) {
        return None;
    }

    let hints = if preview.matching > 0 && !matches_all {
        Vec::from_iter(filter.unmatched_part(recent))
    } else {
        filter.hints(recent)
    };
    let texts: Vec<String> = hints.into_iter().map(|hint| hint.text).collect();
    (!texts.is_empty()).then(|| texts.join(" "))
}

/// Finds up to `limit` events that match a filter, among the newest [`DEFAULT_EVENTS`]. Newest
/// first.
pub(crate) async fn newest_matching(
    context: &RequestContext,
    source: &str,
    filter: Filter,
    limit: usize,
) -> Result<Vec<Event>, Error> {
    fold_newest(
        context,
        source,
        DEFAULT_EVENTS,
        Vec::new(),
        move |matches, event| {
            let document = Document::event(&filter_input(&event));
            if filter.decide(&document).is_match() {
                matches.push(event);
            }

            if matches.len() < limit {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        },
    )
    .await
}

/// The filters that match none of the newest events.
#[derive(Debug)]
pub(crate) struct Unmatched {
    /// How many events were checked.
    pub checked: i64,
    /// The filters, each with the number that the caller has given it.
    pub filters: Vec<(usize, Filter)>,
}

/// Tries many filters on the newest [`DEFAULT_EVENTS`], which are read and parsed only once.
pub(crate) async fn without_match(
    context: &RequestContext,
    source: &str,
    filters: Vec<(usize, Filter)>,
) -> Result<Unmatched, Error> {
    let visit = |unmatched: &mut Unmatched, event: Event| {
        let document = Document::event(&filter_input(&event));
        unmatched.checked += 1;
        unmatched
            .filters
            .retain(|(_, filter)| !filter.decide(&document).is_match());

        if unmatched.filters.is_empty() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    };

    let start = Unmatched {
        checked: 0,
        filters,
    };
    fold_newest(context, source, DEFAULT_EVENTS, start, visit).await
}

/// A stored filter that is replaced with the short form from which it was once translated.
#[derive(Debug)]
pub(crate) struct NewMeaning {
    /// The number that the caller has given it.
    pub index: usize,
    earlier: Filter,
    current: Filter,
    checked: i64,
    different: i64,
}

impl NewMeaning {
    /// None unless `stored` is what the text `new` meant before 2.2.0.
    pub fn of(index: usize, stored: Option<&Value>, new: Option<&Value>) -> Option<Self> {
        let text = new?.as_str()?;
        let earlier = Filter::earlier_meaning(text)?;

        // The database changes the order of members.
        let as_value = |filter: &Filter| serde_json::from_str::<Value>(filter.as_str()).ok();
        let is_stored = as_value(&Filter::try_from(stored?).ok()?) == as_value(&earlier);
        is_stored.then_some(Self {
            index,
            earlier,
            current: Filter::read(text).ok()?,
            checked: 0,
            different: 0,
        })
    }

    /// Compares both meanings of each filter on the newest [`DEFAULT_EVENTS`].
    pub async fn compare(
        context: &RequestContext,
        source: &str,
        all: Vec<Self>,
    ) -> Result<Vec<Self>, Error> {
        let visit = |all: &mut Vec<Self>, event: Event| {
            let document = Document::event(&filter_input(&event));
            for one in all {
                one.checked += 1;
                one.different +=
                    i64::from(one.earlier.matches(&document) != one.current.matches(&document));
            }
            ControlFlow::Continue(())
        };
        fold_newest(context, source, DEFAULT_EVENTS, all, visit).await
    }

    pub fn warning(&self) -> String {
        format!(
            "`{}` has had another meaning since 2.2.0, and the two differ on {} of the last {}. To \
             keep the old one, write `{}`",
            self.current.as_written(),
            self.different,
            counted(self.checked, "event"),
            self.earlier
        )
    }
}
