//! The second round trip of the claim transaction. It claims the deliveries that the plan allows,
//! and commits. Begin with [`take`].

use super::claimed::ClaimedDelivery;
use super::events::FetchedEvent;
use super::lock::LockedSubscription;
use super::subscriptions::{StoredSubscription, confirm_active};
use super::{
    CLAIM_DUE, CLAIM_OLDEST, CONFIRM, Error, FAN_OUT, FETCH_CLAIMED, LOAD_SUBSCRIPTIONS,
    NEWEST_UNTRIED, PUT_FIRST, QueryResult, RECLAIM, column, new_ids, read_rows,
};
use futures_util::future::join_all;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, Sql, Transaction, params, query};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use time::OffsetDateTime;
use tokio_postgres::Statement;
use uuid::Uuid;

/// Who claims deliveries, and for how long.
#[derive(Debug, Clone)]
pub struct LeaseTerms {
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
    /// The name of the worker, which is shown to operators.
    pub worker: String,
    pub length: Duration,
}

/// The maximum numbers of deliveries that one transaction may claim for a subscription, as decided
/// by `claim/plan/`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Ceilings {
    /// The limit for all due deliveries together. `retries` and `first_attempts` limit each of the
    /// two kinds.
    pub due: usize,
    pub retries: usize,
    pub first_attempts: usize,
    /// How many rows beyond `due` to search for retries, which share an index with first attempts.
    pub lookahead: usize,
    /// The limit for events that have no delivery yet.
    pub new_events: usize,
    /// Whether to claim the oldest open delivery of an ordered subscription, if it is due.
    pub may_claim_oldest: bool,
}

/// A subscription with its ceilings, and with the values that the statements need to update its
/// window and rate limit after claiming.
#[derive(Debug)]
pub struct ClaimPlan<'a> {
    pub subscription: &'a LockedSubscription,
    pub ceilings: Ceilings,
    /// How many more requests it takes to fill the window.
    pub room_in_window: usize,
    /// How many requests the rate limit allows. None without a limit.
    pub rate_left: Option<f32>,
}

impl ClaimPlan<'_> {
    fn takes_anything(&self) -> bool {
        let ceilings = &self.ceilings;
        ceilings.due > 0 || ceilings.new_events > 0 || ceilings.may_claim_oldest
    }
}

/// What to claim and to load for the locked subscriptions.
#[derive(Debug)]
pub struct TakeRequest<'a> {
    pub lease: &'a LeaseTerms,
    pub plans: &'a [ClaimPlan<'a>],
    /// The subscriptions whose settings the worker does not have, or has in an older version.
    pub to_load: &'a [&'a SubscriptionId],
    /// The size of the largest body to load with the claim.
    pub max_body_bytes: usize,
}

/// The deliveries that [`take`] has claimed, and what it has loaded for them.
#[derive(Debug, Default)]
pub struct TakenDeliveries {
    pub claims: Vec<ClaimedDelivery>,
    pub loaded_subscriptions: Vec<StoredSubscription>,
    /// The events of the claimed deliveries. Only one day is read for each subscription, so the
    /// event of a due delivery is missing if it arrived on another day.
    pub events: Vec<FetchedEvent>,
    /// The subscriptions that were active after the commit (invariant
    /// "send only under a valid claim"), with their cursors.
    pub active: HashMap<SubscriptionId, i64>,
}

/// Claims due deliveries and new events, commits, loads the events, and checks that the
/// subscriptions are still active, all in one round trip. Adds every token to `used_tokens`, so
/// that the claims can be identified if the result of the commit is unknown.
///
/// # Errors
/// If a statement fails. It is then unknown whether the claims were committed.
pub async fn take(
    connection: &Connection,
    transaction: Transaction<'_>,
    request: &TakeRequest<'_>,
    used_tokens: &mut Vec<Uuid>,
) -> Result<TakenDeliveries, Error> {
    // Prepare every statement first. A statement that still had to be prepared would be sent late,
    // so the statements would run out of order.
    let all_plans = request.plans;
    let max_due = |plan: &ClaimPlan<'_>| plan.ceilings.due;
    let due_claim =
        ClaimStatement::prepare(connection, CLAIM_DUE, all_plans, max_due, used_tokens).await?;
    let max_oldest = |plan: &ClaimPlan<'_>| usize::from(plan.ceilings.may_claim_oldest);
    let oldest_claim =
        ClaimStatement::prepare(connection, CLAIM_OLDEST, all_plans, max_oldest, used_tokens)
            .await?;
    let mut fan_outs = Vec::new();
    for (day, plans) in by_day_of_next_event(all_plans) {
        fan_outs.push(FanOut::prepare(connection, day, plans, used_tokens).await?);
    }
    let mut event_loads = Vec::new();
    for (day, subscriptions) in by_day_to_load(all_plans) {
        event_loads.push(EventLoad::prepare(connection, day, subscriptions).await?);
    }
    let settings_load = SettingsLoad::prepare(connection, request.to_load).await?;
    connection.statement(CONFIRM).await?;

    // Each of these futures sends its statements when it is first polled.
    let claim_due = join_all(
        due_claim
            .iter()
            .map(|due| due.claim_due(connection, request)),
    );
    let claim_oldest = join_all(
        oldest_claim
            .iter()
            .map(|oldest| oldest.claim_oldest(connection, request)),
    );
    let claim_new = join_all(fan_outs.iter().map(|day| day.claim(connection, request)));
    let load_settings = join_all(settings_load.iter().map(|load| load.fetch(connection)));
    let load_events = join_all(event_loads.iter().map(|day| day.fetch(connection, request)));
    let subscription_ids = column(all_plans, |plan| &plan.subscription.id);

    // `biased` polls them in this order, so the server runs the statements in this order.
    let (due, oldest, new, commit, settings, events, active) = tokio::join!(
        biased;
        claim_due,
        claim_oldest,
        claim_new,
        transaction.commit(),
        load_settings,
        load_events,
        confirm_active(connection, &subscription_ids),
    );

    let claims = read_rows(due.into_iter().chain(oldest).chain(new))?;
    commit?;
    Ok(TakenDeliveries {
        claims,
        loaded_subscriptions: read_rows(settings)?,
        events: read_rows(events)?,
        active: active?,
    })
}

/// `claim_due.sql` or `claim_oldest.sql`, ready to be sent. Both claim deliveries that already
/// exist.
struct ClaimStatement<'a> {
    /// The plans that take such deliveries. There is at least one.
    plans: Vec<&'a ClaimPlan<'a>>,
    tokens: Vec<Uuid>,
}

impl<'a> ClaimStatement<'a> {
    /// Prepares `statement` for the plans whose `ceiling` is above 0. Returns None if there are
    /// none.
    async fn prepare(
        connection: &Connection,
        statement: Sql,
        all_plans: &'a [ClaimPlan<'a>],
        ceiling: fn(&ClaimPlan<'_>) -> usize,
        used_tokens: &mut Vec<Uuid>,
    ) -> Result<Option<Self>, Error> {
        let plans = Vec::from_iter(all_plans.iter().filter(|plan| ceiling(plan) > 0));
        if plans.is_empty() {
            return Ok(None);
        }

        connection.statement(statement).await?;
        let max_deliveries = plans.iter().map(|plan| ceiling(plan)).sum();
        let tokens = new_tokens(used_tokens, max_deliveries);
        Ok(Some(Self { plans, tokens }))
    }

    /// Runs `claim_due.sql`.
    async fn claim_due(&self, connection: &Connection, request: &TakeRequest<'_>) -> QueryResult {
        let plans = &self.plans;
        connection
            .rows(query!(CLAIM_DUE {
                protocol: request.lease.protocol,
                worker: request.lease.worker,
                lease_seconds: request.lease.length.as_secs_f64(),
                measured_at: plans[0].subscription.measured_at,
                subscription_ids: column(plans, |plan| &plan.subscription.id),
                totals: column(plans, |plan| plan.ceilings.due as i32),
                retries: column(plans, |plan| plan.ceilings.retries as i32),
                first_attempts: column(plans, |plan| plan.ceilings.first_attempts as i32),
                lookaheads: column(plans, |plan| plan.ceilings.lookahead as i32),
                free_windows: column(plans, |plan| plan.room_in_window as i32),
                rates_left: column(plans, |plan| plan.rate_left),
                tokens: self.tokens,
            }))
            .await
    }

    /// Runs `claim_oldest.sql`.
    async fn claim_oldest(
        &self,
        connection: &Connection,
        request: &TakeRequest<'_>,
    ) -> QueryResult {
        let plans = &self.plans;
        connection
            .rows(query!(CLAIM_OLDEST {
                protocol: request.lease.protocol,
                worker: request.lease.worker,
                lease_seconds: request.lease.length.as_secs_f64(),
                measured_at: plans[0].subscription.measured_at,
                subscription_ids: column(plans, |plan| &plan.subscription.id),
                rates_left: column(plans, |plan| plan.rate_left),
                tokens: self.tokens,
            }))
            .await
    }
}

/// `fan_out.sql` for the events of one day, ready to be sent.
struct FanOut<'a> {
    statement: Statement,
    day: Day,
    /// The plans whose next event arrived on `day`. There is at least one.
    plans: Vec<&'a ClaimPlan<'a>>,
    delivery_ids: Vec<DeliveryId>,
    tokens: Vec<Uuid>,
}

impl<'a> FanOut<'a> {
    async fn prepare(
        connection: &Connection,
        day: Day,
        plans: Vec<&'a ClaimPlan<'a>>,
        used_tokens: &mut Vec<Uuid>,
    ) -> Result<Self, Error> {
        let statement = FAN_OUT.prepare(connection, day).await?;

        let max_deliveries = plans.iter().map(|plan| plan.ceilings.new_events).sum();
        Ok(Self {
            statement,
            day,
            plans,
            tokens: new_tokens(used_tokens, max_deliveries),
            delivery_ids: new_ids(max_deliveries),
        })
    }

    /// Creates claimed deliveries for the next events.
    async fn claim(&self, connection: &Connection, request: &TakeRequest<'_>) -> QueryResult {
        let plans = &self.plans;

        // `fan_out.sql` runs later, and overwrites the remaining rate that `claim_due.sql` stored.
        // So subtract the due deliveries here, assuming that `claim_due.sql` has reached its
        // ceiling. It takes fewer only if a delivery was locked or has just finished.
        let free_windows = column(plans, |plan| {
            (plan.room_in_window - plan.ceilings.due) as i32
        });
        let rates_left = column(plans, |plan| {
            plan.rate_left.map(|left| left - plan.ceilings.due as f32)
        });

        connection
            .query(
                &self.statement,
                params!(FAN_OUT {
                    protocol: request.lease.protocol,
                    worker: request.lease.worker,
                    lease_seconds: request.lease.length.as_secs_f64(),
                    measured_at: plans[0].subscription.measured_at,
                    subscription_ids: column(plans, |plan| &plan.subscription.id),
                    sources: column(plans, |plan| &plan.subscription.source),
                    cursors: column(plans, |plan| plan.subscription.cursor),
                    new_events: column(plans, |plan| plan.ceilings.new_events as i32),
                    ordered: column(plans, |plan| plan.subscription.ordered),
                    free_windows,
                    rates_left,
                    delivery_ids: self.delivery_ids,
                    tokens: self.tokens,
                    day: self.day.0,
                    day_start: self.day.start(),
                    day_end: self.day.end(),
                }),
            )
            .await
    }
}

/// `fetch_claimed.sql` for the events of one day, ready to be sent.
struct EventLoad<'a> {
    statement: Statement,
    day: Day,
    /// The subscriptions whose events to load. There is at least one.
    subscriptions: Vec<&'a LockedSubscription>,
}

impl<'a> EventLoad<'a> {
    async fn prepare(
        connection: &Connection,
        day: Day,
        subscriptions: Vec<&'a LockedSubscription>,
    ) -> Result<Self, Error> {
        let statement = FETCH_CLAIMED.prepare(connection, day).await?;
        Ok(Self {
            statement,
            day,
            subscriptions,
        })
    }

    /// Loads the events of the deliveries that this transaction has claimed.
    async fn fetch(&self, connection: &Connection, request: &TakeRequest<'_>) -> QueryResult {
        // One transaction has locked all these subscriptions, so they have the same `began_at`.
        let began_at = self.subscriptions[0].began_at;

        connection
            .query(
                &self.statement,
                params!(FETCH_CLAIMED {
                    subscription_ids: column(&self.subscriptions, |subscription| &subscription.id),
                    began_at,
                    lease_seconds: request.lease.length.as_secs_f64(),
                    day_start: self.day.start(),
                    day_end: self.day.end(),
                    max_body_bytes: request.max_body_bytes as i32,
                }),
            )
            .await
    }
}

/// `load_subscriptions.sql` with its parameter, ready to be sent.
struct SettingsLoad<'a> {
    subscription_ids: &'a [&'a SubscriptionId],
}

impl<'a> SettingsLoad<'a> {
    /// Prepares the statement. Returns None if there is nothing to load.
    async fn prepare(
        connection: &Connection,
        subscription_ids: &'a [&'a SubscriptionId],
    ) -> Result<Option<Self>, Error> {
        if subscription_ids.is_empty() {
            return Ok(None);
        }

        connection.statement(LOAD_SUBSCRIPTIONS).await?;
        Ok(Some(Self { subscription_ids }))
    }

    async fn fetch(&self, connection: &Connection) -> QueryResult {
        let query = query!(LOAD_SUBSCRIPTIONS {
            subscription_ids: self.subscription_ids
        });
        connection.rows(query).await
    }
}

/// Groups the plans that take new events by the day of their next event.
fn by_day_of_next_event<'a>(plans: &'a [ClaimPlan<'a>]) -> BTreeMap<Day, Vec<&'a ClaimPlan<'a>>> {
    // There is no next event if the source's head was raised without new events, as after a
    // failover. The cursor must still move up to the head, and any day will do for that.
    let any_day = Day::containing(OffsetDateTime::UNIX_EPOCH);

    let mut by_day: BTreeMap<Day, Vec<&ClaimPlan<'_>>> = BTreeMap::new();
    for plan in plans.iter().filter(|plan| plan.ceilings.new_events > 0) {
        let day = plan.subscription.day.unwrap_or(any_day);
        by_day.entry(day).or_default().push(plan);
    }
    by_day
}

/// Groups the subscriptions that may get deliveries by the day on which their events probably
/// arrived.
///
/// For new events, the day is known. Otherwise this guesses today, which is right for most due
/// deliveries.
fn by_day_to_load<'a>(plans: &[ClaimPlan<'a>]) -> BTreeMap<Day, Vec<&'a LockedSubscription>> {
    let mut by_day: BTreeMap<Day, Vec<&LockedSubscription>> = BTreeMap::new();
    for plan in plans.iter().filter(|plan| plan.takes_anything()) {
        let subscription = plan.subscription;
        let today = Day::containing(subscription.began_at);
        let day = subscription.day.unwrap_or(today);
        by_day.entry(day).or_default().push(subscription);
    }
    by_day
}

/// Generates a random token for each row (invariant "new token per claim"). Also adds them to
/// `used_tokens` (see [`take`]).
fn new_tokens(used_tokens: &mut Vec<Uuid>, count: usize) -> Vec<Uuid> {
    // `Uuid::new_v4` would make a system call for each token.
    let tokens: Vec<Uuid> = (0..count)
        .map(|_| uuid::Builder::from_random_bytes(rand::random()).into_uuid())
        .collect();

    used_tokens.extend_from_slice(&tokens);
    tokens
}

/// Makes the subscription's newest untried event due before its other untried events, so that the
/// claim takes that event next. Returns false if it finds no such event within `max_steps`.
pub async fn put_newest_first(
    connection: &Connection,
    subscription: &LockedSubscription,
    max_steps: i64,
) -> Result<bool, Error> {
    let query = query!(NEWEST_UNTRIED {
        subscription_id: subscription.id,
        new_events: subscription.new_events,
        max_steps
    });
    let Some(event) = connection.row(query).await? else {
        return Ok(false);
    };
    let source: &str = event.get("source");
    let sequence: i64 = event.get("sequence");
    let day: Day = event.get("day");

    let statement = PUT_FIRST.prepare(connection, day).await?;
    let changed_rows = connection
        .execute(
            &statement,
            params!(PUT_FIRST {
                delivery_id: new_ids(1)[0],
                subscription_id: subscription.id,
                source,
                sequence,
                day_start: day.start(),
                day_end: day.end(),
            }),
        )
        .await?;
    Ok(changed_rows > 0)
}

/// What has become of a delivery that had lost several claims.
#[derive(Debug, Clone, PartialEq)]
pub enum ReclaimOutcome {
    /// This worker has claimed it.
    TakenOver(ClaimedDelivery),
    /// It was given up, because it has reached the limit of lost claims.
    Failed(ClaimedDelivery),
}

/// Takes over at most one delivery that has lost several claims, or gives it up if it has lost
/// `max_losses` in a row. `plans` must not be empty.
pub async fn reclaim(
    connection: &Connection,
    lease: &LeaseTerms,
    plans: &[ClaimPlan<'_>],
    max_losses: i32,
    used_tokens: &mut Vec<Uuid>,
) -> Result<Option<ReclaimOutcome>, Error> {
    let token = new_tokens(used_tokens, 1)[0];
    let lease_seconds = lease.length.as_secs_f64();
    let subscription_ids = column(plans, |plan| &plan.subscription.id);
    let ordered = column(plans, |plan| plan.subscription.ordered);
    let rates_left = column(plans, |plan| plan.rate_left);

    let query = query!(RECLAIM {
        protocol: lease.protocol,
        worker: lease.worker,
        lease_seconds,
        measured_at: plans[0].subscription.measured_at,
        subscription_ids,
        ordered,
        rates_left,
        token,
        max_losses
    });
    let Some(row) = connection.row(query).await? else {
        return Ok(None);
    };

    let delivery = ClaimedDelivery::from_row(&row);
    if row.get("failed") {
        Ok(Some(ReclaimOutcome::Failed(delivery)))
    } else {
        Ok(Some(ReclaimOutcome::TakenOver(delivery)))
    }
}
