//! Generates part of `problems.md`. The database builds each example with the function that stores
//! real events.

use crate::Findings;
use hooks_testkit::db::TestDb;
use hooks_testkit::generated::check_section;
use std::collections::BTreeSet;

const SUBSCRIPTION: &str = "sub_01kdy2r8n0f5j3p7s1v6y9a4ce";
/// Texts that the inspector writes. They replace their names in the data of an event.
const RETRYING: &str = "18 events fail with 500 at subscription shop, and 30 more wait behind them. \
    Event github/17 has been failing for 5 minutes. 11 keys are blocked. hooks keeps retrying. Run \
    `hooksctl subscriptions show shop` to see what to do.";
const RESUMED: &str = "Subscription shop was resumed. The problem lasted 66 minutes, from Jan 15, \
    07:54 to 09:00 UTC.";

struct SystemEvent {
    kind: &'static str,
    when: &'static str,
    /// The id of a subscription, or the name of a source.
    subject: &'static str,
    count: i32,
    /// JSON. If its `since` is null, that becomes five minutes before the event.
    data: &'static str,
}

const EVENTS: &[SystemEvent] = &[
    SystemEvent {
        kind: "problem.opened",
        when: "A [problem](#kinds-of-problems) has lasted, has become an error, or has \
            [got worse](#repeated-alerts).",
        subject: SUBSCRIPTION,
        count: 1,
        data: r#"{"kind": "retrying", "severity": "warning", "subject": "shop", "since": null,
            "subject_kind": "subscription", "source": "github", "cause": "500", "size": 18,
            "summary": "RETRYING", "text": "RETRYING"}"#,
    },
    SystemEvent {
        kind: "problem.ended",
        when: "A problem has ended. If another type has announced it, `after` names that type.",
        subject: SUBSCRIPTION,
        count: 1,
        data: r#"{"kind": "paused", "severity": "warning", "subject": "shop",
            "subject_kind": "subscription", "source": "github", "reason": "repaired",
            "summary": "Events wait, because the subscription is paused.", "text": "RESUMED",
            "since": "2026-01-15T07:54:00Z", "until": "2026-01-15T09:00:00Z"}"#,
    },
    SystemEvent {
        kind: "problem.reminder",
        when: "Once a day, this names up to ten incidents that are still open.",
        subject: "",
        count: 1,
        data: r#"{"incidents": [{"kind": "paused", "subject": "shop"}], "text":
            "1 alert is still open: shop (paused). Run `hooksctl status` to see what to do."}"#,
    },
    SystemEvent {
        kind: "subscription.disabled",
        when: "The relay has disabled a subscription. `reason` is `gone` if the receiver \
            responded to five events in a row with 410, and `failing` if no request has \
            succeeded for `push.disable_after`. It is a sentence if an ordered subscription with \
            `on_failure: stop` has lost an event.",
        subject: SUBSCRIPTION,
        count: 1,
        data: r#"{"source": "github", "reason": "gone"}"#,
    },
    SystemEvent {
        kind: "delivery.failed",
        when: "Deliveries were given up. `data` describes the last one. `reason` is \
            `exhausted` (all attempts failed), `gone` (status 410), `expired` (the event is no \
            longer stored) or `lost_claims` (workers stopped while they sent it). A delivery that \
            ended without a request, or whose worker stopped before it could report it, has only \
            `delivery_id`, `source`, `sequence` and `reason`. \
            `url` is only the origin, because paths can be secret.",
        subject: SUBSCRIPTION,
        count: 3,
        data: r#"{"delivery_id": "dlv_01kdy3v5g0c8w2m6q9t4x7z1bh", "source": "github",
            "sequence": 17, "reason": "exhausted", "attempts": 8, "outcome": "http_error",
            "url": "https://shop.example.com", "status": 503,
            "error": "the receiver responded with status 503"}"#,
    },
    SystemEvent {
        kind: "backlog.expired",
        when: "Events have reached `push.backlog_limit` before the subscription received them. \
            `deliveries` counts those that had an open or given-up delivery, and `events` those \
            that had none.",
        subject: SUBSCRIPTION,
        count: 120,
        data: r#"{"source": "github", "deliveries": 20, "events": 100}"#,
    },
    SystemEvent {
        kind: "recovery.failed",
        when: "Ingest cannot ask the provider for missed events, for example because the token \
            lacks a permission. The event is sent again only if `problem` changes.",
        subject: "github",
        count: 1,
        data: r#"{"source": "github",
            "problem": "the provider's API cannot be used: it responds with 502 Bad Gateway"}"#,
    },
    SystemEvent {
        kind: "recovery.skipped",
        when: "Ingest has not recovered some missed events. It had `rejected` them, they are \
            older than the source's retention (`expired`), or they are still missing after three \
            requests (`abandoned`).",
        subject: "github",
        count: 1,
        data: r#"{"source": "github", "rejected": 2, "expired": 0, "abandoned": 1}"#,
    },
    SystemEvent {
        kind: "recovery.other_version",
        when: "An automatic check has found missed events that Stripe's API returns in another \
            version than the endpoint gets. They are stored and delivered in that version.",
        subject: "stripe",
        count: 1,
        data: r#"{"source": "stripe", "other_version": 2}"#,
    },
    SystemEvent {
        kind: "ingest.recovered",
        when: "An ingest process stores events again after it had to respond with 503. Each \
            process reports its own outage, so one that ended meanwhile reports nothing. `stored` \
            counts the webhooks that it \
            [held](../operate/outages.md#what-ingest-does-during-an-outage) and that are in the \
            log now. Those that it `dropped` or has `not_held` are lost unless the provider \
            retries. `lost` lists the 20 sources with most of them. `quarantined` counts those that \
            it still holds because they fail alone; a later event, with `partial`, reports what \
            became of them.",
        subject: "7f0c1c9e-52f1-4b5e-9d0a-3f6f1f0f8a11",
        count: 1,
        data: r#"{"instance": "7f0c1c9e-52f1-4b5e-9d0a-3f6f1f0f8a11", "since": null,
            "until": "2026-01-15T09:00:32Z", "seconds": 32, "cause": "unreachable",
            "error": "the database is unreachable", "stored": 101, "dropped": 0, "not_held": 2,
            "quarantined": 0, "partial": false, "lost": [{"source": "slack", "count": 2}],
            "lost_sources": 1, "lost_since": "2026-01-15T09:00:04Z",
            "lost_until": "2026-01-15T09:00:19Z"}"#,
    },
    SystemEvent {
        kind: "evaluation.stopped",
        when: "No inspector has checked for problems for ten minutes. A push-worker sends this \
            once, also if no inspector has ever run. Until an inspector checks again, **no incident \
            opens or ends**, so you are not told about a failing receiver.",
        subject: "inspector",
        count: 1,
        data: r#"{"since": null}"#,
    },
];

/// Stores the event and returns its body, with fixed times.
async fn example(db: &TestDb, event: &SystemEvent) -> String {
    let data = event.data.replace("RETRYING", RETRYING);
    let data = data.replace("RESUMED", RESUMED);
    let is_recent = data.contains(r#""since": null"#);
    let minutes_ago: i32 = if event.kind == "evaluation.stopped" {
        10
    } else {
        5
    };

    let store = "select store_system_event($1, $2, $2,
        $3::text::jsonb || case when $5
            then jsonb_build_object('since', now() - make_interval(mins => $6)) else '{}' end,
        $4, 'https://hooks.example.com')";
    let row = db
        .query_one(
            store,
            &[
                &event.subject,
                &event.kind,
                &data,
                &event.count,
                &is_recent,
                &minutes_ago,
            ],
        )
        .await;
    let sequence: i64 = row.get(0);

    let read = r#"select jsonb_pretty(jsonb_set(
            jsonb_set(body, '{at}', '"2026-01-15T09:05:00.123456Z"'),
            '{data,since}',
            coalesce(case when not $2 then body#>'{data,since}' end,
                to_jsonb(to_char(timestamp '2026-01-15 09:05' - make_interval(mins => $3),
                    'YYYY-MM-DD"T"HH24:MI') || ':00.123456+00:00')),
            false))
        from (
            select replace(convert_from(body, 'UTF8'),
                '(' || time_text(received_at) || ' UTC)', '(Jan 15, 09:05 UTC)')::jsonb as body
            from events where source = 'hooks.system' and sequence = $1
        ) event"#;
    db.query_one(read, &[&sequence, &is_recent, &minutes_ago])
        .await
        .get(0)
}

/// [`EVENTS`] must have exactly the types for which the database has a message, besides those of
/// incidents.
async fn compare_types(db: &TestDb) -> Findings {
    let sql = r"select found[1]
        from pg_proc, regexp_matches(prosrc, 'when ''(\w+\.[\w.]+)''', 'g') found
        where proname = 'system_event_text'";
    let rows = db.query(sql, &[]).await;
    let types: BTreeSet<&str> = rows.iter().map(|row| row.get(0)).collect();

    let mut documented: BTreeSet<&str> = EVENTS.iter().map(|event| event.kind).collect();
    documented.retain(|kind| !kind.starts_with("problem."));
    types
        .symmetric_difference(&documented)
        .map(|kind| {
            format!(
                "{kind} must be both in system_event_text() and in {}",
                file!()
            )
        })
        .collect()
}

pub async fn check(db: &TestDb) -> Findings {
    let mut findings = compare_types(db).await;

    // Tomorrow's partition too, in case this runs at midnight.
    let partitions = "select ensure_events_partition((now() at time zone 'UTC')::date + n)
        from generate_series(0, 1) n";
    db.execute(partitions, &[]).await;
    let subscription = "insert into subscriptions (id, name, source, url, secret, created_by)
        values ($1, 'shop', 'github', 'https://shop.example.com/webhooks', '', 'test')";
    db.execute(subscription, &[&SUBSCRIPTION]).await;

    let mut text = String::new();
    for event in EVENTS {
        let body = example(db, event).await;
        text += &format!(
            "### `{}`\n\n{}\n\n```json\n{body}\n```\n\n",
            event.kind, event.when
        );
    }

    findings.extend(check_section("problems.md", "events", &text).err());
    findings
}
