//! The tests that operators request.

use super::*;
use crate::attempt::deliver::Ended;
use std::time::Duration;
use time::OffsetDateTime;

/// A test that this worker has started.
#[derive(Debug, FromRow)]
pub struct Test {
    #[from_row(rename = "test_id")]
    pub id: String,
    pub requested_at: OffsetDateTime,
    #[from_row(flatten)]
    pub definition: StoredDefinition,
}

pub async fn start_tests(connection: &Connection, limit: usize) -> Result<Vec<Test>, Error> {
    connection.list(START_TESTS, &[&(limit as i64)]).await
}

/// Lets any worker start the test again.
pub async fn postpone_test(connection: &Connection, id: &str) -> Result<(), Error> {
    connection.run(POSTPONE_TEST, &[&id]).await.map(drop)
}

pub async fn finish_test(
    connection: &Connection,
    id: &str,
    ended: &Ended,
    duration: Duration,
    has_provider_signature: bool,
) -> Result<(), Error> {
    let (outcome, status) = (ended.outcome, ended.status.map(i32::from));
    let millis = i32::try_from(duration.as_millis()).unwrap_or(i32::MAX);
    let response = Some(&ended.response).filter(|response| !response.is_empty());
    connection
        .run(
            FINISH_TEST,
            &[
                &id,
                &outcome,
                &status,
                &ended.error,
                &millis,
                &response,
                &has_provider_signature,
                &ended.error_kind,
            ],
        )
        .await
        .map(drop)
}
