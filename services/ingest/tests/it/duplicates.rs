//! Which requests count as duplicates. The tests simulate time by changing timestamps in the
//! database.

use crate::support::duplicates::{mail, signature};
use crate::support::{
    SECRET, create_past_days, event_count, hub, ingest_with, launch, plain, post, start_ingest,
};
use hooks_testkit::http::{RawResponse, exchange};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::{self, now};
use hooks_testkit::{TIMEOUT, until};

/// Sources whose requests have neither an id nor a signed time. GitLab sends an id only since
/// version 17.4.
const WITHOUT_ID: &str = "
sources:
  key: {verifier: generic_api_key, secret: the-key-of-the-tests}
  lab: {verifier: {preset: gitlab, from: 'header:X-Api-Key', id: 'header:X-Id'}, secret: the-key-of-the-tests}
  off: {verifier: generic_api_key, secret: the-key-of-the-tests, dedupe_window: 'off'}
  unique: {verifier: {preset: generic_api_key, unique_bodies: true}, secret: the-key-of-the-tests}
";

async fn send(relay: &Relay, source: &str, key: Option<&str>, body: &str) -> i64 {
    let mut headers = vec![("X-Api-Key".to_owned(), "the-key-of-the-tests".to_owned())];
    headers.extend(key.map(|key| ("Idempotency-Key".to_owned(), key.to_owned())));
    relay
        .post_signed(source, &headers, body.as_bytes())
        .await
        .sequence()
}

#[tokio::test]
async fn without_id_and_time_only_the_same_key_and_body_are_a_duplicate() {
    let relay = ingest_with(WITHOUT_ID).await;
    let key_a = Some("a");
    let key_b = Some("b");
    let requests = [
        (None, "open"),
        (None, "closed"),
        (None, "open"),
        (None, ""),
        (None, ""),
        (key_a, "open"),
        (key_b, "open"),
        (key_a, "closed"),
        (key_a, "open"),
    ];

    for source in ["key", "lab", "off"] {
        let mut numbers = Vec::new();
        for (key, body) in &requests {
            numbers.push(send(&relay, source, *key, body).await);
        }
        assert_eq!(numbers, [1, 2, 3, 4, 5, 6, 7, 8, 6], "{source}");
    }

    // A sender may use a key again on the next day.
    for source in ["key", "off"] {
        for (hours, expected) in [("23 hours", 6), ("2 hours", 9)] {
            relay.db.age_events(source, hours).await;
            assert_eq!(send(&relay, source, key_a, "open").await, expected);
        }
    }
}

#[tokio::test]
async fn equal_bodies_are_duplicates_only_with_unique_bodies() {
    let relay = ingest_with(WITHOUT_ID).await;
    for (body, expected) in [("1", 1), ("2", 2), ("1", 1)] {
        assert_eq!(send(&relay, "unique", None, body).await, expected);
    }
}

#[tokio::test]
async fn concurrent_duplicates_are_stored_once() {
    // Use two processes, because within one process a writer already serializes the requests.
    let relay = start_ingest().await;
    let url = relay.db.url_for("ingest");
    let second = launch(&relay.config, &url).start_ready(TIMEOUT).await;
    let addresses = [relay.address(Program::Ingest), second.address().await];

    for round in 0..20 {
        let id = format!("msg_{round}");
        let bytes = post("plain", &plain(&id, b"{}"), b"{}");
        let eight = (0..8).map(|n| exchange(addresses[n % 2], &bytes));
        let responses = futures_util::future::join_all(eight).await;

        let mut statuses: Vec<_> = responses.iter().map(|response| response.status).collect();
        statuses.sort_unstable();
        assert_eq!(
            statuses,
            [200, 200, 200, 200, 200, 200, 200, 202],
            "one is new, seven are duplicates"
        );
        assert!(
            responses
                .iter()
                .all(|response| response.sequence() == round + 1)
        );
    }

    assert_eq!(event_count(&relay, "plain").await, 20);
}

#[tokio::test]
async fn new_body_with_a_used_provider_id_is_stored() {
    let relay = start_ingest().await;

    for (body, expected) in [(b"1", 1), (b"2", 2), (b"1", 1), (b"2", 2)] {
        let response = relay.post_signed("hub", &hub("d", body), body).await;
        assert_eq!((response.status, response.sequence()), (200, expected));
    }

    // Provider ids are scoped to a source.
    let elsewhere = relay.post_signed("plain", &plain("d", b"1"), b"1").await;
    assert_eq!((elsewhere.status, elsewhere.sequence()), (202, 1));
}

#[tokio::test]
async fn retry_with_a_changed_body_is_a_duplicate_for_stripe() {
    let relay = start_ingest().await;

    for pending in [2, 1] {
        let body = format!("{{\"id\":\"evt_1\",\"pending_webhooks\":{pending}}}");
        let response = relay
            .post_signed(
                "pay",
                &sign::stripe(SECRET, now(), body.as_bytes()),
                body.as_bytes(),
            )
            .await;
        assert_eq!((response.status, response.sequence()), (200, 1));
    }
}

/// One change that triggers several webhooks gives all of them the same `X-Gitlab-Event-UUID`.
#[tokio::test]
async fn recursive_webhooks_of_gitlab_are_separate_events() {
    let relay =
        ingest_with("sources: {lab: {verifier: gitlab, secret: s3cret-of-the-tests}}").await;
    let header = |name: &str, value: &str| (name.to_owned(), value.to_owned());

    for (key, body, expected) in [
        ("a", b"1", 1),
        ("b", b"1", 2),
        ("b", b"1", 2),
        ("b", b"2", 3),
    ] {
        let headers = vec![
            header("X-Gitlab-Token", SECRET),
            header("X-Gitlab-Event-UUID", "shared"),
            header("Idempotency-Key", key),
        ];

        let response = relay.post_signed("lab", &headers, body).await;
        assert_eq!(
            (response.status, response.sequence()),
            (200, expected),
            "{key}"
        );
    }
}

#[tokio::test]
async fn signed_time_distinguishes_events_without_an_id() {
    let relay = start_ingest().await;
    let body = b"{\"type\":\"no id\"}";
    let at = now();

    for (at, expected) in [(at - 1, 1), (at, 2), (at - 1, 1)] {
        let response = relay
            .post_signed("pay", &sign::stripe(SECRET, at, body), body)
            .await;
        assert_eq!((response.status, response.sequence()), (200, expected));
    }
}

#[tokio::test]
async fn default_dedupe_window_is_72_hours() {
    let relay = start_ingest().await;
    create_past_days(&relay).await;
    let body = br#"{"id":"evt_1"}"#;

    for (older, expected) in [
        ("0", 1),
        ("71 hours 59 minutes 30 seconds", 1),
        ("35 seconds", 2),
    ] {
        relay.db.age_events("pay", older).await;

        let headers = sign::stripe(SECRET, now(), body);
        let response = relay.post_signed("pay", &headers, body).await;

        assert_eq!(response.sequence(), expected, "{older} later");
    }
}

#[tokio::test]
async fn dedupe_window_off_stores_every_request() {
    let relay = ingest_with(
        "sources:
          all: {verifier: github, secret: s3cret-of-the-tests, dedupe_window: off}",
    )
    .await;
    let bytes = post("all", &hub("d", b"x"), b"x");

    let responses = futures_util::future::join_all(
        (0..20).map(|_| exchange(relay.address(Program::Ingest), &bytes)),
    )
    .await;

    let mut numbers: Vec<_> = responses.iter().map(RawResponse::sequence).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, (1..=20).collect::<Vec<_>>());
}

#[tokio::test]
async fn duplicate_is_recorded_and_acknowledged_with_the_original_number() {
    let relay = start_ingest().await;
    let body = br#"{"event_id":"Ev1","type":"event_callback"}"#;

    for expected in ["", "already stored as 1\n", "already stored as 1\n"] {
        let response = relay.post_signed("plain", &plain("m", b"{}"), b"{}").await;
        assert_eq!(response.text(), expected);

        // Slack shows the body of a response to its users.
        let response = relay
            .post_signed("chat", &sign::slack(SECRET, now(), body), body)
            .await;
        assert_eq!(response.text(), "");
    }

    until(TIMEOUT, "the duplicates to be recorded", async || {
        let rows = relay
            .db
            .query("select source, count from duplicates order by source", &[])
            .await;
        let counts: Vec<(String, i64)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        if counts == [("chat".into(), 2), ("plain".into(), 2)] {
            Ok(())
        } else {
            Err(counts)
        }
    })
    .await;
    let replay_requests = relay.db.query("select from replay_requests", &[]).await;
    assert_eq!(replay_requests.len(), 0);
}

/// Counts the replay requests, replayed deliveries and audit entries of the first event of `hub`.
async fn replay_counts(relay: &Relay) -> (i64, i64, i64) {
    let sql = "select (select count(*) from replay_requests where source = 'hub' and sequence = 1),
        (select count(*) from deliveries
            where source = 'hub' and sequence = 1 and state = 'pending' and replayed),
        (select count(*) from audit
            where actor = 'provider github' and action = 'event.redeliver' and subject = 'hub/1')";
    let row = relay.db.query_one(sql, &[]).await;

    (row.get(0), row.get(1), row.get(2))
}

#[tokio::test]
async fn github_redelivery_redelivers_the_event() {
    let relay = start_ingest().await;
    let client = relay.db.client().await;
    client
        .batch_execute(
            "insert into subscriptions (id, name, source, url, secret, created_by)
                select id, id, source, 'https://example.com/', '', 'test'
                from (values ('sub_1', 'hub'), ('sub_2', 'hub'), ('sub_3', 'plain'),
                    ('not_yet_there', 'hub')) s(id, source);
             insert into subscription_cursors (subscription_id, source, cursor)
                select id, source, case id when 'not_yet_there' then 0 else 1 end
                    from subscriptions",
        )
        .await
        .expect("subscriptions");

    let post = async || relay.post_signed("hub", &hub("d", b"1"), b"1").await.text();
    let rejected = "already stored as 1, not delivered again: \
        too early (10 s after the event, once a minute) or too often (10 times a day)\n";

    assert_eq!(post().await, "");
    assert_eq!(post().await, rejected, "too early");

    relay.db.age_events("hub", "11 seconds").await;
    let mut responses = futures_util::future::join_all((0..8).map(|_| post())).await;
    responses.sort_unstable();
    assert_eq!(responses[0], "already stored as 1, delivered again\n");
    assert!(
        responses[1..].iter().all(|response| response == rejected),
        "once a minute: {responses:?}"
    );
    assert_eq!(replay_counts(&relay).await, (1, 2, 1));

    for (times, response, expected) in [
        (9, "already stored as 1, delivered again\n", 2),
        (10, rejected, 2),
    ] {
        let sql = "update duplicates
            set redelivered_at = array_fill(now() - interval '1 hour', array[$1::int])";
        client
            .execute(sql, &[&times])
            .await
            .expect("earlier replays");

        assert_eq!(post().await, response, "after {times} within a day");
        assert_eq!(replay_counts(&relay).await, (expected, 2, expected));
    }
}

/// Sources whose signature does not cover the body.
const WITHOUT_BODY: &str = "
sources:
  mail: {verifier: mailgun, secret: s3cret-of-the-tests, dedupe_window: 'off'}
  brief: {verifier: mailgun, secret: s3cret-of-the-tests, dedupe_window: 1s}
  patient: {verifier: mailgun, secret: s3cret-of-the-tests, skew_window: 20d}
  forgetful: {verifier: mailgun, secret: s3cret-of-the-tests, retention: 1h}
  timeless:
    verifier: {type: hmac, signature: 'header:X-Signature', signed: '{timestamp}{id}', id: 'header:X-Id',
      timestamp: {from: 'header:X-Time', max_age: null}}
    secret: s3cret-of-the-tests
    dedupe_window: 'off'
  last:
    verifier: {type: hmac, signature: 'header:X-Signature', signed: '{id}{timestamp}', id: 'header:X-Id',
      timestamp: {from: 'header:X-Time'}, duplicates: any_body}
    secret: s3cret-of-the-tests
  reused:
    verifier: {type: hmac, signature: 'header:X-Signature', signed: '{timestamp}', id: 'header:X-Id',
      timestamp: {from: 'header:X-Time'}}
    secret: s3cret-of-the-tests
";

#[tokio::test]
async fn mailgun_token_is_stored_once_whatever_the_window() {
    let relay = ingest_with(WITHOUT_BODY).await;
    create_past_days(&relay).await;
    let time = now();
    let no_headers = Vec::new();
    let form = vec![(
        "Content-Type".to_owned(),
        "application/x-www-form-urlencoded".to_owned(),
    )];

    for source in ["mail", "brief"] {
        let response = relay
            .post_signed(source, &no_headers, mail(time, "7ab", "opened").as_bytes())
            .await;
        assert_eq!(response.sequence(), 1);

        // A signature can be valid for two days, because its time may be a day ahead.
        relay.db.age_events(source, "47 hours").await;
        let forged = mail(time, "7ab", "failed");
        let fields = format!(
            "timestamp={time}&token=%37ab&signature={}",
            signature(&format!("{time}7ab"))
        );
        for (headers, body) in [
            (&no_headers, forged.clone()),
            (&no_headers, forged.replace(r#""7ab""#, r#""\u0037ab""#)),
            (&no_headers, mail(time - 1, "7ab", "failed")),
            (&form, fields),
        ] {
            let response = relay.post_signed(source, headers, body.as_bytes()).await;
            assert_eq!(
                (response.status, response.sequence()),
                (200, 1),
                "{source}: {body}"
            );
        }

        // These are duplicates or are rejected.
        for body in [
            forged.replace(r#"","token":"7ab""#, r#"7","token":"ab""#),
            forged.replace(r#""token":"7ab""#, r#""token":"new","token":"7ab""#),
            forged.replace(r#""token":"7ab""#, r#""token":"7ab","token":"new""#),
        ] {
            relay
                .post_signed(source, &no_headers, body.as_bytes())
                .await;
        }
        assert_eq!(event_count(&relay, source).await, 1, "{source}");

        let response = relay
            .post_signed(source, &no_headers, mail(time, "8ab", "opened").as_bytes())
            .await;
        assert_eq!(response.sequence(), 2);
    }
}

#[tokio::test]
async fn token_is_remembered_for_as_long_as_a_raised_time_limit_accepts_it() {
    let relay = ingest_with(WITHOUT_BODY).await;
    let time = now() - 10 * 24 * 3600;
    let send = async |token: &str, event: &str| {
        let body = mail(time, token, event);
        relay.post("patient", &[], body.as_bytes()).await.sequence()
    };

    assert_eq!(send("7ab", "opened").await, 1);
    relay.db.age_events("patient", "10 days").await;

    // A source's first event of a day is stored by another statement than the later ones.
    relay
        .db
        .execute("delete from event_days where day = current_date", &[])
        .await;
    assert_eq!(send("7ab", "failed").await, 1);

    assert_eq!(send("8ab", "opened").await, 2);
    assert_eq!(send("7ab", "failed").await, 1);
}

#[tokio::test]
async fn token_expires_before_retention_deletes_its_event() {
    let relay = ingest_with(WITHOUT_BODY).await;

    for (source, age_minutes, status) in [
        ("forgetful", 45, 200),
        ("forgetful", -4, 200),
        // An earlier request with this token may have been deleted by now.
        ("forgetful", 56, 401),
        // If it was signed five minutes ahead, that can happen while this one waits to be stored.
        ("forgetful", 54, 401),
        // This token would outlive its event.
        ("forgetful", -15, 401),
        ("mail", 56, 200),
        ("mail", -15, 200),
    ] {
        let time = now() - age_minutes * 60;
        let body = mail(time, &format!("token{age_minutes}"), "opened");

        let response = relay.post(source, &[], body.as_bytes()).await;

        assert_eq!(response.status, status, "{source}, {age_minutes} minutes");
    }
}

#[tokio::test]
async fn custom_scheme_drops_events_only_by_a_signed_id() {
    let relay = ingest_with(WITHOUT_BODY).await;
    let time = now().to_string();
    let send = async |source: &str, signed: &str, time: &str, id: &str, body: &str| {
        let headers = [
            ("X-Signature", signature(signed)),
            ("X-Time", time.to_owned()),
            ("X-Id", id.to_owned()),
        ];
        let headers = headers
            .map(|(name, value)| (name.to_owned(), value))
            .to_vec();
        relay
            .post_signed(source, &headers, body.as_bytes())
            .await
            .sequence()
    };

    // A digit that moves between time and id leaves the signed text as it is.
    let signed = format!("{time}7a");
    assert_eq!(send("timeless", &signed, &time, "7a", "genuine").await, 1);
    assert_eq!(
        send("timeless", &signed, &format!("{time}7"), "a", "forged").await,
        1
    );

    let signed = format!("a0{time}");
    assert_eq!(send("last", &signed, &time, "a0", "genuine").await, 1);
    assert_eq!(
        send("last", &signed, &format!("0{time}"), "a", "forged").await,
        1
    );

    // All events of one second have this signature.
    assert_eq!(send("reused", &time, &time, "a", "first").await, 1);
    assert_eq!(send("reused", &time, &time, "b", "second").await, 2);
}

#[tokio::test]
async fn chargebee_and_notion_also_tell_api_versions_apart() {
    let yaml = format!(
        "sources:
  bee: {{verifier: chargebee, secret: 'user:{SECRET}'}}
  notes: {{verifier: notion, secret: {SECRET}}}"
    );
    let relay = ingest_with(&yaml).await;

    for (version, attempt, expected) in [("v1", 1, 1), ("v2", 1, 2), ("v1", 2, 1)] {
        let event = serde_json::json!({"id": "ev_1", "api_version": version, "attempt": attempt});
        let body = event.to_string().into_bytes();
        let digest = hex::encode(sign::hmac_sha256(SECRET.as_bytes(), &body));
        let signature = format!("sha256={digest}");
        let headers = [
            ("Authorization", "Basic dXNlcjpzM2NyZXQtb2YtdGhlLXRlc3Rz"),
            ("X-Notion-Signature", &signature),
        ];

        for source in ["bee", "notes"] {
            let response = relay.post(source, &headers, &body).await;
            assert_eq!(response.sequence(), expected, "{source}: {event}");
        }
    }
}
