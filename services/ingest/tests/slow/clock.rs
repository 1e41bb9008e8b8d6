//! Clock jumps and day changes.

use crate::support::{hub, start_ingest, store_plain};

#[tokio::test]
async fn received_at_never_decreases_after_a_clock_jump() {
    let relay = start_ingest().await;
    assert_eq!(store_plain(&relay, "one").await, 1);

    // Simulate a server clock that was a day ahead when the newest event arrived.
    relay.db.age_events("plain", "-1 day").await;

    for (number, id) in ["two", "three"].into_iter().enumerate() {
        assert_eq!(store_plain(&relay, id).await, number as i64 + 2);
    }

    let duplicate = relay
        .post_signed("plain", &crate::support::plain("one", b"{}"), b"{}")
        .await;
    assert_eq!(
        (duplicate.status, duplicate.sequence()),
        (200, 1),
        "duplicates are found ahead of the clock, too"
    );

    let duplicate = relay
        .post_signed("plain", &crate::support::plain("three", b"{}"), b"{}")
        .await;
    assert_eq!((duplicate.status, duplicate.sequence()), (200, 3));

    let sorted = "select bool_and(ok) from (select received_at >= lag(received_at, 1, received_at)
        over (order by sequence) as ok from events where source = 'plain') e";
    assert!(relay.db.query_one(sorted, &[]).await.get::<_, bool>(0));

    // Other sources keep the right time.
    let response = relay.post_signed("hub", &hub("d", b"1"), b"1").await;
    assert_eq!(response.sequence(), 1);
    let now = "select abs(extract(epoch from received_at - now())) < 600 from events
        where source = 'hub'";
    assert!(relay.db.query_one(now, &[]).await.get::<_, bool>(0));

    let days = relay
        .db
        .query(
            "select source, day::text, first_sequence, last_sequence from event_days",
            &[],
        )
        .await;
    assert_eq!(days.len(), 2, "one open day per source");
    assert!(
        days.iter()
            .all(|row| row.get::<_, Option<i64>>(3).is_none())
    );
}

#[tokio::test]
async fn first_event_of_a_day_closes_the_previous_day() {
    let relay = start_ingest().await;
    for id in ["one", "two"] {
        store_plain(&relay, id).await;
    }

    relay.db.age_events("plain", "1 day").await;

    assert_eq!(store_plain(&relay, "three").await, 3);

    let days = relay
        .db
        .query(
            "select first_sequence, last_sequence from event_days
             where source = 'plain' order by day",
            &[],
        )
        .await;
    let days: Vec<(i64, Option<i64>)> = days.iter().map(|row| (row.get(0), row.get(1))).collect();
    assert_eq!(days, [(1, Some(2)), (3, None)]);
}
