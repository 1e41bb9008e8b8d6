//! Publishing in a transaction of the application: `migrations/outbox.sql`, and the mover in
//! ingest.

use crate::support::event_count;
use crate::support::outbox::{publish, start, wait_empty, wait_stored};

#[tokio::test]
async fn committed_event_is_moved_and_one_of_a_rolled_back_transaction_is_not() {
    let (relay, app) = start().await;
    let client = app.client().await;

    client.batch_execute("begin").await.expect("begin");
    publish(&client, "0").await;
    client.batch_execute("rollback").await.expect("rollback");

    let sql =
        "select hooks.publish('shop', 'order.placed', '\\x00ff'::bytea, 'image/png', key => 'k-1',
        headers => '{\"X-Region\": \"eu\"}')";
    let id: String = client.query_one(sql, &[]).await.expect("published").get(0);
    wait_stored(&relay, 1).await;

    let sql = "select event_id, event_type, provider_id, convert_from(headers, 'UTF8'), body,
        body_sha256 = sha256(body) from events where source = 'shop'";
    let row = relay.db.query_one(sql, &[]).await;
    assert_eq!(row.get::<_, &str>(0), &*id);
    assert_eq!(row.get::<_, &str>(1), "order.placed");
    assert_eq!(row.get::<_, &str>(2), "k-1");
    assert_eq!(
        row.get::<_, &str>(3),
        "Content-Type:image/png\nX-Region:eu\n"
    );
    assert_eq!(row.get::<_, &[u8]>(4), [0, 255]);
    assert!(row.get::<_, bool>(5));

    // The same key, type and body again: a duplicate. Without a key, every event counts.
    for key in ["key => 'k-1'", "key => null", "key => null"] {
        let sql =
            format!("select hooks.publish('shop', 'order.placed', '\\x00ff', 'image/png', {key})");
        client.query_one(&sql, &[]).await.expect("published");
    }
    wait_empty(&app).await;
    assert_eq!(event_count(&relay, "shop").await, 3);

    let turn = "select last_value from hooks.outbox_turn";
    assert_eq!(
        app.query_one(turn, &[]).await.get::<_, i64>(0),
        2,
        "ingest lets the partitions take turns"
    );
}
