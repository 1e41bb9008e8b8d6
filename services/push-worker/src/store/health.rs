//! The health of receivers, and the incidents that follow from it.

use super::*;
use std::time::Duration;
use tokio_postgres::types::ToSql;

/// What a batch of tries says about a receiver.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Health {
    /// Whether any attempt succeeded.
    pub succeeded: bool,
    /// The last try, if it failed.
    pub failure: Option<LastFailure>,
    /// Timeouts and refused connections since the last response.
    pub strikes: i32,
    /// Whether the receiver responded with an error status after the last success.
    pub answered: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LastFailure {
    pub status: Option<u16>,
    pub error: Option<String>,
}

/// When to open the circuit of a receiver, and when to disable a subscription.
#[derive(Debug, Clone, Copy)]
pub struct HealthRules {
    pub open_after: i32,
    pub first_pause: Duration,
    pub longest_pause: Duration,
    pub disable_after: Duration,
}

/// Updates the health of receivers, and disables the subscriptions that have failed for too long. Returns those that have
/// recovered from an outage.
pub async fn update_health(
    session: &Session,
    rules: &HealthRules,
    health: &[(String, Health)],
) -> Result<Vec<String>, Error> {
    let ids: Vec<&str> = health.iter().map(|(id, _)| id.as_str()).collect();
    let succeeded: Vec<bool> = health.iter().map(|(_, one)| one.succeeded).collect();
    let strikes: Vec<i32> = health.iter().map(|(_, one)| one.strikes).collect();
    let answered: Vec<bool> = health.iter().map(|(_, one)| one.answered).collect();
    let failures = || health.iter().map(|(_, one)| one.failure.as_ref());
    let failed: Vec<bool> = failures().map(|last| last.is_some()).collect();
    let statuses: Vec<Option<i32>> = failures().map(|last| last?.status.map(i32::from)).collect();
    let errors: Vec<Option<&str>> = failures().map(|last| last?.error.as_deref()).collect();
    transaction(session, async {
        session.rows(LOCK_CURSORS, &[&ids]).await?;
        let params: [&(dyn ToSql + Sync); 11] = [
            &ids,
            &succeeded,
            &strikes,
            &answered,
            &rules.open_after,
            &rules.first_pause.as_secs_f64(),
            &rules.longest_pause.as_secs_f64(),
            &rules.disable_after.as_secs_f64(),
            &failed,
            &statuses,
            &errors,
        ];
        let mut recovered = Vec::new();
        for row in session.rows(UPDATE_HEALTH, &params).await? {
            let id: String = row.get("subscription_id");
            if row.get("recovered") {
                recovered.push(id);
            } else {
                session.run(DISABLE, &[&id, &"failing"]).await?;
            }
        }
        Ok(recovered)
    })
    .await
}

/// The names of the subscriptions that have been failing longest, with the seconds since the first failure.
pub async fn failing_longest(session: &Session) -> Result<Vec<(String, f64)>, Error> {
    Ok(session.rows(FAILING, &[]).await?.iter().map(|row| (row.get("name"), row.get("seconds"))).collect())
}

/// Opens or closes one incident. Returns the type and the subject of its event, or None if there is none.
pub async fn report_incident(session: &Session, public_url: Option<&str>) -> Result<Option<String>, Error> {
    let event_id = ids::event_id(time::OffsetDateTime::now_utc());
    Ok(session.row(REPORT_INCIDENT, &[&event_id, &public_url]).await?.and_then(|row| row.get("reported")))
}
