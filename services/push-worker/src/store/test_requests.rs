//! Starts and finishes test requests, which an operator sends to check a subscription's receiver.

use super::subscriptions::StoredSubscription;
use super::{Error, FINISH_TEST, POSTPONE_TEST, START_TESTS, whole_millis};
use crate::work::result::AttemptResult;
use hooks_postgres::{Connection, FromRow, query};
use std::time::Duration;
use time::OffsetDateTime;

/// A test request that this worker has started.
#[derive(Debug, FromRow)]
pub struct TestRequest {
    #[from_row(rename = "test_id")]
    pub id: String,
    pub requested_at: OffsetDateTime,
    #[from_row(flatten)]
    pub subscription: StoredSubscription,
}

/// Claims at most `limit` test requests that no worker has started.
pub async fn start_tests(connection: &Connection, limit: usize) -> Result<Vec<TestRequest>, Error> {
    let max_tests = limit as i64;
    connection
        .poll_list(query!(START_TESTS { max_tests }))
        .await
}

/// Lets any worker start the test again.
pub async fn postpone_test(connection: &Connection, id: &str) -> Result<(), Error> {
    connection.run(query!(POSTPONE_TEST { id })).await?;
    Ok(())
}

/// Stores the result of a test, for which the operator is waiting.
pub async fn finish_test(
    connection: &Connection,
    id: &str,
    result: &AttemptResult,
    duration: Duration,
    has_provider_signature: bool,
) -> Result<(), Error> {
    connection
        .run(query!(FINISH_TEST {
            id,
            outcome: result.outcome,
            status: result.status.map(i32::from),
            response: result.stored_response(),
            error: result.error,
            admin_error: result.admin_error,
            error_kind: result.error_kind,
            duration_ms: whole_millis(duration),
            has_provider_signature,
        }))
        .await?;
    Ok(())
}
