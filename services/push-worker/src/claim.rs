//! Claims deliveries. A claim is a transaction that locks cursor rows, claims what can start now, and commits. A worker
//! claims no more than it can start at once (L8), and divides that evenly between subscriptions.

use crate::store::{self, Claimed, Limits, Pick, Picked, Quotas, Reclaimed};
use hooks_core::day::Day;
use hooks_core::db::{Session, Transaction};
use hooks_core::ids;
use std::collections::{BTreeMap, HashSet};
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use uuid::Uuid;

/// The maximum number of subscriptions in one claim.
const MAX_SUBSCRIPTIONS: usize = 64;
/// The maximum number of deliveries per subscription in one claim. The worker sends these while the database claims
/// more. With one large claim, each would wait for the other.
const MAX_EACH: usize = 100;
/// A claim with this many deliveries, beyond one per subscription, means load. With a small number, the events that
/// arrive during one pause would always cause the next.
const LOAD: usize = 32;
/// How often a claim tries other subscriptions if none of the selected ones can start a delivery.
const ROUNDS: usize = 8;
/// The first two losses do not count towards the limit, because other deliveries of the same worker may have caused
/// them. Later claims are made alone.
const SHARED_LOSSES: u32 = 2;

/// What a worker wants to claim.
#[derive(Debug, Clone)]
pub struct ClaimRequest {
    /// The worker's version of the claim protocol (L12).
    pub protocol: i32,
    /// The name of the worker, which is shown to operators.
    pub worker: String,
    pub lease: Duration,
    /// How many deliveries the worker can start now.
    pub budget: usize,
    /// Whether to claim only for subscriptions whose last attempt succeeded.
    pub only_proven: bool,
    pub unproven: Unproven,
    /// Whether to take over a delivery that has lost several claims. A worker holds only one of these at a time (L11).
    pub may_reclaim: bool,
    /// After how many lost claims made alone a delivery fails.
    pub max_lost_claims: u32,
    pub paused_sources: Vec<String>,
    /// Subscriptions that recently had nothing to start.
    pub skip: Vec<String>,
    /// Ignore deliveries that were due before this time. This is an optimisation, see `pick.sql`.
    pub min_due: OffsetDateTime,
}

/// Limits for subscriptions whose last attempt did not succeed. Each of them may hold one delivery.
#[derive(Debug, Clone)]
pub struct Unproven {
    /// Those that hold a delivery already.
    pub holding: HashSet<String>,
    /// How many more deliveries all of them together may hold.
    pub more: usize,
}

/// The result of a committed claim.
#[derive(Debug)]
pub struct Batch {
    /// A time before the claim. No lease ends before this time plus its length.
    pub started: Instant,
    pub claims: Vec<Claimed>,
    pub subscriptions: BTreeMap<String, Picked>,
    /// Subscriptions that could start nothing.
    pub idle: Vec<String>,
    /// Deliveries that failed because they lost too many claims.
    pub failed: Vec<Claimed>,
    /// The earliest due time of the claimed retries.
    pub earliest_due: Option<OffsetDateTime>,
}

/// A failed claim.
#[derive(Debug)]
pub struct ClaimError {
    pub error: tokio_postgres::Error,
    /// Set if the commit was sent and its outcome is unknown.
    pub unknown: Option<Unknown>,
}

/// Where to find the claims of an interrupted commit.
#[derive(Debug, Clone)]
pub struct Unknown {
    pub subscriptions: Vec<String>,
    pub tokens: Vec<Uuid>,
}

impl From<tokio_postgres::Error> for ClaimError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self { error, unknown: None }
    }
}

/// Claims deliveries. If the selected subscriptions can start nothing, tries others. After an error, the session is not
/// in a transaction, unless the connection is lost.
pub async fn claim(session: &Session, request: &ClaimRequest) -> Result<Batch, ClaimError> {
    let mut request = request.clone();
    let mut idle = Vec::new();
    for _ in 0..ROUNDS {
        let mut batch = claim_once(session, &request).await?;
        let try_others = batch.claims.is_empty() && batch.failed.is_empty() && !batch.idle.is_empty();
        request.skip.extend_from_slice(&batch.idle);
        idle.append(&mut batch.idle);
        if !try_others {
            batch.idle = idle;
            return Ok(batch);
        }
    }
    Ok(Batch { idle, ..Batch::empty() })
}

async fn claim_once(session: &Session, request: &ClaimRequest) -> Result<Batch, ClaimError> {
    let mut batch = Batch::empty();
    let pick = Pick {
        protocol: request.protocol,
        paused_sources: &request.paused_sources,
        skip: &request.skip,
        limit: request.budget.min(MAX_SUBSCRIPTIONS) as i64,
        only_proven: request.only_proven,
        min_due: request.min_due,
    };
    let (begun, picked) = tokio::join!(Transaction::begin(session), store::pick(session, &pick));
    let transaction = begun?;
    let picked = match picked {
        Ok(picked) if !picked.is_empty() => picked,
        other => {
            transaction.rollback().await?;
            return other.map(|_| batch).map_err(Into::into);
        }
    };
    let mut tokens = Vec::new();
    if let Err(error) = take(session, request, &picked, &mut batch, &mut tokens).await {
        let _ = transaction.rollback().await;
        return Err(error.into());
    }
    if let Err(error) = transaction.commit().await {
        let subscriptions = picked.into_iter().map(|one| one.id).collect();
        return Err(ClaimError { error, unknown: Some(Unknown { subscriptions, tokens }) });
    }
    batch.keep(picked);
    Ok(batch)
}

/// Claims, in this order: one delivery that has lost several claims, due retries with claims that were lost once, and
/// new events. Runs between the locks and the commit.
async fn take(
    session: &Session,
    request: &ClaimRequest,
    picked: &[Picked],
    batch: &mut Batch,
    tokens: &mut Vec<Uuid>,
) -> Result<(), tokio_postgres::Error> {
    let mut quotas = quotas_for(request, picked);
    for one in picked {
        if let Some(column) = &one.definition.stored.unusable {
            store::disable_unusable(session, &one.id, column).await?;
            quotas.remove(&one.id);
        }
    }
    // Each statement gets this many tokens, so it is no more than the subscriptions can take.
    let wanted = picked
        .iter()
        .map(|one| (one.definition.stored.settings.max_in_flight as usize).clamp(1, MAX_EACH))
        .sum();
    let mut left = request.budget.min(wanted);
    let due: Vec<String> = picked
        .iter()
        .filter(|one| one.has_due && one.definition.stored.unusable.is_none())
        .map(|one| one.id.clone())
        .collect();
    if request.may_reclaim && !due.is_empty() {
        let (token, ceiling) = (new_tokens(tokens, 1)[0], (request.max_lost_claims + SHARED_LOSSES) as i32);
        match store::reclaim(session, &request.limits(1, &quotas), &due, token, ceiling).await? {
            Some(Reclaimed::Claimed(claimed)) => {
                left -= 1;
                deduct(&mut quotas, std::slice::from_ref(&claimed));
                batch.claims.push(claimed);
            }
            Some(Reclaimed::Failed(delivery)) => {
                // The failure may have disabled the subscription.
                quotas.remove(&delivery.subscription);
                batch.failed.push(delivery);
            }
            None => {}
        }
    }
    let due: Vec<String> = due.into_iter().filter(|id| quotas.contains_key(id)).collect();
    if left > 0 && !due.is_empty() {
        let minted = new_tokens(tokens, left);
        let claimed = store::claim_due(session, &request.limits(left, &quotas), &due, &minted).await?;
        batch.earliest_due = claimed.iter().map(|claim| claim.due).min();
        left -= claimed.len();
        deduct(&mut quotas, &claimed);
        batch.claims.extend(claimed);
    }
    for (day, subscriptions) in by_day(picked, &quotas) {
        if left == 0 {
            break;
        }
        let minted = new_tokens(tokens, left);
        let ids = new_ids(left);
        let limits = request.limits(left, &quotas);
        let created = store::fan_out(session, &limits, &subscriptions, day, &ids, &minted).await?;
        left -= created.len();
        batch.claims.extend(created);
    }
    Ok(())
}

/// Divides the budget evenly between subscriptions. Those whose last attempt did not succeed get one delivery and a
/// share of [`Unproven::more`]. Omits subscriptions that may start nothing.
fn quotas_for(request: &ClaimRequest, picked: &[Picked]) -> Quotas {
    let each = (request.budget / picked.len()).clamp(1, MAX_EACH);
    let unproven = picked.iter().filter(|one| !one.proven).count().max(1);
    let quotas = picked.iter().map(|one| {
        let first = usize::from(!request.unproven.holding.contains(&one.id));
        let allowed = if one.proven { each } else { first.saturating_add(request.unproven.more / unproven) };
        (one.id.clone(), each.min(allowed))
    });
    quotas.filter(|(_, quota)| *quota > 0).collect()
}

/// Subtracts claims from the quotas.
fn deduct(quotas: &mut Quotas, claimed: &[Claimed]) {
    for claim in claimed {
        if let Some(left) = quotas.get_mut(&claim.subscription) {
            *left = left.saturating_sub(1);
        }
    }
    quotas.retain(|_, left| *left > 0);
}

/// Groups subscriptions with new events by the day of their next event. If there is no such day, the head of the log
/// was raised without new events. The cursor must still move up to it, and any day will do for that.
fn by_day(picked: &[Picked], quotas: &Quotas) -> BTreeMap<Day, Vec<String>> {
    let mut days: BTreeMap<Day, Vec<String>> = BTreeMap::new();
    for one in picked.iter().filter(|one| one.has_more && quotas.contains_key(&one.id)) {
        let day = one.day.unwrap_or(Day::of(OffsetDateTime::UNIX_EPOCH));
        days.entry(day).or_default().push(one.id.clone());
    }
    days
}

/// Generates a random token for each row (L2). Adds them to `all`, which identifies the claims of an interrupted
/// commit.
fn new_tokens(all: &mut Vec<Uuid>, count: usize) -> Vec<Uuid> {
    // `Uuid::new_v4` makes a system call for each token.
    let token = |_| uuid::Builder::from_random_bytes(rand::random()).into_uuid();
    let minted: Vec<Uuid> = (0..count).map(token).collect();
    all.extend_from_slice(&minted);
    minted
}

fn new_ids(count: usize) -> Vec<String> {
    let now = OffsetDateTime::now_utc();
    let mut ids: Vec<String> = (0..count).map(|_| ids::delivery_id(now)).collect();
    // An index grows most cheaply at its end.
    ids.sort_unstable();
    ids
}

impl ClaimRequest {
    fn limits<'a>(&'a self, budget: usize, quotas: &'a Quotas) -> Limits<'a> {
        Limits {
            protocol: self.protocol,
            worker: &self.worker,
            lease: self.lease,
            budget,
            quotas,
            min_due: self.min_due,
        }
    }
}

impl Batch {
    /// Whether this claim has taken many new events, and has left none waiting.
    pub fn keeps_up_with_load(&self) -> bool {
        let has_newest = |one: &Picked| {
            let mut own = self.claims.iter().filter(|claim| claim.subscription == one.id);
            !one.has_due && own.any(|claim| claim.sequence >= one.newest)
        };
        self.claims.len() >= self.subscriptions.len() + LOAD
            && self.subscriptions.len() < MAX_SUBSCRIPTIONS
            && self.subscriptions.values().all(has_newest)
    }

    fn empty() -> Self {
        Self {
            started: Instant::now(),
            claims: Vec::new(),
            subscriptions: BTreeMap::new(),
            idle: Vec::new(),
            failed: Vec::new(),
            earliest_due: None,
        }
    }

    fn keep(&mut self, picked: Vec<Picked>) {
        for one in picked {
            if self.claims.iter().any(|claim| claim.subscription == one.id) {
                self.subscriptions.insert(one.id.clone(), one);
            } else {
                self.idle.push(one.id);
            }
        }
    }
}
