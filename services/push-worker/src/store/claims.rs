//! Claims the deliveries of subscriptions whose cursor rows the transaction has locked. Begin with
//! [`take`].

use super::claimed::ClaimedDelivery;
use super::events::FetchedEvent;
use super::subscriptions::{LockedSubscription, StoredSubscription, confirm};
use super::{
    CLAIM_DUE, CONFIRM, Error, FAN_OUT, FETCH_CLAIMED, LOAD_SUBSCRIPTIONS, NEWEST_UNTRIED,
    PASS_TURNS, PUT_FIRST, RECLAIM, column, new_ids,
};
use futures_util::future::join_all;
use hooks_core::db::{Connection, FromRow, Transaction};
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_core::timing::day::Day;
use hooks_core::{params, query};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use time::OffsetDateTime;
use tokio_postgres::{Row, Statement};
use uuid::Uuid;

/// The response to one statement.
type QueryResult = Result<Vec<Row>, Error>;

/// The owner and the length of claims.
#[derive(Debug, Clone)]
pub struct Lease {
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
    /// The name of the worker, which is shown to operators.
    pub worker: String,
    pub length: Duration,
}

/// What a claim may take of one subscription.
#[derive(Debug)]
pub struct Quota {
    pub subscription: LockedSubscription,
    /// How many deliveries the worker has room for.
    pub limit: usize,
    /// How many requests may be open, in all workers.
    pub window: usize,
    /// Whether the queue of scripts has reduced `limit`.
    pub is_limited_by_script: bool,
}

impl Quota {
    /// Returns the quota for `fan_out.sql`. It is kept small, because the worker generates as many
    /// ids and tokens.
    fn fan_out_limit(&self) -> usize {
        let subscription = &self.subscription;
        if subscription.has_due {
            // The statement subtracts what `claim_due.sql` has taken.
            return self.limit;
        }

        let new_events =
            usize::try_from(subscription.newest - subscription.cursor).unwrap_or_default();
        self.limit.min(new_events)
    }
}

/// What to claim and to load for the locked subscriptions.
#[derive(Debug)]
pub struct TakeRequest<'a> {
    pub lease: &'a Lease,
    pub quotas: &'a [Quota],
    /// The subscriptions whose settings the worker does not have, or has in an older version.
    pub to_load: &'a [&'a SubscriptionId],
    /// The size of the largest body to load with the claim.
    pub max_body_bytes: usize,
}

/// The deliveries that [`take`] has claimed, and what it has loaded for them.
#[derive(Debug, Default)]
pub struct CommittedClaim {
    pub claims: Vec<ClaimedDelivery>,
    pub loaded_subscriptions: Vec<StoredSubscription>,
    /// The events of the claims. Those of due deliveries are missing if they are from another day.
    pub events: Vec<FetchedEvent>,
    /// The subscriptions that were active after the commit (invariant
    /// "send only under a valid claim"), with their cursors.
    pub active: HashMap<SubscriptionId, i64>,
}

/// Claims due deliveries and new events, commits, loads the events, and confirms the subscriptions,
/// all in one round trip. Adds every token that it uses to `used_tokens`.
///
/// # Errors
/// If a statement fails. It is then unknown whether the claims were committed.
pub async fn take(
    connection: &Connection,
    transaction: Transaction<'_>,
    request: &TakeRequest<'_>,
    used_tokens: &mut Vec<Uuid>,
) -> Result<CommittedClaim, Error> {
    // Prepare every statement first. One that waited for its preparation would lose its place in
    // the pipeline.
    let due_claim = DueClaim::prepare(connection, request.quotas, used_tokens).await?;
    let mut fan_outs = Vec::new();
    for (day, quotas) in by_day_of_next_event(request.quotas) {
        fan_outs.push(FanOut::prepare(connection, day, &quotas, used_tokens).await?);
    }
    let mut event_loads = Vec::new();
    for (day, subscriptions) in by_day_to_load(request.quotas) {
        event_loads.push(EventLoad::prepare(connection, day, subscriptions).await?);
    }
    let settings_load = SettingsLoad::prepare(connection, request.to_load).await?;
    connection.statement(CONFIRM).await?;

    // Each of these futures sends its statements when it is first polled.
    let claim_due = join_all(due_claim.iter().map(|due| due.claim(connection, request)));
    let claim_new = join_all(fan_outs.iter().map(|day| day.claim(connection, request)));
    let load_settings = join_all(settings_load.iter().map(|load| load.fetch(connection)));
    let load_events = join_all(event_loads.iter().map(|day| day.fetch(connection, request)));
    let subscription_ids = column(request.quotas, |quota| &quota.subscription.id);

    // `biased` polls them in this order, so the server runs the statements in this order.
    let (due_deliveries, new_deliveries, commit, settings, events, active) = tokio::join!(
        biased;
        claim_due,
        claim_new,
        transaction.commit(),
        load_settings,
        load_events,
        confirm(connection, &subscription_ids),
    );

    let claims = read_rows(due_deliveries.into_iter().chain(new_deliveries))?;
    commit?;
    Ok(CommittedClaim {
        claims,
        loaded_subscriptions: read_rows(settings)?,
        events: read_rows(events)?,
        active: active?,
    })
}

/// Reads the rows of several responses, or returns the error of the first statement that failed.
fn read_rows<T: FromRow>(
    responses: impl IntoIterator<Item = QueryResult>,
) -> Result<Vec<T>, Error> {
    let rows: Vec<Vec<Row>> = responses.into_iter().collect::<Result<_, _>>()?;
    rows.iter().flatten().map(T::try_from_row).collect()
}

/// `claim_due.sql` with its parameters, ready to be sent.
struct DueClaim<'a> {
    subscription_ids: Vec<&'a SubscriptionId>,
    quotas: Vec<i32>,
    windows: Vec<i32>,
    has_new_events: Vec<bool>,
    tokens: Vec<Uuid>,
}

impl<'a> DueClaim<'a> {
    /// Prepares the statement. Returns None if no subscription has both due deliveries and room for
    /// them.
    async fn prepare(
        connection: &Connection,
        all_quotas: &'a [Quota],
        used_tokens: &mut Vec<Uuid>,
    ) -> Result<Option<Self>, Error> {
        let quotas: Vec<&Quota> = all_quotas
            .iter()
            .filter(|quota| quota.limit > 0 && quota.subscription.has_due)
            .collect();
        if quotas.is_empty() {
            return Ok(None);
        }

        let max_deliveries = quotas.iter().map(|quota| quota.limit).sum();
        let tokens = new_tokens(used_tokens, max_deliveries);
        connection.statement(CLAIM_DUE).await?;

        Ok(Some(Self {
            subscription_ids: column(&quotas, |quota| &quota.subscription.id),
            quotas: column(&quotas, |quota| quota.limit as i32),
            windows: column(&quotas, |quota| quota.window as i32),
            has_new_events: column(&quotas, |quota| quota.subscription.has_new_events),
            tokens,
        }))
    }

    async fn claim(&self, connection: &Connection, request: &TakeRequest<'_>) -> QueryResult {
        let lease_seconds = request.lease.length.as_secs_f64();
        let query = query!(CLAIM_DUE {
            protocol: request.lease.protocol,
            worker: request.lease.worker,
            lease_seconds,
            subscription_ids: self.subscription_ids,
            quotas: self.quotas,
            windows: self.windows,
            has_new_events: self.has_new_events,
            tokens: self.tokens,
        });
        connection.rows(query).await
    }
}

/// `fan_out.sql` for the events of one day, ready to be sent.
struct FanOut<'a> {
    statement: Statement,
    day: Day,
    subscription_ids: Vec<&'a SubscriptionId>,
    quotas: Vec<i32>,
    windows: Vec<i32>,
    has_due: Vec<bool>,
    delivery_ids: Vec<DeliveryId>,
    tokens: Vec<Uuid>,
}

impl<'a> FanOut<'a> {
    async fn prepare(
        connection: &Connection,
        day: Day,
        quotas: &[&'a Quota],
        used_tokens: &mut Vec<Uuid>,
    ) -> Result<Self, Error> {
        let statement = connection.statement_for_day(FAN_OUT, day).await?;

        let max_deliveries = quotas.iter().map(|quota| quota.fan_out_limit()).sum();
        Ok(Self {
            statement,
            day,
            subscription_ids: column(quotas, |quota| &quota.subscription.id),
            quotas: column(quotas, |quota| quota.fan_out_limit() as i32),
            windows: column(quotas, |quota| quota.window as i32),
            has_due: column(quotas, |quota| quota.subscription.has_due),
            tokens: new_tokens(used_tokens, max_deliveries),
            delivery_ids: new_ids(max_deliveries),
        })
    }

    /// Creates claimed deliveries for the next events.
    async fn claim(&self, connection: &Connection, request: &TakeRequest<'_>) -> QueryResult {
        connection
            .query(
                &self.statement,
                params!(FAN_OUT {
                    protocol: request.lease.protocol,
                    worker: request.lease.worker,
                    lease_seconds: request.lease.length.as_secs_f64(),
                    subscription_ids: self.subscription_ids,
                    quotas: self.quotas,
                    windows: self.windows,
                    has_due: self.has_due,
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
    /// Never empty.
    subscriptions: Vec<&'a LockedSubscription>,
}

impl<'a> EventLoad<'a> {
    async fn prepare(
        connection: &Connection,
        day: Day,
        subscriptions: Vec<&'a LockedSubscription>,
    ) -> Result<Self, Error> {
        let statement = connection.statement_for_day(FETCH_CLAIMED, day).await?;
        Ok(Self {
            statement,
            day,
            subscriptions,
        })
    }

    /// Loads the events of the deliveries that this transaction has claimed.
    async fn fetch(&self, connection: &Connection, request: &TakeRequest<'_>) -> QueryResult {
        // One transaction has locked them all, so they have the same time.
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

/// Groups the subscriptions that have new events, and room for them, by the day of their next
/// event.
fn by_day_of_next_event(quotas: &[Quota]) -> BTreeMap<Day, Vec<&Quota>> {
    // A subscription has no such day if the head of the log was raised without new events. Its
    // cursor must still move up to the head, and any day will do for that.
    let any_day = Day::containing(OffsetDateTime::UNIX_EPOCH);

    let mut by_day: BTreeMap<Day, Vec<&Quota>> = BTreeMap::new();
    for quota in quotas {
        if quota.limit > 0 && quota.subscription.has_new_events {
            let day = quota.subscription.day.unwrap_or(any_day);
            by_day.entry(day).or_default().push(quota);
        }
    }
    by_day
}

/// Groups the subscriptions that may claim by the day on which their events probably arrived.
///
/// The day of new events is known. Most due deliveries are from today.
fn by_day_to_load(quotas: &[Quota]) -> BTreeMap<Day, Vec<&LockedSubscription>> {
    let mut by_day: BTreeMap<Day, Vec<&LockedSubscription>> = BTreeMap::new();
    for quota in quotas.iter().filter(|quota| quota.limit > 0) {
        let subscription = &quota.subscription;
        let today = Day::containing(subscription.began_at);
        let day = subscription.day.unwrap_or(today);
        by_day.entry(day).or_default().push(subscription);
    }
    by_day
}

/// Generates a random token for each row (invariant "new token per claim"). Also adds them to
/// `used_tokens`, which identifies the claims of an interrupted commit.
fn new_tokens(used_tokens: &mut Vec<Uuid>, count: usize) -> Vec<Uuid> {
    // `Uuid::new_v4` would make a system call for each token.
    let tokens: Vec<Uuid> = (0..count)
        .map(|_| uuid::Builder::from_random_bytes(rand::random()).into_uuid())
        .collect();

    used_tokens.extend_from_slice(&tokens);
    tokens
}

/// How many deliveries of a subscription were replaced while its turns were passed (invariant
/// "the newest event wins").
#[derive(Debug, FromRow)]
pub struct Replacements {
    pub subscription_id: SubscriptionId,
    /// The name of the subscription.
    pub name: String,
    pub count: i64,
}

/// `pass_turns.sql` with its parameters, ready to be sent.
#[derive(Debug)]
pub struct TurnPass {
    subscription_ids: Vec<SubscriptionId>,
    debounced_ids: Vec<SubscriptionId>,
}

impl TurnPass {
    /// Prepares the statement. Returns None if no subscription has keys.
    pub async fn prepare(connection: &Connection, quotas: &[Quota]) -> Result<Option<Self>, Error> {
        // This includes those for which `pick.sql` saw no changed key, because it looked before it
        // had the lock.
        let subscription_ids: Vec<SubscriptionId> = quotas
            .iter()
            .filter(|quota| quota.subscription.has_key)
            .map(|quota| quota.subscription.id.clone())
            .collect();
        if subscription_ids.is_empty() {
            return Ok(None);
        }

        let debounced_ids = quotas
            .iter()
            .filter(|quota| quota.subscription.is_debounced)
            .map(|quota| quota.subscription.id.clone())
            .collect();
        connection.statement(PASS_TURNS).await?;
        Ok(Some(Self {
            subscription_ids,
            debounced_ids,
        }))
    }

    /// Gives the turn to the next delivery of each ordering key in `changed_keys` (invariant
    /// "one request per key"). Sends everything when it is first polled.
    pub async fn run(
        &self,
        connection: &Connection,
        protocol: i32,
    ) -> Result<Vec<Replacements>, Error> {
        let query = query!(PASS_TURNS {
            protocol,
            subscription_ids: self.subscription_ids,
            debounced_ids: self.debounced_ids,
        });

        // If the first pass takes a turn away, the second gives it to another delivery. Asking
        // whether it is needed would cost more than running it.
        let (first, second) = tokio::join!(
            biased;
            connection.rows(query),
            connection.rows(query),
        );
        read_rows([first, second])
    }
}

/// Lets the claim that follows begin with the newest untried event. Returns false if there is none
/// that may start now.
pub async fn put_newest_first(
    connection: &Connection,
    subscription: &LockedSubscription,
) -> Result<bool, Error> {
    let query = query!(NEWEST_UNTRIED {
        subscription_id: subscription.id,
        newest_sequence: subscription.newest
    });
    let Some(event) = connection.row(query).await? else {
        return Ok(false);
    };
    let source: &str = event.get("source");
    let sequence: i64 = event.get("sequence");
    let day: Day = event.get("day");

    let statement = connection.statement_for_day(PUT_FIRST, day).await?;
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
    /// It has reached the limit of lost claims.
    Failed(ClaimedDelivery),
}

/// Takes over at most one delivery that has lost several claims. After `max_losses` in a row, it
/// fails instead.
pub async fn reclaim(
    connection: &Connection,
    lease: &Lease,
    subscription_ids: &[&SubscriptionId],
    max_losses: i32,
    used_tokens: &mut Vec<Uuid>,
) -> Result<Option<ReclaimOutcome>, Error> {
    let token = new_tokens(used_tokens, 1)[0];
    let lease_seconds = lease.length.as_secs_f64();
    let query = query!(RECLAIM {
        protocol: lease.protocol,
        worker: lease.worker,
        lease_seconds,
        subscription_ids,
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
