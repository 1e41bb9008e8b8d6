//! Requests whose stored heads can be told apart.

use super::hub;
use hooks_testkit::relay::Relay;
use hooks_testkit::sign::Headers;

pub fn marked(id: &str, body: &[u8]) -> Headers {
    [
        vec![
            ("X-MARK".into(), id.into()),
            ("x-mark".into(), "again".into()),
        ],
        hub(id, body),
    ]
    .concat()
}

/// Checks that every event of `hub` is stored with its own raw head.
pub async fn assert_heads_are_exact(relay: &Relay, count: i64) {
    let row = relay
        .db
        .query_one(
            "select count(*), count(*) filter (where exact and convert_from(headers, 'UTF8')
                like 'Host:localhost' || E'\\n' || 'X-MARK:' || provider_id
                    || E'\\nx-mark:again\\n%')
             from events where source = 'hub'",
            &[],
        )
        .await;

    assert_eq!(row.get::<_, i64>(0), count);
    assert_eq!(row.get::<_, i64>(1), count);
}
