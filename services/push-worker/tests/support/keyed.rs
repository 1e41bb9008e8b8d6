//! Helpers of the tests of ordering keys and `debounce`.

use super::credentials::subscribe;
use super::rig::{Rig, SOURCE, claim_up_to, settings_context};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_domain::push::subscriptions;
use hooks_postgres::Connection;
use hooks_push_api::{KeyRule, OrderingKey};
use hooks_push_worker::store::{self, ClaimedDelivery, CursorMove, MatchingEvent, PageLimit};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::receiver::Request;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

/// A subscription with an ordering key, and the sessions of a worker and an operator.
pub struct KeyedSubscription {
    pub rig: Rig,
    pub id: SubscriptionId,
    pub worker: Connection,
    pub operator: Connection,
    /// A poll would end a transaction that the test has begun on `worker`.
    polling: Connection,
}

impl KeyedSubscription {
    /// `key` is SQL that computes an event's key from its `sequence`.
    pub async fn new(events: i32, key: &str) -> Self {
        let rig = Rig::new().await;
        let id = subscribe(
            &rig,
            "one",
            "http://127.0.0.1:9/",
            json!({"ordering_key": "key"}),
        )
        .await;
        rig.many_events(events).await;
        let keyed = Self {
            id,
            worker: rig.claiming_session().await,
            operator: rig.operator().await,
            polling: rig.connection().await,
            rig,
        };
        keyed
            .run(&format!(
                "update events set body = convert_to(json_build_object('key', {key})::text,
                 'UTF8')"
            ))
            .await;
        keyed
    }

    pub async fn run(&self, sql: &str) {
        self.rig.run(sql).await;
    }

    pub async fn count(&self, sql: &str) -> i64 {
        self.rig.db.query_one(sql, &[]).await.get(0)
    }

    pub async fn change(&self, settings: Value) {
        let changes = serde_json::from_value(settings).expect("settings");
        subscriptions::update(
            &self.operator,
            &settings_context(),
            &self.id,
            &changes,
            subscriptions::OnLoss::Accept,
        )
        .await
        .expect("changed");
    }

    pub async fn erase(&self, sequence: i64) {
        self.run(&format!(
            "select erase_events('{{{SOURCE}}}', '{{{sequence}}}')"
        ))
        .await;
    }

    /// Creates the deliveries of the next events.
    pub async fn create(&self, events: i64) {
        self.create_after(events, async {}).await;
    }

    /// Reads the next events, runs `meanwhile`, and creates their deliveries.
    pub async fn create_after(&self, events: i64, meanwhile: impl Future<Output = ()>) {
        let mut all = store::list_filtered_subscriptions(&self.polling, PROTOCOL_VERSION, &[], &[])
            .await
            .expect("subscriptions");
        let Some(store::FilteredSubscription {
            log_version,
            filter_id,
            cursor: old_cursor,
            newest,
            ..
        }) = all.pop()
        else {
            return;
        };

        let limit = PageLimit {
            events,
            bytes: 1 << 20,
        };
        let page = store::next_events(&self.worker, SOURCE, old_cursor, newest, limit)
            .await
            .expect("events");
        let key = self.key_rule().await;
        let matching = page.events.iter().map(|event| MatchingEvent {
            sequence: event.sequence,
            received_at: event.received_at,
            key_hash: key.hash(&self.id, &event.document),
        });
        let matching = &matching.collect::<Vec<_>>();

        meanwhile.await;
        let passing = CursorMove {
            subscription: &self.id,
            filter_id,
            old_cursor,
            new_cursor: page.last,
            is_caught_up: false,
            matching,
            unreadable: &[],
        };
        store::store_matches(&self.worker, PROTOCOL_VERSION, log_version, &[passing])
            .await
            .expect("passed");
    }

    async fn key_rule(&self) -> KeyRule {
        let settings = "select ordering_key, debounce is not null from subscriptions";
        let row = self.rig.db.query_one(settings, &[]).await;
        let fields: Option<Vec<String>> = row.get(0);
        KeyRule::new(fields.map(OrderingKey::from), row.get(1)).expect("a subscription with keys")
    }

    /// Claims, and expects exactly these events.
    pub async fn claims<const N: usize>(&self, expected: [i64; N]) -> [ClaimedDelivery; N] {
        let mut claims = claim_up_to(&self.worker, 10).await;
        claims.sort_by_key(|claim| claim.sequence);
        assert_eq!(
            claims
                .iter()
                .map(|claim| claim.sequence)
                .collect::<Vec<_>>(),
            expected
        );
        claims.try_into().expect("as many as expected")
    }

    pub async fn troubles(&self) -> String {
        self.rig.troubles(&self.id).await
    }
}

/// Four worker processes, which a test kills in turn.
pub struct WorkerProcesses {
    running: Vec<Service>,
    /// The names under which the first four claim.
    names: Vec<String>,
    kills: usize,
    config: ConfigFile,
}

impl WorkerProcesses {
    /// The subscription is paused until all four run.
    pub async fn start(keyed: &KeyedSubscription) -> Self {
        let config = ConfigFile::write(&keyed.rig.yaml(""));
        let mut running = Vec::new();
        let mut names = Vec::<String>::new();

        keyed
            .run("update subscription_cursors set state = 'paused'")
            .await;
        for _ in 0..4 {
            running.push(Program::PushWorker.launch(&config).start());
            let new = "select id::text from service_instances where id::text <> all($1)";
            let row = until(TIMEOUT, "the worker's name", async || {
                keyed.rig.db.query(new, &[&names]).await.pop()
            })
            .await;
            names.push(row.get(0));
        }
        keyed
            .run("update subscription_cursors set state = 'active'")
            .await;

        Self {
            running,
            names,
            kills: 0,
            config,
        }
    }

    /// Kills the next of the first four workers, and starts another.
    pub async fn kill_next(&mut self, rig: &Rig) {
        let worker = &mut self.running[self.kills];
        worker.signal(Signal::Kill);
        worker.wait_exit(TIMEOUT).await;
        *worker = Program::PushWorker.launch(&self.config).start();

        self.kills += 1;
        self.end_lost_leases(rig).await;
    }

    /// Ends the leases of the killed workers. Repeat it while waiting, because a claim can commit
    /// after its worker has died.
    pub async fn end_lost_leases(&self, rig: &Rig) {
        let killed = &self.names[..self.kills];
        // Waiting for a row could deadlock with a killed worker's last statement.
        let sql = "update deliveries set claim_expires_at = now()
            where id in (
                select id from deliveries where claim_expires_at > now() and claimed_by = any($1)
                for no key update skip locked)";
        rig.db.execute(sql, &[&killed]).await;
    }
}

/// The value of a numeric header.
pub fn number(request: &Request, header: &str) -> u64 {
    request
        .header(header)
        .and_then(|text| text.parse().ok())
        .expect(header)
}

/// The sequence of a request's event, and the number of its attempt.
pub fn sequence_and_attempt(request: &Request) -> (u64, u64) {
    (
        number(request, "X-Hooks-Sequence"),
        number(request, "X-Hooks-Attempt"),
    )
}
