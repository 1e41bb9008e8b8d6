//! Conformance: several workers, and workers that die, stop or stall
//! (services/push-worker/README.md, "Conformance").

use crate::support::processes::{faulty, real_worker};
use crate::support::rig::{Rig, SOURCE, claim_request, claim_up_to, tester};
use hooks_core::Clock;
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::settings::NewSubscription;
use hooks_push_worker::dependencies::Dependencies;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::process::{Launch, Service, Signal};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;
use time::OffsetDateTime;

async fn assert_exits_because_of(worker: &Service, task: &str) {
    assert_eq!(worker.wait_exit(TIMEOUT).await.code(), Some(1));
    worker
        .wait_log(&format!("the task `{task}` ended unexpectedly"), TIMEOUT)
        .await;
}

#[tokio::test]
async fn worker_exits_if_its_recorder_panics() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("one", &receiver.url("/")).await;
    rig.events(1).await;

    let file = ConfigFile::write(&rig.yaml(""));
    let worker = faulty(&file, "panic in record::recorder").start();

    assert_exits_because_of(&worker, "recorder").await;
}

#[tokio::test]
async fn worker_finishes_open_requests_and_exits_if_claiming_or_filtering_panics() {
    let paid = serde_json::json!({"headers": {"x-kind": "paid"}});
    for (task, filter) in [("claimer", None), ("filters", Some(paid))] {
        let rig = Rig::new().await;
        let receiver = Receiver::start().await;
        let gate = Gate::closed();
        receiver.respond("/", Script::status(200).after(gate.clone()));
        rig.subscribe("open", &receiver.url("/")).await;
        rig.event(b"{}", &[("x-kind", "paid")]).await;

        let file = ConfigFile::write(&rig.yaml(""));
        let worker = faulty(&file, "panic in claim::isolation").start();
        until(TIMEOUT, "an open request", async || gate.waiting() == 1).await;

        // The task that creates the next delivery fails, and logs that.
        rig.run(
            "create function fail() returns trigger language plpgsql as 'begin raise ''no''; end';
             create trigger fail before insert on deliveries for each row execute function fail()",
        )
        .await;
        let mut second = NewSubscription::new("second", SOURCE, &receiver.url("/"));
        second.settings.r#where = filter;
        rig.subscribe_with(second).await;

        worker
            .wait_log("an essential task has ended", TIMEOUT)
            .await;
        gate.open();
        assert_exits_because_of(&worker, task).await;
        assert_eq!(rig.count("delivered").await, 1, "{task}");
    }
}

/// This happens when a laptop sleeps. The worker wakes up after the time limit of the attempt.
#[tokio::test]
async fn response_that_arrived_while_the_worker_was_frozen_counts() {
    const ATTEMPT: Duration = Duration::from_secs(3);
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond("/", Script::status(200).after(gate.clone()));
    rig.subscribe("one", &receiver.url("/")).await;
    rig.events(1).await;

    let file = ConfigFile::write(
        &rig.yaml("lease: 8s, attempt_timeout: 3s, connect_timeout: 1s, drain: 3s, margin: 1s"),
    );
    let worker = real_worker(&file).start_ready(TIMEOUT).await;
    until(TIMEOUT, "the request to be open", async || {
        gate.waiting() == 1
    })
    .await;

    worker.signal(Signal::Stop);
    let frozen = std::time::Instant::now();
    gate.open();
    until(TIMEOUT, "the attempt's time to be over", async || {
        frozen.elapsed() > ATTEMPT
    })
    .await;

    worker.signal(Signal::Cont);
    until(TIMEOUT, "the attempt to be recorded", async || {
        rig.count("processing").await == 0
    })
    .await;

    let outcomes = rig
        .db
        .query("select outcome, error from attempts", &[])
        .await;
    let outcomes: Vec<(String, Option<String>)> = outcomes
        .iter()
        .map(|row| (row.get(0), row.get(1)))
        .collect();
    assert_eq!(outcomes, [("succeeded".to_owned(), None)]);
    assert_eq!(rig.count("delivered").await, 1);
    assert_eq!(receiver.requests().len(), 1);
}

#[tokio::test]
async fn wrong_clock_of_a_worker_does_not_affect_leases() {
    for minutes in [5, -5] {
        let rig = Rig::new().await;
        let receiver = Receiver::start().await;
        let held = rig.one_claimed(&rig.connection().await).await;
        let (wrong, _) = Clock::fixed(OffsetDateTime::now_utc() + time::Duration::minutes(minutes));
        let worker = rig
            .worker_with("", |dependencies| Dependencies {
                clock: wrong,
                ..dependencies
            })
            .await;

        let other = rig.subscribe("other", &receiver.url("/")).await;
        for n in 1..=3 {
            rig.events(1).await;
            receiver.wait_for(n, TIMEOUT).await;
        }

        let row = rig.delivery(&held.id).await;
        assert_eq!(row.counts(), ("processing", 0, 0), "not early");
        assert_eq!(row.token, Some(held.token), "not early");

        rig.advance(61.0).await;
        until(TIMEOUT, "the ended lease to be taken over", async || {
            let row = rig.delivery(&held.id).await;
            if row.token != Some(held.token) {
                Ok(())
            } else {
                Err(row)
            }
        })
        .await;
        worker.stop().await;
        assert!(rig.delivery_for(&other).await.is_some());
    }
}

#[tokio::test]
async fn database_restarts_lose_no_deliveries() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let rig = Rig::with(TestDb::on(&cluster).await).await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(200).delay(Duration::from_millis(20)));
    rig.subscribe("one", &receiver.url("/")).await;
    rig.many_events(400).await;
    let mut config =
        rig.config("lease: 4s, attempt_timeout: 1s, connect_timeout: 1s, margin: 1s, drain: 2s");
    config.common.listen = hooks_core::config::ListenSetting::Off;
    let first = rig.start(config.clone(), |dependencies| dependencies).await;
    let second = rig.start(config, |dependencies| dependencies).await;

    for (requests, mode) in [(50, StopMode::Fast), (150, StopMode::Immediate)] {
        receiver.wait_for(requests, TIMEOUT).await;
        cluster.stop(mode).await;
        cluster.start_again().await;
    }

    until(TIMEOUT, "all delivered", async || {
        let delivered = rig.count("delivered").await;
        if delivered == 400 {
            Ok(())
        } else {
            Err(delivered)
        }
    })
    .await;
    let with_gaps = rig
        .db
        .query(
            "select d.id from deliveries d left join attempts a on a.delivery_id = d.id
             group by d.id, d.attempts
             having count(a.number) <> d.attempts or max(a.number) is distinct from d.attempts",
            &[],
        )
        .await;
    assert!(with_gaps.is_empty(), "histories without a gap");

    first.stop().await;
    second.stop().await;
}

#[tokio::test]
async fn max_in_flight_holds_across_workers() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(200).delay(Duration::from_millis(2500)));
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.max_in_flight = 10;
    rig.subscribe_with(new).await;
    let events = hooks_testkit::small_or_full(40, 100);
    rig.many_events(events).await;

    let push = "lease: 12s, attempt_timeout: 8s, connect_timeout: 5s, margin: 1s, drain: 8s";
    let first = rig.worker(push).await;
    let second = rig.worker(push).await;
    until(TIMEOUT, "all delivered", async || {
        rig.count("delivered").await == i64::from(events)
    })
    .await;

    assert!(
        receiver.peak_in_flight() <= 10,
        "{}",
        receiver.peak_in_flight()
    );
    assert_eq!(receiver.requests().len(), events as usize, "no duplicate");

    first.stop().await;
    second.stop().await;
}

#[tokio::test]
async fn event_that_kills_its_worker_affects_no_other_event() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.max_in_flight = 1000;
    rig.subscribe_with(new).await;
    for n in 0..100 {
        let body = if n == 40 {
            "poison".to_owned()
        } else {
            format!("{n}")
        };
        rig.event(body.as_bytes(), &[]).await;
    }

    let file = ConfigFile::write(&rig.yaml(""));
    let launch = faulty(&file, "abort");
    let worker: RefCell<Service> = RefCell::new(launch.start());
    let deaths = Cell::new(0);
    until(TIMEOUT * 3, "99 delivered and one failed", async || {
        if worker.borrow().try_status().is_some() {
            deaths.set(deaths.get() + 1);

            // Simulate the end of the lease.
            rig.advance(61.0).await;
            worker.replace(launch.start());
        }
        let seen = (rig.count("delivered").await, rig.count("failed").await);
        if seen == (99, 1) {
            Ok(())
        } else {
            Err((seen, deaths.get()))
        }
    })
    .await;

    let row = rig
        .db
        .query_one(
            "select id, failure, lost_claims from deliveries where state = 'failed'",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, String>("failure").as_str(), "lost_claims");
    assert_eq!(row.get::<_, i32>("lost_claims"), 12);
    let deaths = deaths.get();
    assert!(
        (12..=14).contains(&deaths),
        "two deaths with its batch and ten alone: {deaths}"
    );
    let id: String = row.get("id");
    assert_eq!(rig.history(&id).await, [], "no attempt was recorded");
}

#[tokio::test]
async fn nothing_is_sent_after_a_delete_or_pause_during_a_fan_out() {
    use hooks_core::db::PROTOCOL_VERSION;
    use hooks_postgres::Transaction;
    use hooks_push_worker::claim::plan::{Quota, SEARCH_LIMITS, plan};
    use hooks_push_worker::store::{self, LockRequest, TakeRequest};
    for deletes in [true, false] {
        let rig = Rig::new().await;
        let subscription = rig.subscribe("one", "http://127.0.0.1:9/").await;
        rig.events(3).await;

        let connection = rig.connection().await;
        let operator = rig.operator().await;
        let transaction = Transaction::begin(&connection).await.expect("begin");
        let sources = &[SOURCE.to_owned()];
        let lock = LockRequest {
            expected: None,
            excluded: &[],
            protocol: PROTOCOL_VERSION,
            sources,
            subscriptions: &[],
            paused_sources: &[],
            limit: 1,
            only_proven: false,
            search: SEARCH_LIMITS,
        };
        let locked = store::lock(&connection, &lock)
            .await
            .expect("locked")
            .locked
            .remove(0);
        let lease = claim_request(3).lease;
        let quota = Quota {
            is_limited_by_script: false,
            slots: 3,
            window: 3,
        };
        let take = TakeRequest {
            lease: &lease,
            plans: &[plan(&locked, quota)],
            to_load: &[],
            max_body_bytes: 0,
        };

        let act = async {
            if deletes {
                subscriptions::delete(&operator, &tester(), &subscription)
                    .await
                    .map(|_| ())
            } else {
                subscriptions::pause(&operator, &tester(), &subscription, None).await
            }
        };
        let commit = async {
            // Commit the fan-out only when the operator's action waits for it.
            until(TIMEOUT, "the operator to wait", async || {
                let waiting = "select 1 from pg_stat_activity
                    where wait_event_type = 'Lock' and datname = current_database()";
                !rig.db.query(waiting, &[]).await.is_empty()
            })
            .await;
            let taken = store::take(&connection, transaction, &take, &mut Vec::new())
                .await
                .expect("committed");
            assert_eq!(taken.claims.len(), 3);
        };

        let (acted, ()) = tokio::join!(act, commit);
        acted.expect("the operator's action");

        let sendable = store::confirm_active(&connection, &[&subscription])
            .await
            .expect("asked");
        assert!(sendable.is_empty(), "none may be sent");
        let expected = if deletes { "cancelled" } else { "processing" };
        assert_eq!(rig.count(expected).await, 3);
        assert_eq!(claim_up_to(&connection, 10).await, []);

        rig.advance(61.0).await;
        assert_eq!(
            claim_up_to(&connection, 10).await,
            [],
            "not even after the lease"
        );
    }
}

#[tokio::test]
async fn older_worker_claims_nothing_while_the_database_needs_a_newer_protocol() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let file = ConfigFile::write(&rig.yaml(""));
    let old = faulty(&file, "old").start();
    old.wait_log("claim protocol", TIMEOUT).await;
    let admin = old.admin().await;
    let ready = hooks_testkit::http::request("GET", "/readyz", &[("Connection", "close")], b"");
    let response = hooks_testkit::http::exchange(admin, &ready).await;
    assert!(
        response.status == 503 && response.text().contains("protocol"),
        "{}",
        response.text()
    );

    rig.subscribe("one", &receiver.url("/")).await;
    rig.events(20).await;
    let new = rig.worker("").await;
    until(TIMEOUT, "all delivered", async || {
        rig.count("delivered").await == 20
    })
    .await;
    new.stop().await;
    rig.events(1).await;

    let workers: BTreeMap<String, i64> = rig
        .db
        .query("select worker, count(*) from attempts group by worker", &[])
        .await
        .iter()
        .map(|row| (row.get(0), row.get(1)))
        .collect();
    assert_eq!(workers.len(), 1, "{workers:?}");
    assert_eq!(
        rig.count("pending").await + rig.count("processing").await,
        0,
        "the older worker claims nothing"
    );

    rig.db
        .execute("update claim_protocol set version = 0", &[])
        .await;
    until(TIMEOUT, "the older worker to take over", async || {
        rig.count("delivered").await == 21
    })
    .await;
}

#[tokio::test]
async fn hanging_request_is_cut_off_at_the_drain_deadline_and_recorded() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::hang());
    let subscription = rig.subscribe("one", &receiver.url("/")).await;
    rig.events(1).await;

    let worker = rig.worker("drain: 1s").await;
    receiver.wait_for(1, TIMEOUT).await;
    worker.stop().await;

    let (id, row) = rig.settled(&subscription, "pending", 1).await;
    assert_eq!(row.counts(), ("pending", 1, 1));
    assert_eq!(rig.history(&id).await.len(), 1);
}

#[tokio::test]
async fn worker_does_not_start_with_invalid_settings() {
    let rig = Rig::new().await;
    let cases = [
        ("lease: 40s", "push.attempt_timeout"),
        ("drain: 61s", "push.lease"),
        ("concurrency: 0", "push.concurrency"),
        (
            "subscriptions: {x: {source: render, url: 'https://example.com', signing: morse}}",
            "morse",
        ),
    ];

    for (push, named) in cases {
        let file = ConfigFile::write(&rig.yaml(push));
        let worker = real_worker(&file).start();
        assert!(!worker.wait_exit(TIMEOUT).await.success());
        assert!(worker.logs().contains(named), "{push}: {}", worker.logs());
    }

    let file = ConfigFile::write(&rig.yaml(""));
    let worker = Launch::service("hooks-push-worker")
        .config(file.path())
        .start();
    assert!(!worker.wait_exit(TIMEOUT).await.success());
    let logs = worker.logs();
    assert!(
        logs.contains("HOOKS_SECRET_KEYS") && logs.contains("HOOKS_SECRET_KEYS_FILE"),
        "{logs}"
    );
}
