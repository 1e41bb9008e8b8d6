//! The list of stored events.

use crate::support::{TestApp, fresh_event, now, signed_event};
use hooks_testkit::events::NewEvent;

async fn page(relay: &TestApp, path: &str) -> (Vec<i64>, Option<String>) {
    let response = relay.get(path).await;
    assert_eq!(response.status, 200, "{path}: {}", response.text());

    let json = response.json();
    let events = json["items"].as_array().expect("a list");
    let sequences = events
        .iter()
        .filter_map(|event| event["sequence"].as_i64())
        .collect();
    (sequences, json["next"].as_str().map(str::to_owned))
}

/// Follows the `next` links to the end. Returns all sequences and the number of pages.
async fn all(relay: &TestApp, path: &str) -> (Vec<i64>, usize) {
    let (mut sequences, mut next) = page(relay, path).await;
    let mut pages = 1;
    while let Some(path) = next {
        let (more, after) = page(relay, &path).await;
        sequences.extend(more);
        next = after;
        pages += 1;
    }
    (sequences, pages)
}

async fn append_on_day(relay: &TestApp, days_ago: i64, event: &NewEvent<'_>) {
    let at = now() - time::Duration::days(days_ago);
    relay
        .db
        .execute("select create_events_partition($1)", &[&at.date()])
        .await;
    relay
        .writer
        .append_quietly(&NewEvent {
            received_at: Some(at),
            ..event.clone()
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn next_links_cover_every_event_in_both_orders() {
    let relay = TestApp::start().await;
    for day in [5, 5, 5, 3, 2, 2, 0] {
        append_on_day(&relay, day, &signed_event(None)).await;
    }

    let newest: Vec<i64> = (1..=7).rev().collect();
    assert_eq!(
        all(&relay, "/subscribe/render/events?limit=2").await,
        (newest.clone(), 4)
    );
    assert_eq!(
        all(&relay, "/subscribe/render/events?limit=7").await,
        (newest, 1)
    );

    let oldest: Vec<i64> = (1..=7).collect();
    assert_eq!(
        all(&relay, "/subscribe/render/events?limit=3&order=asc").await,
        (oldest, 3)
    );

    let (between, _) = all(&relay, "/subscribe/render/events?after=2&before=6&limit=1").await;
    assert_eq!(between, [5, 4, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn page_searches_thirty_days_and_links_to_the_rest() {
    let relay = TestApp::start().await;
    for day in (1..=70).rev() {
        let event_type = if day % 35 == 0 {
            Some("rare")
        } else {
            Some("usual")
        };
        append_on_day(
            &relay,
            day,
            &NewEvent {
                event_type,
                ..signed_event(None)
            },
        )
        .await;
    }

    let (found, next) = page(&relay, "/subscribe/render/events?type=rare").await;
    assert!(found.is_empty() && next.is_some());

    // Sequence 1 arrived 70 days ago, sequence 36 35 days ago.
    assert_eq!(
        all(&relay, "/subscribe/render/events?type=rare").await,
        (vec![36, 1], 3)
    );
    assert_eq!(
        all(&relay, "/subscribe/render/events?type=rare&order=asc").await,
        (vec![1, 36], 3)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn filters_select_matching_events() {
    let relay = TestApp::start().await;
    append_on_day(
        &relay,
        2,
        &NewEvent {
            provider_id: Some("msg_a"),
            ..signed_event(None)
        },
    )
    .await;
    append_on_day(
        &relay,
        1,
        &NewEvent {
            event_type: Some("push"),
            ..signed_event(None)
        },
    )
    .await;
    append_on_day(
        &relay,
        0,
        &NewEvent {
            provider_id: Some("msg_a"),
            event_type: Some("push"),
            ..signed_event(None)
        },
    )
    .await;

    let list = async |query: &str| {
        all(&relay, &format!("/subscribe/render/events?{query}"))
            .await
            .0
    };
    assert_eq!(list("provider_id=msg_a").await, [3, 1]);
    assert_eq!(list("provider_id=msg_a&type=push").await, [3]);
    assert_eq!(list("provider_id=nowhere").await, Vec::<i64>::new());

    let yesterday = (now() - time::Duration::days(1)).date();
    let today = now().date();
    assert_eq!(
        list(&format!(
            "from={yesterday}T00:00:00Z&until={today}T00:00:00Z"
        ))
        .await,
        [2]
    );
    assert_eq!(list(&format!("until={yesterday}T00:00:00Z")).await, [1]);

    // Where the provider sent no id, clients see the event id as the provider id.
    let event_id = format!("evt_{:0>26}", 7);
    relay
        .db
        .execute(
            "update events set event_id = $1 where sequence = 2",
            &[&event_id],
        )
        .await;
    assert_eq!(list(&format!("provider_id={event_id}")).await, [2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn list_item_omits_headers_and_body() {
    let relay = TestApp::start().await;
    let event = NewEvent {
        provider_id: Some("msg_1"),
        event_type: Some("ping"),
        body: vec![0; 5],
        ..fresh_event()
    };
    relay.writer.append_quietly(&event).await;

    let json = relay.get("/subscribe/render/events").await.json();

    assert!(json["next"].is_null());
    let item = &json["items"][0];
    let keys: Vec<&String> = item.as_object().expect("an item").keys().collect();
    let expected = [
        "provider_id",
        "provider_timestamp",
        "received_at",
        "event_id",
        "sequence",
        "method",
        "path",
        "event_type",
        "body_bytes",
        "body_sha256",
        "remote_addr",
    ];
    assert_eq!(keys, expected);
    assert_eq!(item["path"], "/ingest/render");
    assert_eq!(item["body_bytes"], 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_parameters_are_rejected_by_name() {
    let relay = TestApp::start().await;
    let cases = [
        (
            "limit=0",
            "invalid query: limit: must be a number from 1 to 500\n",
        ),
        (
            "after=x",
            "invalid query: after: must be a sequence number\n",
        ),
        ("order=up", "invalid query: order: must be desc or asc\n"),
        (
            "deliveryid=x",
            "invalid query: deliveryid: unknown field `deliveryid`, expected one of `after`, \
             `before`, `sequences`, `from`, `until`, `provider_id`, `type`, `where`, `q`, \
             `whole_values`, `limit`, `order`\n",
        ),
        (
            "from=yesterday",
            "invalid query: from: must be a time such as 2026-05-09T14:00:00Z\n",
        ),
        (
            "type=a%00b",
            "invalid query: type: must not contain a NUL character\n",
        ),
    ];

    for (query, text) in cases {
        let response = relay
            .get(&format!("/subscribe/render/events?{query}"))
            .await;
        assert_eq!((response.status, response.text().as_str()), (400, text));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn count_leaves_out_events_that_retention_has_deleted() {
    let relay = TestApp::start().await;
    let yesterday = now() - time::Duration::days(1);
    relay
        .db
        .execute("select create_events_partition($1)", &[&yesterday.date()])
        .await;
    for received_at in [Some(yesterday), Some(yesterday), None, None, None] {
        relay
            .writer
            .append_quietly(&NewEvent {
                received_at,
                ..signed_event(None)
            })
            .await;
    }

    for (deleted, since, expected) in [(0_i64, 0, 5), (1, 0, 4), (3, 0, 2), (3, 4, 1), (5, 0, 0)] {
        relay
            .db
            .execute("delete from events where sequence <= $1", &[&deleted])
            .await;

        let counted = relay
            .get(&format!("/subscribe/render/count?since={since}"))
            .await
            .json();
        assert_eq!(
            counted["count"], expected,
            "{deleted} deleted, since {since}"
        );
    }
}
