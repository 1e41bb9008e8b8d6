//! Requests a replay as the inspector does.

use super::TestApp;

pub async fn insert_request(relay: &TestApp, source: &str, sequence: i64) {
    relay
        .db
        .execute(
            "with head as (
                 update replay_head set last_number = last_number + 1 returning last_number)
             insert into replay_requests (number, source, sequence, received_at)
             select last_number, $1, $2,
                 coalesce((select received_at from events where source = $1 and sequence = $2),
                     now())
             from head",
            &[&source, &sequence],
        )
        .await;
}

pub async fn request_replay(relay: &TestApp, source: &str, sequence: i64) {
    insert_request(relay, source, sequence).await;
    relay.writer.notify("!replay").await;
}
