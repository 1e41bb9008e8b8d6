//! What the previous release creates before the upgrade, and the checks that it survives.

use crate::stack::Stack;
use crate::{ledger, load};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http;
use serde_json::Value;

/// How many deliveries wait for a retry during the upgrade.
const WAITING_RETRIES: usize = 3;
/// How many are given up before it.
const GIVEN_UP: usize = 2;
/// All deliveries of an [`Outage`].
pub const FAILED_DELIVERIES: usize = WAITING_RETRIES + GIVEN_UP;

/// Adds the managed source `demo`, a plain subscription, and one with a script and an ordering key.
pub async fn add_source_and_subscriptions(stack: &Stack) {
    add_source(stack, "demo").await;

    let script = "--transform=/upgrade/add-key.js";
    add_subscription(stack, "plain", &["--max-in-flight=20"]).await;
    add_subscription(stack, "keyed", &["--ordering-key=sender", script]).await;
}

/// Adds a managed source that accepts the events of [`load`].
pub async fn add_source(stack: &Stack, name: &str) {
    let verifier = "--verifier=standard_webhooks";
    let secret = "--secret-file=/upgrade/demo-secret.txt";
    stack
        .hooksctl(&["sources", "add", name, verifier, secret])
        .await;
}

/// Adds a subscription to `demo` whose name is also its path at the receiver.
async fn add_subscription(stack: &Stack, name: &str, options: &[&str]) {
    let url = format!("http://receiver:8090/{name}");
    let args = [&["add", "demo", &url, "--name", name], options].concat();
    subscriptions(stack, &args).await;
}

/// Runs `hooksctl subscriptions` of the release that the stack runs.
pub async fn subscriptions(stack: &Stack, args: &[&str]) {
    stack.hooksctl(&[&["subscriptions"], args].concat()).await;
}

/// A subscription whose receiver is down, with given-up deliveries, waiting retries and an open
/// incident.
pub struct Outage {
    /// The result of [`describe_outage`] before the upgrade.
    description: String,
}

impl Outage {
    pub async fn start(stack: &Stack) -> Self {
        ledger::control_receiver(stack, "reject_path=/down").await;
        add_subscription(stack, "down", &["--where=sender=early", "--retry=1s"]).await;
        for number in 0..GIVEN_UP {
            load::send_one(stack.ingest(), "demo", &format!("early-lost{number}")).await;
        }
        let given_up = "select count(*) from deliveries where state = 'failed'";
        stack
            .until_psql(TIMEOUT, given_up, &GIVEN_UP.to_string())
            .await;

        subscriptions(stack, &["update", "down", "--retry=1h"]).await;
        load::send(stack.ingest(), "early", WAITING_RETRIES, 1).await;

        let waiting = "select count(*) from deliveries where state = 'pending' and attempts > 0";
        stack
            .until_psql(TIMEOUT, waiting, &WAITING_RETRIES.to_string())
            .await;

        // An incident opens after five minutes of failures.
        let backdate = "update subscription_cursors \
            set failing_since = failing_since - interval '6 minutes' \
            where failing_since is not null returning true";
        stack.until_psql(TIMEOUT, backdate, "t").await;
        let open = "with due as (update alert_evaluation set next_at = now())
            select kind from incidents
            where kind = 'failing' and opened_at is not null and closed_at is null";
        stack.until_psql(TIMEOUT, open, "failing").await;

        Self {
            description: describe_outage(stack).await,
        }
    }

    /// Checks that the deliveries have kept their states and times, and that the same incident is
    /// open.
    pub async fn assert_unchanged(&self, stack: &Stack) {
        assert_eq!(describe_outage(stack).await, self.description);
    }

    /// Repairs the receiver and retries. The incident must close, and have been reported once.
    pub async fn end(self, stack: &Stack) {
        ledger::control_receiver(stack, "reject_path=").await;
        // After a rollback, only that release's hooksctl fits the inspector.
        stack
            .hooksctl(&["deliveries", "retry", "--subscription=down", "--yes"])
            .await;

        // An incident closes after five minutes without its problem.
        let alerts = "
            with due as (update alert_evaluation set next_at = now() returning 1),
                aged as (
                    update incidents set absent_since = absent_since - interval '5 min'
                    where exists (select from due))
            select event_type from events
            where source = 'hooks.system' and encode(body, 'escape') like '%: \"failing\"%'
            order by sequence";
        let expected = "problem.opened\nproblem.ended";
        stack.until_psql(TIMEOUT, alerts, expected).await;
    }
}

/// Waits until the running inspector has evaluated the problems once more.
pub async fn until_inspector_evaluates(stack: &Stack) {
    let now = stack.psql("select now()").await;
    let sql = format!("update alert_evaluation set next_at = now() returning started_at > '{now}'");
    stack.until_psql(TIMEOUT, &sql, "t").await;
}

/// A line for each delivery of a subscription with an open incident about its failures.
async fn describe_outage(stack: &Stack) -> String {
    let sql = "
        select incident.opened_at, delivery.id, delivery.state, delivery.next_attempt_at,
            delivery.completed_at, delivery.failure, delivery.attempts
        from incidents incident
        join deliveries delivery on delivery.subscription_id = incident.subject
        where incident.kind = 'failing'
            and incident.closed_at is null and incident.opened_at is not null
        order by delivery.id";
    stack.psql(sql).await
}

/// A user's session in a browser.
pub struct Session {
    cookie: String,
}

impl Session {
    /// Invites a user, who signs up and is then signed in.
    pub async fn start(stack: &Stack) -> Self {
        let invite = stack
            .hooksctl(&["users", "invites", "add", "--role=admin", "--json"])
            .await;
        let invite: Value = serde_json::from_str(&invite).expect("an invite");

        let fields = [
            ("code", invite["code"].as_str().expect("a code")),
            ("email", "ada@example.com"),
            ("name", "Ada"),
            ("password", "correct horse battery staple"),
        ];
        let response = http::post_form(stack.inspector(), "/signup", &[], &fields).await;
        assert_eq!(response.status, 303, "{}", response.text());

        Self {
            cookie: response.cookies().remove(0),
        }
    }

    pub async fn assert_signed_in(&self, stack: &Stack) {
        let headers = [("Cookie", self.cookie.as_str())];
        for path in ["/api/me", "/", "/events"] {
            let response = http::get(stack.inspector(), path, &headers).await;
            assert_eq!(response.status, 200, "{path}: {}", response.text());
        }
    }
}
