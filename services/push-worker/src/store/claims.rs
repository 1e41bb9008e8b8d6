//! Claims deliveries and returns claims.

use super::*;
use hooks_core::day::Day;
use hooks_core::db::{FromRow, transaction};
use hooks_push::settings::StoredSettings;
use std::collections::HashMap;
use std::time::Duration;
use time::OffsetDateTime;
use uuid::Uuid;

/// Which subscriptions to select. `pick.sql` explains the parameters.
#[derive(Debug, Clone)]
pub struct Pick<'a> {
    pub protocol: i32,
    pub paused_sources: &'a [String],
    pub skip: &'a [String],
    pub limit: i64,
    pub only_proven: bool,
    pub min_due: OffsetDateTime,
}

/// A row of `subscription_definitions`.
#[derive(Debug, Clone, FromRow)]
pub struct StoredDefinition {
    pub id: String,
    pub source: String,
    #[from_row(rename = "settings")]
    pub stored: StoredSettings,
    /// The locations that the source's verifiers have used.
    pub credentials: Vec<String>,
    pub scheme_headers: Vec<String>,
    pub secret: Vec<u8>,
    pub previous_secret: Option<Vec<u8>>,
    pub renew_after: serde_json::Value,
    pub for_renewal: Option<Vec<u8>>,
    pub configured_at: Option<OffsetDateTime>,
    pub updated_at: OffsetDateTime,
    pub read_at: OffsetDateTime,
}

/// A subscription whose cursor row is locked.
#[derive(Debug, Clone, FromRow)]
pub struct Picked {
    pub id: String,
    #[from_row(flatten)]
    pub definition: StoredDefinition,
    pub strikes: i32,
    pub proven: bool,
    pub failing: bool,
    pub has_due: bool,
    pub has_more: bool,
    /// The sequence number of the source's newest event.
    pub newest: i64,
    /// The day of the next event, if there is one.
    pub day: Option<Day>,
}

impl Picked {
    /// Whether there were no recent failures.
    pub fn is_healthy(&self) -> bool {
        self.proven && self.strikes == 0 && !self.failing
    }
}

/// How many deliveries each subscription may start.
pub type Quotas = HashMap<String, usize>;

/// The limits and the owner of a claim.
#[derive(Debug, Clone)]
pub struct Limits<'a> {
    pub protocol: i32,
    pub worker: &'a str,
    pub lease: Duration,
    /// The total number of deliveries.
    pub budget: usize,
    /// Subscriptions without a quota get nothing.
    pub quotas: &'a Quotas,
    pub min_due: OffsetDateTime,
}

impl Limits<'_> {
    fn lease_seconds(&self) -> f64 {
        self.lease.as_secs_f64()
    }

    fn each_of(&self, subscriptions: &[String]) -> Vec<i32> {
        let quotas =
            subscriptions.iter().map(|id| self.quotas.get(id).copied().unwrap_or_default().min(self.budget));
        quotas.map(|quota| i32::try_from(quota).unwrap_or(i32::MAX)).collect()
    }
}

/// A delivery that this worker holds until its lease ends.
#[derive(Debug, Clone, PartialEq, FromRow)]
pub struct Claimed {
    pub id: String,
    #[from_row(rename = "subscription_id")]
    pub subscription: String,
    pub source: String,
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    pub attempts: i32,
    /// How much of the retry schedule the current cycle has used up, including turns without a request.
    pub spent: i32,
    #[from_row(rename = "claim_token")]
    pub token: Uuid,
    pub replayed: bool,
    /// When it became due.
    pub due: OffsetDateTime,
    /// The number of consecutive lost claims before this one.
    pub lost_claims: i32,
}

impl Claimed {
    /// Whether this claim was made alone (L11).
    pub fn is_alone(&self) -> bool {
        self.lost_claims > 1
    }
}

/// Selects subscriptions with work and locks their cursor rows.
pub async fn pick(session: &Session, pick: &Pick<'_>) -> Result<Vec<Picked>, Error> {
    let Pick { protocol, paused_sources, skip, limit, only_proven, min_due } = pick;
    session.list(PICK, &[protocol, paused_sources, skip, limit, only_proven, min_due]).await
}

/// Claims due retries, and claims that were lost once. `tokens` has one token for each row of the budget.
pub async fn claim_due(
    session: &Session,
    limits: &Limits<'_>,
    subscriptions: &[String],
    tokens: &[Uuid],
) -> Result<Vec<Claimed>, Error> {
    session
        .list(
            CLAIM_DUE,
            &[
                &limits.protocol,
                &subscriptions,
                &limits.each_of(subscriptions),
                &tokens,
                &limits.lease_seconds(),
                &limits.worker,
                &limits.min_due,
                &(limits.budget as i64),
            ],
        )
        .await
}

/// A delivery that had lost several claims.
#[derive(Debug, Clone, PartialEq)]
pub enum Reclaimed {
    Claimed(Claimed),
    /// It has reached the limit of lost claims.
    Failed(Claimed),
}

/// Takes over at most one delivery that has lost several claims. After `ceiling` consecutive losses, it fails instead.
pub async fn reclaim(
    session: &Session,
    limits: &Limits<'_>,
    subscriptions: &[String],
    token: Uuid,
    ceiling: i32,
) -> Result<Option<Reclaimed>, Error> {
    let row = session
        .row(
            RECLAIM,
            &[&limits.protocol, &subscriptions, &token, &limits.lease_seconds(), &limits.worker, &ceiling],
        )
        .await?;
    Ok(row.map(|row| {
        let delivery = Claimed::from_row(&row);
        if row.get("failed") { Reclaimed::Failed(delivery) } else { Reclaimed::Claimed(delivery) }
    }))
}

/// Creates claimed deliveries for the next events of one day, and moves the cursors.
pub async fn fan_out(
    session: &Session,
    limits: &Limits<'_>,
    subscriptions: &[String],
    day: Day,
    ids: &[String],
    tokens: &[Uuid],
) -> Result<Vec<Claimed>, Error> {
    let statement = session.statement_on(FAN_OUT, day).await?;
    let rows = session
        .query(
            &statement,
            &[
                &limits.protocol,
                &subscriptions,
                &limits.each_of(subscriptions),
                &ids,
                &tokens,
                &limits.lease_seconds(),
                &limits.worker,
                &day.0,
                &day.start(),
                &day.end(),
                &(limits.budget as i32),
            ],
        )
        .await?;
    rows.iter().map(Claimed::try_from_row).collect()
}

/// Returns the subscriptions whose claims may be sent now.
pub async fn confirm(session: &Session, subscriptions: &[&str]) -> Result<Vec<String>, Error> {
    let rows = session.rows(CONFIRM, &[&subscriptions]).await?;
    Ok(rows.iter().map(|row| row.get("subscription_id")).collect())
}

/// Returns unsent claims. The result is how many were still valid.
pub async fn give_back(session: &Session, ids: &[String], tokens: &[Uuid]) -> Result<usize, Error> {
    Ok(session.rows(GIVE_BACK, &[&ids, &tokens]).await?.len())
}

/// Returns the claims of an interrupted commit. Waits until it has either succeeded or failed.
pub async fn give_back_unknown(
    session: &Session,
    subscriptions: &[String],
    tokens: &[Uuid],
) -> Result<usize, Error> {
    transaction(session, async {
        session.rows(LOCK_CURSORS, &[&subscriptions]).await?;
        Ok(session.rows(GIVE_BACK_UNKNOWN, &[&subscriptions, &tokens]).await?.len())
    })
    .await
}

/// Marks deliveries as failed whose event no longer exists. Returns the ids of those whose claim was still valid.
pub async fn fail_unsent(session: &Session, claims: &[Claimed], failure: &str) -> Result<Vec<String>, Error> {
    let (ids, tokens): (Vec<&str>, Vec<Uuid>) =
        claims.iter().map(|claim| (claim.id.as_str(), claim.token)).unzip();
    let subscriptions: Vec<&str> = claims.iter().map(|claim| claim.subscription.as_str()).collect();
    let failures = vec![failure; ids.len()];
    let rows =
        failing(session, &subscriptions, session.rows(FAIL_UNSENT, &[&ids, &tokens, &failures])).await?;
    Ok(rows.iter().map(|row| row.get("id")).collect())
}

/// Disables a subscription with a column that this build cannot use, so that operators see it.
pub async fn disable_unusable(session: &Session, subscription: &str, column: &str) -> Result<(), Error> {
    log::error!(subscription; "disabling the subscription, because its setting `{column}` cannot be read");
    let reason = format!("its setting `{column}` cannot be read: set it again");
    session.run(DISABLE, &[&subscription, &reason]).await.map(drop)
}
