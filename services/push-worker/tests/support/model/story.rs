//! What can happen to a subscription, and how proptest composes stories from that.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

/// The time of a story. Every wait is a multiple of five minutes, so the seconds that the test
/// itself takes make nothing due.
pub type Minutes = u64;

/// The period of `debounce`.
pub const PERIOD: Minutes = 30;
/// The retry schedule. One wait ends before a period, and one after it.
pub const SCHEDULE: [Minutes; 2] = [5, 60];
/// What a busy receiver asks for. It is above a period, and between the waits of the schedule.
pub const RETRY_AFTER: Minutes = 45;

#[derive(Debug, Clone)]
pub struct Story {
    pub settings: Settings,
    pub steps: Vec<Step>,
}

#[derive(Debug, Clone, Copy)]
pub struct Settings {
    pub order: Order,
    pub max_in_flight: usize,
    /// Whether there is a filter. It matches all events, but they take another path.
    pub has_filter: bool,
    /// `on_failure: stop`.
    pub stops: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Plain,
    Ordered,
    ByKey,
    Latest,
    LatestByKey,
}

impl Order {
    pub fn has_ordering_key(self) -> bool {
        matches!(self, Self::ByKey | Self::LatestByKey)
    }

    pub fn is_debounced(self) -> bool {
        matches!(self, Self::Latest | Self::LatestByKey)
    }

    pub fn has_keys(self) -> bool {
        self.has_ordering_key() || self.is_debounced()
    }
}

/// The ordering key of an event. A guest has none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Customer {
    Ada,
    Bob,
    Guest,
}

#[derive(Debug, Clone)]
pub enum Step {
    Run(Activity),
    Wait(Minutes),
    /// An operator acts. The activities happen between every two transactions of the action.
    Act(Action, Vec<Activity>),
    /// A worker finds that an outage of the receiver is over.
    Recover(Recovery),
}

#[derive(Debug, Clone, Copy)]
pub enum Recovery {
    /// A short outage, to which the failures of this many past minutes belong.
    Short(Minutes),
    Long,
}

/// What providers and workers do. The first number is the worker, 0 or 1.
#[derive(Debug, Clone, Copy)]
pub enum Activity {
    Arrive(Customer),
    /// Applies the filter to new events, in memory.
    Read(usize),
    /// Creates the deliveries for what the worker has read.
    Write(usize),
    /// Claims up to this many deliveries.
    Claim(usize, usize),
    /// Records the result of the worker's oldest request.
    Record(usize, Response),
    /// Releases its oldest claim.
    Release(usize),
    LoseLeases(usize),
    /// Reads, writes, claims, and records this response for all its requests.
    Work(usize, Response),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Response {
    Accepted,
    Error,
    /// 503 with [`RETRY_AFTER`].
    Busy,
    /// An error with no attempts left, as after a change to a shorter schedule.
    LastError,
}

/// A number chooses one of the events that have a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Pause,
    Resume,
    Retry(usize),
    RetryAll,
    Cancel(usize),
    CancelAll,
    Replay(usize),
    ReplayAll,
    /// Here the number chooses among all events.
    Erase(usize),
    EraseAll(Customer),
    Change(Order),
}

pub fn stories() -> impl Strategy<Value = Story> {
    let settings = (
        orders(),
        select(&[10, 2, 1][..]),
        prop::bool::weighted(0.3),
        prop::bool::weighted(0.1),
    );
    let settings = settings.prop_map(|(order, max_in_flight, has_filter, stops)| Settings {
        order,
        max_in_flight,
        has_filter,
        stops,
    });

    (vec(steps(), 0..70), settings).prop_map(|(steps, settings)| Story { settings, steps })
}

fn orders() -> impl Strategy<Value = Order> {
    use Order::*;
    select(&[Plain, Ordered, ByKey, Latest, LatestByKey][..])
}

fn customers() -> impl Strategy<Value = Customer> {
    use Customer::*;
    select(&[Ada, Ada, Ada, Ada, Bob, Bob, Guest][..])
}

fn responses() -> impl Strategy<Value = Response> {
    use Response::*;
    select(&[Accepted, Accepted, Error, Error, Busy, LastError, LastError][..])
}

fn steps() -> impl Strategy<Value = Step> {
    let action = (actions(), vec(activities(), 0..4));
    prop_oneof![
        15 => activities().prop_map(Step::Run),
        3 => select(&[5, PERIOD, PERIOD, 60][..]).prop_map(Step::Wait),
        4 => action.prop_map(|(action, between)| Step::Act(action, between)),
        2 => recoveries().prop_map(Step::Recover),
    ]
}

fn recoveries() -> impl Strategy<Value = Recovery> {
    use Recovery::*;
    select(&[Short(0), Short(0), Short(5), Short(PERIOD), Long][..])
}

fn activities() -> impl Strategy<Value = Activity> {
    use Activity::*;
    let workers = || 0..2usize;
    prop_oneof![
        10 => customers().prop_map(Arrive),
        10 => (workers(), responses()).prop_map(|(worker, response)| Work(worker, response)),
        2 => workers().prop_map(Read),
        2 => workers().prop_map(Write),
        5 => (workers(), 1..4usize).prop_map(|(worker, budget)| Claim(worker, budget)),
        2 => (workers(), responses()).prop_map(|(worker, response)| Record(worker, response)),
        1 => workers().prop_map(Release),
        2 => workers().prop_map(LoseLeases),
    ]
}

fn actions() -> impl Strategy<Value = Action> {
    use Action::*;
    let events = || 0..20usize;
    prop_oneof![
        1 => Just(Pause),
        4 => Just(Resume),
        4 => events().prop_map(Retry),
        8 => Just(RetryAll),
        3 => events().prop_map(Cancel),
        3 => Just(CancelAll),
        3 => events().prop_map(Replay),
        1 => Just(ReplayAll),
        2 => events().prop_map(Erase),
        1 => customers().prop_map(EraseAll),
        5 => orders().prop_map(Change),
    ]
}
