//! Replays of any number of events to subscriptions, one batch per request
//! (docs/design/delivery.md#bulk-replay).

use crate::events::{EventState, ReplayTargets};
use crate::push::StateWord;
use crate::quantity::grouped;
use hooks_core::Timestamp;
use hooks_core::api::Unjudged;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_push_api::SubscriptionState;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use utoipa::ToSchema;
use uuid::Uuid;

/// Selects events of one source, and the subscriptions that get them again.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BulkReplay {
    /// Name of the source.
    pub source: String,
    /// Only events with these numbers.
    pub ranges: Option<Vec<EventRange>>,
    /// Received at or after this time.
    pub from: Option<Timestamp>,
    /// Received before this time.
    pub until: Option<Timestamp>,
    /// Search conditions, as in the list of events, but a bare value must be the whole value of a
    /// field.
    pub q: Option<String>,
    /// Let the bare values of `q` match as words too, as in the list of events.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub words: bool,
    /// Only events of this type, or of types such as `invoice.*,charge.failed`.
    #[serde(rename = "type")]
    pub event_type: Option<String>,
    /// Only events for this subscription. `state` then refers to it alone.
    pub subscription: Option<SubscriptionId>,
    /// Only events whose deliveries are in this state.
    #[schema(inline)]
    pub state: Option<EventState>,
    #[expect(missing_docs, reason = "a docstring would corrupt the inlined schema")]
    #[schema(inline)]
    pub subscriptions: ReplayTargets,
    /// Also send events that a subscription's filter excludes. `subscriptions` must be a list of
    /// ids.
    #[serde(default)]
    pub ignore_filter: bool,
    /// Check the batch and queue nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// To continue a replay, pass the previous response's `cursor` and repeat all other members.
    pub cursor: Option<String>,
    /// A random UUID, new for each replay, that makes its first request safe to repeat for a day.
    /// A request with a `cursor` always is: it returns its batch again, and queues nothing twice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action_id: Option<Uuid>,
}

/// A range of event numbers, which includes both ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EventRange {
    /// The first number.
    pub first: i64,
    /// The last number.
    pub last: i64,
}

/// Displays as hooksctl takes it: `5..9`, or `5` for one event.
impl fmt::Display for EventRange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last {
            return write!(formatter, "{}", self.first);
        }
        write!(formatter, "{}..{}", self.first, self.last)
    }
}

/// What one request of a bulk replay did, or would do.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ReplayBatch {
    /// The event numbers that were still to be replayed before this request. The replay's first
    /// request sets the end of this range.
    pub range: EventRange,
    /// The first event number that is still to be replayed.
    pub next_sequence: i64,
    /// Pass this value in the next request to continue the replay. Null after the last batch.
    pub cursor: Option<String>,
    /// The result for each subscription. Empty if the batch needs another request.
    pub subscriptions: Vec<SubscriptionBatch>,
    /// The subscription that is still busy, if nothing was queued for that reason. Repeat the
    /// request in a moment.
    pub waiting_for: Option<BusySubscription>,
    /// The events that are not replayed, because `q` cannot read their body.
    #[serde(default, skip_serializing_if = "Unjudged::is_empty")]
    pub unreadable: Unjudged,
}

impl ReplayBatch {
    /// The sequences that are in the given list, such as `queued`, for at least one subscription.
    pub fn events(&self, list: EventList) -> BTreeSet<i64> {
        distinct_events(&self.subscriptions, list)
    }
}

/// Picks one of the lists in a subscription's result, such as `queued`.
pub type EventList = fn(&SubscriptionBatch) -> &Vec<i64>;

/// The sequences that are in the given list, such as `queued`, in at least one of the results.
pub fn distinct_events(results: &[SubscriptionBatch], list: EventList) -> BTreeSet<i64> {
    results.iter().flat_map(list).copied().collect()
}

/// The event numbers of a batch, grouped by what happens to the events for one subscription.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SubscriptionBatch {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Events that it gets again.
    pub queued: Vec<i64>,
    /// The events in `queued` that it gets only because of `ignore_filter`.
    pub ignored_filter: Vec<i64>,
    /// Events that its filter excludes.
    pub filtered_out: Vec<i64>,
    /// The events in `filtered_out` that might match, but whose body the filter cannot read.
    #[serde(default)]
    pub unreadable: Vec<i64>,
    /// Events that are left alone, because their delivery is pending or being sent.
    pub open: Vec<i64>,
    /// Events that are left alone, because it has not reached them yet.
    pub not_reached: Vec<i64>,
    /// Ids of the deliveries that were queued.
    pub deliveries: Vec<DeliveryId>,
}

impl SubscriptionBatch {
    /// Whether the replay skipped any events because the subscription will get them anyway.
    pub fn has_left_alone(&self) -> bool {
        !self.open.is_empty() || !self.not_reached.is_empty()
    }

    /// A result without any events.
    pub fn empty(id: SubscriptionId) -> Self {
        Self {
            id,
            queued: Vec::new(),
            ignored_filter: Vec::new(),
            filtered_out: Vec::new(),
            unreadable: Vec::new(),
            open: Vec::new(),
            not_reached: Vec::new(),
            deliveries: Vec::new(),
        }
    }
}

/// What a subscription has to send before it gets the next batch.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct BusySubscription {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Its name.
    pub name: String,
    /// Its state. Unless it is active, waiting does not help.
    pub state: SubscriptionState,
    /// Whether its receiver is failing.
    pub is_failing: bool,
    /// Deliveries that wait for their first attempt, counted up to 1,000. Deliveries that wait
    /// behind a failing one with the same ordering key do not count.
    pub untried: i64,
    /// Number of new events that are sent before the next batch.
    pub new_events: i64,
}

impl BusySubscription {
    /// How many events the subscription has to send before the next batch.
    pub fn pending(&self) -> i64 {
        self.untried + self.new_events
    }
}

impl fmt::Display for BusySubscription {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, state, .. } = self;
        if *state != SubscriptionState::Active {
            return write!(formatter, "{name} is {state}");
        }

        write!(formatter, "{name} has {} to send first", self.pending())?;
        if self.is_failing {
            formatter.write_str(", and its receiver is failing")?;
        }
        Ok(())
    }
}

/// The totals of several batches. Each total counts an event only once, even if the event concerns
/// several subscriptions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplayTotals {
    /// Events that are sent again.
    pub queued: u32,
    /// Events that are sent although a filter excludes them.
    pub ignored_filter: u32,
    /// Events that a filter excludes.
    pub filtered_out: u32,
    /// How many of those might match, but have a body that the filter cannot read.
    #[serde(default)]
    pub unreadable: u32,
    /// Events whose delivery is already pending or being sent.
    pub open: u32,
    /// Events that a subscription has not reached yet.
    pub not_reached: u32,
}

impl ReplayTotals {
    /// Adds the results of one batch.
    pub fn add(&mut self, results: &[SubscriptionBatch]) {
        let add = |total: &mut u32, list: EventList| {
            let events = distinct_events(results, list);
            *total = total.saturating_add(events.len() as u32);
        };

        add(&mut self.queued, |result| &result.queued);
        add(&mut self.ignored_filter, |result| &result.ignored_filter);
        add(&mut self.filtered_out, |result| &result.filtered_out);
        add(&mut self.unreadable, |result| &result.unreadable);
        add(&mut self.open, |result| &result.open);
        add(&mut self.not_reached, |result| &result.not_reached);
    }

    /// What follows the number of events that a filter leaves out, such as ` (2 unreadable)`. Empty
    /// if it can read all of them.
    pub fn unreadable_remark(&self) -> String {
        if self.unreadable == 0 {
            return String::new();
        }

        let count = grouped(self.unreadable.into());
        format!(" ({count} unreadable)")
    }

    /// A sentence about the events that need no replay, if there are any.
    pub fn left_alone(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.open > 0 {
            parts.push(format!("{} already in the backlog", self.open));
        }
        if self.not_reached > 0 {
            let count = self.not_reached;
            parts.push(format!("{count} that the subscription had not reached yet"));
        }

        if parts.is_empty() {
            return None;
        }
        Some(format!("Left alone: {}.", parts.join(", ")))
    }
}

/// The maximum number of events in a batch, and in a request for a batch's results. Batches are
/// kept small because a new event may have to wait until a whole batch has been sent.
pub const BATCH_EVENTS: usize = 500;

/// Names events that a replay or a retry has queued for one subscription.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplayedEvents {
    /// Name of the source.
    pub source: String,
    /// Id of the subscription.
    pub subscription: SubscriptionId,
    /// The numbers of up to 500 events, such as `queued` of a batch.
    pub events: Vec<i64>,
}

/// What has become of events that were replayed to one subscription.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct BatchResults {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Its name.
    pub name: String,
    /// Its state. Unless it is active, waiting does not help.
    pub state: SubscriptionState,
    /// Whether its receiver is failing.
    pub is_failing: bool,
    /// Whether requests are suspended, because the receiver is unreachable or asks for a pause.
    pub is_backing_off: bool,
    /// The queued deliveries that do not wait behind a failing one.
    pub untried: i64,
    /// The cancelled deliveries that newer events have replaced. Only the console shows them.
    #[serde(skip)]
    pub replaced: i64,
    /// The deliveries by their result.
    #[cfg_attr(feature = "rows", from_row(flatten))]
    pub counts: ResultCounts,
}

impl BatchResults {
    /// Whether failures would still outnumber successes if every untried delivery succeeded.
    /// Untried deliveries don't count while requests are suspended, because they won't be sent
    /// soon.
    pub fn mostly_fails(&self) -> bool {
        let counts = &self.counts;
        let failing = counts.retrying + counts.failed;
        let may_succeed = if self.is_backing_off { 0 } else { self.untried };
        failing > counts.delivered + may_succeed
    }

    /// Describes the subscription as busy if a client should keep waiting for its first attempts.
    /// None if no delivery is untried, the subscription is not active, or most deliveries fail.
    pub fn waiting_for(&self) -> Option<BusySubscription> {
        if self.untried == 0 || self.state != SubscriptionState::Active || self.mostly_fails() {
            return None;
        }

        Some(BusySubscription {
            id: self.id.clone(),
            name: self.name.clone(),
            state: self.state,
            is_failing: self.is_failing,
            untried: self.untried,
            new_events: 0,
        })
    }
}

/// Counts of replayed deliveries by their result. Attempts before the replay do not count.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct ResultCounts {
    /// The receiver has accepted them.
    pub delivered: i64,
    /// How many of the `delivered` ones had a failed first attempt.
    pub delivered_on_retry: i64,
    /// An attempt has failed, and another follows.
    pub retrying: i64,
    /// They have failed, and no attempt follows.
    pub failed: i64,
    /// An operator, a script or an erasure has cancelled them.
    pub cancelled: i64,
    /// Their first attempt has no result yet.
    pub queued: i64,
}

impl ResultCounts {
    /// Adds the counts of other deliveries.
    pub fn add(&mut self, other: &Self) {
        let add = |total: &mut i64, count: i64| *total = total.saturating_add(count);

        add(&mut self.delivered, other.delivered);
        add(&mut self.delivered_on_retry, other.delivered_on_retry);
        add(&mut self.retrying, other.retrying);
        add(&mut self.failed, other.failed);
        add(&mut self.cancelled, other.cancelled);
        add(&mut self.queued, other.queued);
    }

    /// Whether the first attempt of any delivery has failed, even if a retry then succeeded.
    pub fn has_failure(&self) -> bool {
        self.retrying > 0 || self.failed > 0 || self.delivered_on_retry > 0
    }
}

/// Displays as `480 delivered, 1 retrying, 19 waiting`.
impl fmt::Display for ResultCounts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} delivered", self.delivered)?;
        if self.delivered_on_retry > 0 {
            write!(formatter, " ({} after a retry)", self.delivered_on_retry)?;
        }

        for (count, label) in [
            (self.retrying, StateWord::Retrying),
            (self.failed, StateWord::GivenUp),
            (self.cancelled, StateWord::Cancelled),
            (self.queued, StateWord::Waiting),
        ] {
            if count > 0 {
                write!(formatter, ", {count} {label}")?;
            }
        }
        Ok(())
    }
}
