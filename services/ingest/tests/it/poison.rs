//! One bad event must not fail its batch, and failed events must not be acknowledged.

use crate::support::poison::{
    OUT_OF_MEMORY, as_one_batch, behind_a_proxy, fail_large_bodies, harmless, wait_for_alert,
};
use futures_util::future::join_all;

const KILLED: &str = "perform pg_terminate_backend(pg_backend_pid()); perform pg_sleep(1)";

#[tokio::test]
async fn webhook_that_fails_alone_lets_others_pass_and_is_tried_again() {
    let checks = [OUT_OF_MEMORY, KILLED].map(async |failure| {
        let (relay, proxy) = behind_a_proxy("30s").await;
        let large = fail_large_bodies(&relay, failure).await;

        let responses = as_one_batch(&relay, &proxy, &[harmless(1).0, large, harmless(2).0]).await;
        let statuses: Vec<_> = responses.iter().map(|response| response.status).collect();
        assert_eq!(statuses, [200, 503, 200], "{failure}");
        wait_for_alert(&relay, "It still holds 1 webhook").await;

        // A stopping process does not wait for the end of the pause.
        relay.db.execute("drop trigger fail on events", &[]).await;
        relay.stop().await;
        let sequence = "select max(sequence)::text from events where provider_id = 'large'";
        relay.db.wait_for(sequence, "4").await;
    });
    join_all(checks).await;
}
