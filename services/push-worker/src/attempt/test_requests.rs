//! Sends the test requests with which operators check a subscription. Each *test* is a row in
//! `subscription_tests` and a single request. Its result is stored in that row, and affects nothing
//! else.

use crate::attempt::context::RequestContext;
use crate::attempt::job::{EarlyExit, SkipReason};
use crate::attempt::network::Network;
use crate::attempt::request;
use crate::attempt::script;
use crate::attempt::subscription::PreparedSubscription;
use crate::store::{self, TestRequest};
use crate::work::result::AttemptResult;
use bytes::Bytes;
use hooks_core::event::{Event, ids};
use hooks_outgoing::{Draft, SendReason};
use hooks_postgres::{ListenState, Pool, StoreError};
use hooks_verify::{Message, Renewer};
use std::sync::Arc;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// The body of every test. It is fixed, so that nobody can use a test to sign other content with
/// the provider's secret. It has the field `text` so that chat services have something to show.
const BODY: &[u8] = br#"{"type":"hooks.test","text":"This is a test from hooks."}"#;
const EVENT_TYPE: &str = "hooks.test";
/// How many tests a worker sends at the same time.
const CONCURRENCY: usize = 16;
/// How long the test of a new subscription waits for ingest to store the provider's secret. Ingest
/// checks for new subscriptions every two seconds.
const WAIT_FOR_SECRETS: Duration = Duration::from_secs(5);
/// How long a test's script waits for a free child process. It is short because an operator is
/// waiting for the result.
const WAIT_FOR_CHILD: Duration = Duration::from_secs(5);
/// The shortest time between polls. Polling is only a fallback, because a notification usually
/// announces a new test.
const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Sends requested tests until shutdown. `new_tests` wakes it before its next poll.
pub async fn run(
    context: Arc<RequestContext>,
    new_tests: Arc<Notify>,
    listen: ListenState,
    shutdown: CancellationToken,
) {
    let mut open_tests = JoinSet::new();
    loop {
        // Remove the tests that have ended.
        while open_tests.try_join_next().is_some() {}

        match start(&context.pool, CONCURRENCY - open_tests.len()).await {
            Ok(tests) => {
                for test in tests {
                    open_tests.spawn(send(context.clone(), test));
                }
            }
            Err(error) => log::debug!("cannot look for tests: {error}"),
        }

        tokio::select! {
            () = new_tests.notified() => {}
            () = tokio::time::sleep(listen.poll_interval().max(MIN_POLL_INTERVAL)) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

async fn start(pool: &Pool, limit: usize) -> Result<Vec<TestRequest>, StoreError> {
    let connection = pool.get().await?;
    Ok(store::start_tests(&connection, limit).await?)
}

async fn send(context: Arc<RequestContext>, test: TestRequest) {
    if let Err(error) = try_send(&context, &test).await {
        log::warn!(
            subscription = test.subscription.id.as_str();
            "cannot store the result of a test: {error}"
        );
    }
}

/// Sends a test and stores its result, or postpones it.
async fn try_send(context: &RequestContext, test: &TestRequest) -> Result<(), StoreError> {
    let RequestContext {
        network,
        scripts,
        pool,
        ..
    } = context;
    let subscription = context.prepare(&test.subscription);

    if must_wait_for_secrets(test, &subscription) {
        let connection = pool.get().await?;
        return Ok(store::postpone_test(&connection, &test.id).await?);
    }

    let began = Instant::now();
    let mut event = test_event(test);
    let mut is_signed = false;
    if let Some(renewal) = &subscription.renewal
        && let Ok(renewer) = renewal.renewer()
    {
        is_signed = sign(&mut event, renewer, network.clock.now());
    }

    // Only claimed deliveries have a reservation in the script queue, and a test has no claim.
    let reservation = None;
    let script_result =
        script::run(scripts, &subscription, &event, WAIT_FOR_CHILD, reservation).await;
    let result = match script_result {
        Ok(script_output) => {
            if let Some(draft) = &script_output {
                is_signed &= draft.keeps_signature;
            }
            exchange(network, &subscription, &event, script_output).await
        }
        Err(EarlyExit::Fail(failure)) => *failure,
        Err(EarlyExit::Skip(SkipReason::Cancelled)) => {
            AttemptResult::unsendable("the script cancelled the request")
        }
        Err(EarlyExit::Skip(_)) => {
            AttemptResult::unsendable("other scripts are running; try again")
        }
    };
    let duration = began.elapsed();

    let connection = pool.get().await?;
    Ok(store::finish_test(&connection, &test.id, &result, duration, is_signed).await?)
}

/// Whether ingest has yet to hand over the provider's secrets for a new subscription, and the test
/// can still wait for them.
fn must_wait_for_secrets(test: &TestRequest, subscription: &PreparedSubscription) -> bool {
    let Some(renewal) = &subscription.renewal else {
        return false;
    };

    let database_now = test.subscription.read_at;
    let can_wait = database_now - test.requested_at < WAIT_FOR_SECRETS;
    renewal.renewer().is_err() && renewal.has_changed_recently(database_now) && can_wait
}

/// Builds the request of a test and sends it.
async fn exchange(
    network: &Network,
    subscription: &PreparedSubscription,
    event: &Event,
    script_output: Option<Draft>,
) -> AttemptResult {
    let destination = match request::resolve(network, subscription).await {
        Ok(destination) => destination,
        Err(failure) => return failure,
    };

    let request = request::compose(
        network,
        subscription,
        destination,
        event,
        script_output,
        SendReason::Test,
    )
    .await;
    match request {
        Ok(request) => request.send(network).await,
        Err(failure) => failure,
    }
}

fn test_event(test: &TestRequest) -> Event {
    Event {
        source: test.subscription.source.clone(),
        sequence: 0,
        received_at: test.requested_at,
        // Some schemes sign the event id, so the worker generates it. The id of the test's row
        // would let the inspector, which writes that row, choose what is signed
        // (docs/design/verification.md#renewing-signatures).
        event_id: ids::test_id(OffsetDateTime::now_utc()),
        provider_id: None,
        event_type: Some(EVENT_TYPE.to_owned()),
        provider_timestamp: None,
        method: "POST".to_owned(),
        // The source's name is safe to sign, because the provider's secret can be decrypted only
        // with the right name.
        target: format!("/ingest/{}", test.subscription.source).into_bytes(),
        headers: vec![(b"Content-Type".to_vec(), b"application/json".to_vec())],
        has_raw_headers: true,
        remote_addr: None,
        body: Bytes::from_static(BODY),
        body_sha256: Vec::new(),
    }
}

/// Adds the provider's signature. Returns false if the scheme cannot sign a test.
fn sign(event: &mut Event, renewer: &Renewer, now: OffsetDateTime) -> bool {
    let url = String::from_utf8_lossy(&event.target);
    let message = Message {
        method: "POST",
        url: &url,
        headers: &[],
        body: BODY,
        id: &event.event_id,
        event_type: Some(EVENT_TYPE),
        now,
    };

    let Ok(signed) = renewer.sign(&message) else {
        return false;
    };
    // This scheme puts its signature into the body, but a test's body must not change.
    if signed.body.is_some() {
        return false;
    }

    for (name, value) in signed.headers.into_iter().chain(signed.defaults) {
        event.headers.push((name.into(), value.into()));
    }
    true
}
