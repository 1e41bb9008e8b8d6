//! Helpers of the tests: a database with events and subscriptions, sessions, and workers in the
//! test process.

use futures_util::future::BoxFuture;
use hooks_core::Secret;
use hooks_core::config::{Service, parse};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::event::encode_headers;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::{Addresses, RunningService as _};
use hooks_http1::destination::{Policy, Resolver};
use hooks_inspector_domain::push::{SettingsContext, subscriptions};
use hooks_inspector_domain::store::audit::Actor;
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, connect};
use hooks_push_api::settings::{NewSubscription, StartPosition};
use hooks_push_api::{DueReason, Outcome};
use hooks_push_worker::app::{self, Running};
use hooks_push_worker::claim::batch::{ClaimError, ClaimRequest, ClaimedBatch};
use hooks_push_worker::claim::plan::Revisit;
use hooks_push_worker::config::PushConfig;
use hooks_push_worker::dependencies::Dependencies;
use hooks_push_worker::limits::script_queue::ScriptQueue;
use hooks_push_worker::limits::slots::ClaimCapacity;
use hooks_push_worker::limits::window::Windows;
use hooks_push_worker::store::{self, AttemptRecord, ClaimedDelivery, LeaseTerms, Receipt};
use hooks_push_worker::work::result::AttemptResult;
use hooks_push_worker::work::verdict::Verdict;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::relay::KEYS;
use hooks_testkit::{TIMEOUT, until};
use std::collections::HashMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;

/// Selects the first sentence of each system event, as one string.
pub const ALERT_TEXTS: &str =
    "select string_agg(split_part(convert_from(body, 'UTF8')::json->>'text', '. ', 1) || '.', ' ')
    from events where source = 'hooks.system'";

pub const SOURCE: &str = "render";
/// The default of `push.lease`.
pub const LEASE: Duration = Duration::from_secs(60);
/// The first wait of the default schedule, in seconds.
pub const FIRST_WAIT: f64 = 5.0;
/// A retry schedule that is so long that no second attempt happens during a test, even on a slow
/// machine.
pub const LONG_WAIT: &str = "retry: {schedule: [300s, 300s]}";

/// The events of a large backlog. `.ci/run full_size` repeats the tests named `…_at_any_size` with
/// 200,000.
pub fn backlog_size() -> i32 {
    hooks_testkit::size("HOOKS_TEST_BACKLOG", 10_000)
}

pub fn keyring() -> Keyring {
    Keyring::parse(&Secret::from(KEYS)).expect("a key")
}

pub fn tester() -> Actor {
    Actor::named("tester")
}

/// A resolver that knows no name. That of the machine may be slow, or invent an address for every
/// name.
struct NoNames;

impl Resolver for NoNames {
    fn lookup(&self, _: &str) -> BoxFuture<'static, std::io::Result<Vec<IpAddr>>> {
        Box::pin(async { Err(std::io::Error::other("NXDOMAIN")) })
    }
}

pub fn settings_context() -> SettingsContext {
    let policy = Policy::parse("loopback").expect("a policy");
    SettingsContext {
        actor: tester(),
        keyring: keyring(),
        policy,
        time_limits: hooks_push_api::config::TimeLimits::default(),
        resolver: Arc::new(NoNames),
        scripts: hooks_outgoing::script::Runner::new(),
        shown: None,
    }
}

/// A migrated database with one source.
pub struct Rig {
    pub db: TestDb,
}

impl Rig {
    pub async fn new() -> Self {
        Self::with(TestDb::create().await).await
    }

    pub async fn with(db: TestDb) -> Self {
        db.execute(
            "insert into source_heads (source) values ($1) on conflict do nothing",
            &[&SOURCE],
        )
        .await;
        Self { db }
    }

    /// Opens a new session with the role of the worker.
    pub async fn connection(&self) -> Connection {
        self.session_as("push_worker").await
    }

    /// The same with the settings of the claiming loop, which plans each statement once.
    pub async fn claiming_session(&self) -> Connection {
        let target =
            DatabaseTarget::parse(&Secret::from(self.db.url_for("push_worker"))).expect("a URL");
        let options = ConnectionOptions {
            generic_plans: true,
            ..ConnectionOptions::service("test")
        };
        connect(&target, &options).await.expect("a connection")
    }

    /// Opens a new session with the role of the inspector, for operators' actions.
    pub async fn operator(&self) -> Connection {
        self.session_as("inspector").await
    }

    async fn session_as(&self, role: &str) -> Connection {
        let target = DatabaseTarget::parse(&Secret::from(self.db.url_for(role))).expect("a URL");
        connect(&target, &ConnectionOptions::service("test"))
            .await
            .expect("a connection")
    }

    /// Creates a subscription that begins with the oldest event. Returns its id.
    pub async fn subscribe(&self, name: &str, url: &str) -> SubscriptionId {
        self.subscribe_with(NewSubscription::new(name, SOURCE, url))
            .await
    }

    pub async fn subscribe_with(&self, new: NewSubscription) -> SubscriptionId {
        let new = NewSubscription {
            start: StartPosition::After(0),
            ..new
        };
        let created =
            subscriptions::create(&self.operator().await, &settings_context(), &new).await;
        created
            .unwrap_or_else(|error| panic!("{}: {error}", new.settings.name))
            .subscription
            .id
    }

    /// The audited actions on a subject with the number of affected rows, oldest first.
    pub async fn audited(&self, subject: &str) -> Vec<(String, i64)> {
        let read = "select action, affected from audit where subject = $1 order by id";
        let rows = self.db.query(read, &[&subject]).await;
        rows.iter()
            .map(|row| (row.get("action"), row.get("affected")))
            .collect()
    }

    /// Stores `count` events with a small body.
    pub async fn events(&self, count: i32) {
        for body in 0..count {
            self.event(
                format!("{{\"n\":{body}}}").as_bytes(),
                &[("Content-Type", "application/json")],
            )
            .await;
        }
    }

    /// Stores `count` events in one statement.
    pub async fn many_events(&self, count: i32) {
        let event = NewEvent {
            headers: Vec::new(),
            ..NewEvent::of(SOURCE)
        };
        let bodies: Vec<String> = (1..=count).map(|n| format!("{{\"n\":{n}}}")).collect();
        self.db.append_bodies(&event, &bodies).await;
    }

    /// Stores one event and returns its sequence.
    pub async fn event(&self, body: &[u8], headers: &[(&str, &str)]) -> i64 {
        let event = NewEvent {
            headers: encode_headers(headers),
            body: body.to_vec(),
            ..NewEvent::of(SOURCE)
        };
        self.db.append(&event).await
    }

    /// Creates `count` subscriptions with one due delivery each.
    pub async fn due(&self, count: usize) -> Vec<ClaimedDelivery> {
        for n in 0..count {
            self.subscribe(&format!("due {n}"), "http://127.0.0.1:9/")
                .await;
        }
        self.events(1).await;

        let connection = self.connection().await;
        let claims = claim(&connection, &claim_request(count))
            .await
            .expect("a claim")
            .claims;
        assert_eq!(claims.len(), count);
        release(&connection, &claims).await;
        claims
    }

    /// Creates a subscription with one delivery, and claims it.
    pub async fn one_claimed(&self, connection: &Connection) -> ClaimedDelivery {
        self.subscribe("one", "http://127.0.0.1:9/").await;
        self.events(1).await;
        claim_one(connection).await
    }

    /// Runs statements as the superuser, on a connection of their own.
    pub async fn run(&self, sql: &str) {
        let client = self.db.client().await;
        client.batch_execute(sql).await.expect(sql);
    }

    /// The troubles of a subscription from which the inspector makes alerts: `blocked` for 15
    /// minutes, `failing` for five, and `lagging`.
    pub async fn troubles(&self, id: &SubscriptionId) -> String {
        let sql = "select concat_ws(' ',
            (select 'blocked' from blocked_keys($1)
             where since <= now() - interval '15 minutes' limit 1),
            (select 'failing' from failing_subscriptions
             where subscription_id = $1 and failing_since <= now() - interval '5 minutes'),
            (select 'lagging' from subscription_lag($1) where lagging_since is not null))";
        self.db.query_one(sql, &[&id.as_str()]).await.get(0)
    }

    /// Simulates the passing of time by moving leases, due times and periods into the past.
    pub async fn advance(&self, seconds: f64) {
        self.db
            .execute(
                "update deliveries set claim_expires_at = claim_expires_at - $1::float8 * interval
                 '1 second',
                     next_attempt_at = next_attempt_at - $1::float8 * interval '1 second',
                     retry_after_until = retry_after_until - $1::float8 * interval '1 second',
                     period_ends_at = period_ends_at - $1::float8 * interval '1 second'
                 where state in ('pending', 'processing')",
                &[&seconds],
            )
            .await;
    }

    pub async fn delivery(&self, id: &str) -> Delivery {
        let row = self
            .db
            .query_one(
                "select state, attempts, cycle_attempts, claim_token, lost_claims, unsent, failure,
                 due_reason,
                     extract(epoch from claim_expires_at - clock_timestamp())::float8 as lease_left,
                     extract(epoch from next_attempt_at - clock_timestamp())::float8 as due_in,
                     next_attempt_at, completed_at
                 from deliveries where id = $1",
                &[&id],
            )
            .await;

        Delivery {
            state: row.get("state"),
            attempts: row.get("attempts"),
            cycle: row.get("cycle_attempts"),
            token: row.get("claim_token"),
            lost_claims: row.get("lost_claims"),
            unsent: row.get("unsent"),
            failure: row.get("failure"),
            due_reason: row.get("due_reason"),
            lease_left: row.get("lease_left"),
            due_in: row.get("due_in"),
            due_at: row.get("next_attempt_at"),
            completed_at: row.get("completed_at"),
        }
    }

    /// The number and outcome of each attempt, and whether it was late.
    pub async fn history(&self, id: &str) -> Vec<(i32, String, bool)> {
        let rows = self
            .db
            .query(
                "select number, outcome, late from attempts where delivery_id = $1 order by number",
                &[&id],
            )
            .await;
        rows.iter()
            .map(|row| (row.get(0), row.get(1), row.get(2)))
            .collect()
    }

    /// The numbers of the attempts.
    pub async fn numbers(&self, id: &str) -> Vec<i32> {
        self.history(id)
            .await
            .into_iter()
            .map(|(number, ..)| number)
            .collect()
    }

    /// The id of the only delivery of a subscription.
    pub async fn delivery_for(&self, subscription: &str) -> Option<String> {
        let rows = self
            .db
            .query(
                "select id from deliveries where subscription_id = $1",
                &[&subscription],
            )
            .await;
        rows.first().map(|row| row.get(0))
    }

    /// Waits until the only delivery of a subscription has this state and at least this number of
    /// attempts.
    pub async fn settled(
        &self,
        subscription: &str,
        state: &str,
        attempts: i32,
    ) -> (String, Delivery) {
        until(
            TIMEOUT,
            &format!("{subscription} to be {state}"),
            async || {
                let id = self
                    .delivery_for(subscription)
                    .await
                    .ok_or("no delivery yet".to_owned())?;
                let delivery = self.delivery(&id).await;
                if delivery.state == state && delivery.attempts >= attempts {
                    Ok((id, delivery))
                } else {
                    Err(format!("{delivery:?}"))
                }
            },
        )
        .await
    }

    /// Waits until the worker has processed the only delivery of a subscription without sending a
    /// request.
    pub async fn unsent(&self, subscription: &str) -> (String, Delivery) {
        until(
            TIMEOUT,
            &format!("{subscription} to be processed without a request"),
            async || {
                let id = self
                    .delivery_for(subscription)
                    .await
                    .ok_or("no delivery yet".to_owned())?;
                let delivery = self.delivery(&id).await;
                if delivery.unsent > 0 {
                    Ok((id, delivery))
                } else {
                    Err(format!("{delivery:?}"))
                }
            },
        )
        .await
    }

    pub async fn count(&self, state: &str) -> i64 {
        self.db
            .query_one(
                "select count(*) from deliveries where state = $1",
                &[&state],
            )
            .await
            .get(0)
    }

    pub fn yaml(&self, push: &str) -> String {
        format!(
            "database_url: {}\nsources:\n  {SOURCE}: {{verifier: github}}\n\
             push: {{allow_destinations: [loopback], {push}}}\n",
            self.db.url_for("push_worker")
        )
    }

    pub fn config(&self, push: &str) -> PushConfig {
        let read = parse(
            "hooks.yaml",
            &self.yaml(push),
            Path::new("."),
            Service::PushWorker,
            &|_| None,
        );
        read.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Starts a worker in this process with settings for `push`.
    pub async fn worker(&self, push: &str) -> Worker {
        self.worker_with(push, |dependencies| dependencies).await
    }

    pub async fn worker_with(
        &self,
        push: &str,
        change: impl FnOnce(Dependencies) -> Dependencies,
    ) -> Worker {
        self.start(self.config(push), change).await
    }

    pub async fn start(
        &self,
        config: PushConfig,
        change: impl FnOnce(Dependencies) -> Dependencies,
    ) -> Worker {
        let dependencies = change(Dependencies {
            resolver: Arc::new(NoNames),
            ..Dependencies::real().expect("valid variables for spans")
        });
        Worker(
            app::build(config, keyring(), &Addresses::free(), dependencies)
                .await
                .expect("the worker starts"),
        )
    }
}

/// A worker in this process. It stops when it is dropped.
pub struct Worker(pub Running);

impl Worker {
    pub async fn stop(self) {
        self.0.stop().await;
    }
}

/// A row of `deliveries`.
#[derive(Debug, Clone, PartialEq)]
pub struct Delivery {
    pub state: String,
    pub attempts: i32,
    pub cycle: i32,
    pub token: Option<uuid::Uuid>,
    pub lost_claims: i32,
    pub unsent: i32,
    pub failure: Option<String>,
    pub due_reason: String,
    pub lease_left: Option<f64>,
    pub due_in: f64,
    pub due_at: OffsetDateTime,
    pub completed_at: Option<OffsetDateTime>,
}

impl Delivery {
    /// The state, the number of attempts, and the number of attempts in the current cycle.
    pub fn counts(&self) -> (&str, i32, i32) {
        (&self.state, self.attempts, self.cycle)
    }

    /// Whether it is due after the first wait of the schedule, allowing for jitter and the duration
    /// of the test.
    pub fn is_due_by_the_first_wait(&self) -> bool {
        self.due_in > FIRST_WAIT * 0.9 - 4.0 && self.due_in <= FIRST_WAIT * 1.1
    }
}

/// The request of a worker that holds no deliveries.
pub fn claim_request(budget: usize) -> ClaimRequest {
    ClaimRequest {
        lease: LeaseTerms {
            protocol: PROTOCOL_VERSION,
            worker: "test".into(),
            length: LEASE,
        },
        sources: Vec::new(),
        subscriptions: Vec::new(),
        paused_sources: Vec::new(),
        capacity: ClaimCapacity {
            budget,
            only_proven: false,
            free: 100_000,
            slots_in_use: HashMap::new(),
            more_for_unproven: 100_000,
            may_reclaim: true,
        },
        windows: Windows::default(),
        script_queue: ScriptQueue::new(1024, Arc::default(), Default::default()),
        promised_to_scripts: Arc::default(),
        expected: None,
        excluded: Vec::new(),
        has_short_lock_timeout: false,
        max_lost_claims: 10,
        max_body_bytes: 1 << 10,
    }
}

/// Claims after a scan, as a worker does without notifications. If the first subscriptions yield
/// nothing, it goes on to the others.
pub async fn claim(
    connection: &Connection,
    request: &ClaimRequest,
) -> Result<ClaimedBatch, ClaimError> {
    let request = ClaimRequest {
        subscriptions: store::with_work(connection, &[]).await?,
        ..request.clone()
    };
    let batch = hooks_push_worker::claim::batch::claim(connection, &request, |_| false).await?;
    let at_once = batch
        .unfinished
        .iter()
        .filter(|(_, again)| *again == Revisit::After(Duration::ZERO));
    let subscriptions: Vec<SubscriptionId> = at_once.map(|(id, _)| id.clone()).collect();
    if batch.claims.is_empty() && batch.failed.is_none() && !subscriptions.is_empty() {
        return hooks_push_worker::claim::batch::claim(
            connection,
            &ClaimRequest {
                subscriptions,
                ..request
            },
            |_| false,
        )
        .await;
    }
    Ok(batch)
}

pub async fn claim_up_to(connection: &Connection, budget: usize) -> Vec<ClaimedDelivery> {
    claim(connection, &claim_request(budget))
        .await
        .expect("a claim")
        .claims
}

/// Claims with a budget of one, and expects to get a delivery.
pub async fn claim_one(connection: &Connection) -> ClaimedDelivery {
    let batch = claim(connection, &claim_request(1)).await.expect("a claim");
    only_claim(batch)
}

/// How many of the claims belong to a subscription.
pub fn count_claims_of(claims: &[ClaimedDelivery], subscription: &SubscriptionId) -> usize {
    claims
        .iter()
        .filter(|claim| claim.subscription == *subscription)
        .count()
}

pub fn only_claim(batch: ClaimedBatch) -> ClaimedDelivery {
    let [claimed] = <[ClaimedDelivery; 1]>::try_from(batch.claims)
        .unwrap_or_else(|all| panic!("not one: {all:?}"));
    claimed
}

pub async fn release(connection: &Connection, claims: &[ClaimedDelivery]) {
    let released = store::release(connection, claims).await.expect("release");
    assert_eq!(released, claims.len());
}

pub fn result(claim: &ClaimedDelivery, outcome: Outcome, verdict: Verdict) -> AttemptRecord {
    AttemptRecord {
        delivery: claim.id.clone(),
        subscription: claim.subscription.clone(),
        token: claim.token,
        age: Duration::ZERO,
        duration: Duration::from_millis(12),
        result: AttemptResult::new(outcome),
        url: "http://127.0.0.1:9/".into(),
        verdict,
    }
}

/// The destination was not allowed, so no request was sent.
pub fn blocked(claim: &ClaimedDelivery, verdict: Verdict) -> AttemptRecord {
    let error = "10.0.0.1 is a private address";
    AttemptRecord {
        result: AttemptResult::unsent(Outcome::NotAllowed, error),
        ..result(claim, Outcome::NotAllowed, verdict)
    }
}

pub fn success(claim: &ClaimedDelivery) -> AttemptRecord {
    result(claim, Outcome::Succeeded, Verdict::Delivered)
}

/// A failure that is retried after [`FIRST_WAIT`].
pub fn retryable(claim: &ClaimedDelivery) -> AttemptRecord {
    let wait = Duration::from_secs_f64(FIRST_WAIT);
    result(
        claim,
        Outcome::HttpError,
        Verdict::Retry(wait, DueReason::Schedule),
    )
}

pub fn final_failure(claim: &ClaimedDelivery) -> AttemptRecord {
    result(
        claim,
        Outcome::HttpError,
        Verdict::Failed(hooks_core::event::delivery::FailureReason::Exhausted),
    )
}

/// Records one result, as the recorder does.
pub async fn record(connection: &Connection, row: AttemptRecord) -> Receipt {
    record_all(connection, PROTOCOL_VERSION, &[row])
        .await
        .pop()
        .expect("one result")
}

pub async fn record_all(
    connection: &Connection,
    protocol: i32,
    rows: &[AttemptRecord],
) -> Vec<Receipt> {
    let mut recorded = Vec::new();
    store::record(connection, protocol, "test", rows, &mut recorded)
        .await
        .expect("recorded");
    recorded
}
