//! Ends claims for which no request was sent. A delivery changes only if it still has the token
//! (invariant "the token decides ownership").

use super::claimed::ClaimedDelivery;
use super::{
    CANCEL, CANCEL_ERASED, Error, FAIL_UNSENT, RELEASE, RELEASE_INTERRUPTED, lock_cursors,
    under_cursor_locks,
};
use hooks_core::event::delivery::{DeliveryId, FailureReason, SubscriptionId};
use hooks_postgres::{Connection, query, transaction};
use uuid::Uuid;

/// Releases claims, so that their deliveries are due again. Returns how many claims were still
/// valid.
pub async fn release(connection: &Connection, claims: &[ClaimedDelivery]) -> Result<usize, Error> {
    let (delivery_ids, tokens) = ids_and_tokens(claims);
    let query = query!(RELEASE {
        delivery_ids,
        tokens
    });
    let rows = connection.rows(query).await?;
    Ok(rows.len())
}

/// Cancels deliveries at their script's request. Returns how many claims were still valid.
pub async fn cancel(connection: &Connection, claims: &[ClaimedDelivery]) -> Result<usize, Error> {
    let (delivery_ids, tokens) = ids_and_tokens(claims);
    let query = query!(CANCEL {
        delivery_ids,
        tokens
    });
    let rows = connection.rows(query).await?;
    Ok(rows.len())
}

/// Cancels deliveries whose events were erased.
pub async fn cancel_erased(
    connection: &Connection,
    claims: &[ClaimedDelivery],
) -> Result<(), Error> {
    let (delivery_ids, tokens) = ids_and_tokens(claims);
    let query = query!(CANCEL_ERASED {
        delivery_ids,
        tokens
    });
    connection.run(query).await?;
    Ok(())
}

/// Releases the claims of a commit whose outcome is unknown. Returns how many it has released.
pub async fn release_interrupted(
    connection: &Connection,
    subscription_ids: &[SubscriptionId],
    tokens: &[Uuid],
) -> Result<usize, Error> {
    transaction(connection, async {
        // This waits until the interrupted commit has either succeeded or failed.
        lock_cursors(connection, subscription_ids).await?;

        let query = query!(RELEASE_INTERRUPTED {
            subscription_ids,
            tokens
        });
        let rows = connection.rows(query).await?;
        Ok(rows.len())
    })
    .await
}

/// Gives up deliveries whose event no longer exists. Returns the ids of the deliveries whose claim
/// was still valid.
pub async fn fail_unsent(
    connection: &Connection,
    claims: &[ClaimedDelivery],
    failure: FailureReason,
) -> Result<Vec<DeliveryId>, Error> {
    let subscriptions: Vec<_> = claims.iter().map(|claim| &claim.subscription).collect();
    let (delivery_ids, tokens) = ids_and_tokens(claims);
    let failures = vec![failure; claims.len()];

    let query = query!(FAIL_UNSENT {
        delivery_ids,
        tokens,
        failures
    });
    let update = connection.rows(query);
    let rows = under_cursor_locks(connection, &subscriptions, update).await?;
    Ok(rows.iter().map(|row| row.get("id")).collect())
}

fn ids_and_tokens(claims: &[ClaimedDelivery]) -> (Vec<&DeliveryId>, Vec<Uuid>) {
    claims.iter().map(|claim| (&claim.id, claim.token)).unzip()
}
