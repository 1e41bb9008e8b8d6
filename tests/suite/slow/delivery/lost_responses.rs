//! Retries, cancellations and replays with a distant database, whose responses get lost on their
//! way to hooksctl (docs/design/delivery.md#bulk-actions).

use crate::support::bulk_replay::{received, run, start};
use crate::support::shop_relay;
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::proxy::{At, Cut, Proxy};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::json;
use std::time::Duration;

const GIVEN_UP: &str = "select count(*) from deliveries where state = 'failed'";

/// A relay whose inspector is 30 ms away from the database, and behind a proxy.
struct DistantRelay {
    relay: Relay,
    front: Proxy,
    _database: Proxy,
}

impl DistantRelay {
    /// Stores events, and then adds the subscription `ledger`, which never retries by itself.
    async fn start(events: usize) -> Self {
        let db = TestDb::create().await;
        let database = Proxy::to_database(&db.url()).await;
        let inspector_url = db.url_for(&Program::Inspector.role());
        let builder = shop_relay().database_via(db, |url| {
            if url == inspector_url {
                database.url(url)
            } else {
                url.to_owned()
            }
        });
        let programs = [Program::Ingest, Program::Inspector, Program::PushWorker];
        let relay = builder.start(&programs).await;

        let body = |number| json!({"n": number, "key": number}).to_string();
        let bodies: Vec<_> = (1..=events).map(body).collect();
        relay.db.append_bodies(&NewEvent::of("shop"), &bodies).await;
        let options = ["--retry", "none"];
        relay.add_subscription("shop", "ledger", &options).await;

        database.delay_by(Duration::from_millis(15));
        Self {
            front: Proxy::to(relay.address(Program::Inspector)).await,
            relay,
            _database: database,
        }
    }

    /// As [`Self::start`], and gives up a delivery of each event.
    async fn with_given_up(events: usize) -> Self {
        let distant = Self::start(events).await;
        let relay = &distant.relay;

        let give_up = "insert into deliveries (id, subscription_id, source, sequence, received_at,
                state, failure, completed_at, next_attempt_at)
            select 'dlv_' || sequence, subscription.id, event.source, sequence, received_at,
                'failed', 'exhausted', now(), now()
            from events event, subscriptions subscription where event.source = 'shop'";
        relay.db.execute(give_up, &[]).await;
        distant
    }

    /// Loses the responses to the requests that change something, as `choose` says.
    fn lose_responses(&self, choose: impl FnOnce(At) -> At) -> hooks_testkit::proxy::Trip {
        let changes = At::bytes(|bytes| String::from_utf8_lossy(bytes).contains("\"action_id\""));
        self.front.cut_when(choose(changes), Cut::AfterResponse)
    }

    /// Runs hooksctl through the proxy. Returns its exit code and its messages.
    async fn run(&self, command: &str) -> (Option<i32>, String) {
        let address = format!("http://{}", self.front.addr());
        let mut words: Vec<_> = command.split_whitespace().collect();
        words.extend(["--inspector", &address]);

        let process = self.relay.hooksctl(ADMIN).launch(&words).start();
        let status = process.wait_exit(TIMEOUT * 6).await;
        (status.code(), process.logs())
    }

    /// Runs the command that `messages` suggest for continuing, with no more losses.
    async fn resume(&self, messages: &str) -> (Option<i32>, String) {
        self.front.clear_trips();
        let line = messages.lines().find(|line| line.contains("--resume"));
        let (_, command) = line
            .expect(messages)
            .split_once("hooksctl ")
            .expect(messages);

        let (command, rest) = command.split_once("--resume ").expect(messages);
        let id = rest.split_whitespace().next().expect(messages);
        self.run(&format!("{command} --resume {id}")).await
    }

    fn assert_each_arrived_once(&self, events: u64) {
        let mut numbers = received(&self.relay);
        numbers.sort_unstable();
        assert_eq!(numbers, Vec::from_iter(1..=events));
    }
}

#[tokio::test]
async fn retry_sends_each_delivery_once_although_some_fail_again() {
    let distant = DistantRelay::with_given_up(150).await;
    let relay = &distant.relay;
    relay.receiver.respond_with("/ledger", |request| {
        let number = request.json()["n"].as_u64().expect("a number");
        Script::status(if number % 10 == 0 { 422 } else { 200 })
    });
    // With a new key, the retry has to read each event again.
    let new_key = "subscriptions update ledger --ordering-key key";
    run(relay, new_key).await.expect_success();

    let losses = distant.lose_responses(|at| at.times(2));
    let (_, messages) = distant.run("deliveries retry --all --yes").await;

    assert_eq!(losses.fired(), 2);
    let totals = "150 deliveries: 135 delivered, 15 given up";
    assert!(messages.contains(totals), "{messages}");
    distant.assert_each_arrived_once(150);
}

#[tokio::test]
async fn advice_after_a_retry_without_any_response_sends_nothing_twice() {
    let distant = DistantRelay::with_given_up(20).await;
    let relay = &distant.relay;
    relay.receiver.respond("/ledger", Script::status(422));

    distant.lose_responses(At::always);
    let (code, messages) = distant.run("deliveries retry --all --yes").await;
    assert_eq!(code, Some(5), "{messages}");
    relay.receiver.wait_for(20, TIMEOUT).await;
    relay.db.wait_for(GIVEN_UP, "20").await;

    let (_, messages) = distant.resume(&messages).await;
    assert!(messages.contains("0 delivered, 20 given up"), "{messages}");
    distant.assert_each_arrived_once(20);
}

#[tokio::test]
async fn cancellation_reports_all_that_it_has_cancelled() {
    let distant = DistantRelay::with_given_up(2_500).await;

    distant.lose_responses(At::always);
    let cancel = "deliveries cancel --subscription ledger --state given-up --yes";
    let (_, messages) = distant.run(cancel).await;

    let (code, messages) = distant.resume(&messages).await;
    assert_eq!(code, Some(0), "{messages}");
    assert!(messages.contains("cancelled 2500"), "{messages}");
    distant.relay.db.wait_for(GIVEN_UP, "0").await;
}

#[tokio::test]
async fn replay_sends_each_event_once_although_responses_are_lost() {
    let distant = DistantRelay::start(564).await;

    // The first batch loses two responses, and the second loses its own until the command stops.
    distant.lose_responses(|at| at.times(2));
    let second_batch = At::bytes(|bytes| {
        let text = String::from_utf8_lossy(bytes);
        text.contains("\"action_id\"") && text.contains("\"first\":501")
    });
    distant
        .front
        .cut_when(second_batch.always(), Cut::AfterResponse);

    let replay = "replay shop --since 1h --subscription ledger --yes";
    let (code, messages) = distant.run(replay).await;
    assert_eq!(code, Some(5), "{messages}");
    assert!(messages.contains("500 delivered"), "{messages}");
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    distant.relay.db.wait_for(delivered, "564").await;

    let (code, messages) = distant.resume(&messages).await;
    assert_eq!(code, Some(0), "{messages}");
    assert!(messages.contains("to ledger: 64 delivered"), "{messages}");
    distant.assert_each_arrived_once(564);
}

#[tokio::test]
async fn time_limit_and_lock_are_not_reported_as_an_outage() {
    let mut relay = start(TestDb::create().await, 1, &[]).await;
    relay.start(&[Program::Subscribe]).await;
    let ask = async || {
        let scan = json!({"containing": "somebody@example.com"});
        let plan = relay.call(ADMIN, "POST", "/api/erasures/plan", scan).await;
        let list = relay.get(ADMIN, "/api/events?source=shop").await;
        let event = run(&relay, "events show shop/1").await;
        [plan.text(), list.text(), event.stderr]
    };

    let locker = relay.db.client().await;
    let lock = "begin; lock table events in access exclusive mode";
    locker.batch_execute(lock).await.expect(lock);
    for message in ask().await {
        assert!(message.contains("busy"), "{message}");
        assert!(!message.contains("navailable"), "{message}");
    }

    // PostgreSQL ends a cancelled statement with the same error as one that reaches its limit.
    let canceller = relay.db.client().await;
    let cancel_waiting = async {
        let cancel = "select pg_cancel_backend(pid) from pg_stat_activity
            where datname = current_database() and wait_event_type = 'Lock'";
        loop {
            canceller.batch_execute(cancel).await.expect(cancel);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let messages = tokio::select! {
        messages = ask() => messages,
        () = cancel_waiting => unreachable!("the loop has no end"),
    };
    for message in messages {
        assert!(message.contains("time limit"), "{message}");
        assert!(!message.contains("navailable"), "{message}");
    }
}

#[tokio::test]
async fn proxy_that_demands_a_password_is_not_mistaken_for_a_wrong_token() {
    let relay = shop_relay().start(&[Program::Inspector]).await;
    let proxy = Receiver::start().await;
    let challenge = Script::status(401).header("WWW-Authenticate", "Basic realm=\"hooks\"");
    proxy.respond_elsewhere(challenge.body("<html>401 Authorization Required</html>"));
    let address = proxy.url("/");

    for command in [
        "subscriptions list --inspector",
        "tail shop --server",
        "publish shop a {} --ingest",
        "login",
    ] {
        let output = run(&relay, &format!("{command} {address}")).await;
        assert!(output.stderr.contains("demands a password"), "{output:?}");
        assert!(!output.stderr.contains("revoked"), "{output:?}");
    }
}
