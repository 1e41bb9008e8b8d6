//! What happens when the database's clock is set back three hours. For the relay, every stored time
//! then lies that much further ahead.

use crate::support::problem_steps::Step::{self, *};
use crate::support::whole_relay;
use hooks_testkit::relay::{Program, Relay};

const SHOP: &str = "  shop: {verifier: generic_api_key, secret: KEY}";
const EVENT: Step = Store(1, "cus_1");

async fn play(steps: &[Step]) -> Relay {
    let mut relay = whole_relay(SHOP).await;
    relay.db.evaluate_alerts(1).await;
    for step in steps {
        step.run(&mut relay, "shop").await;
    }
    relay
}

#[tokio::test]
async fn problems_are_still_evaluated() {
    play(&[
        Elapse("update alert_evaluation set next_at = now() + interval '3 hours'"),
        Await("select next_at < now() + interval '1 minute' from alert_evaluation"),
    ])
    .await;
}

#[tokio::test]
async fn trouble_that_began_just_before_still_raises_its_alert() {
    let relay = play(&[
        Respond(500),
        Subscribe("--retry 1h"),
        EVENT,
        WrongKey(3),
        Await("select failing_since is not null from subscription_cursors"),
        Await("select sum(provider_requests) = 3 from source_rejections"),
        Elapse(
            "update subscription_cursors set failing_since = failing_since + interval '3 hours';
            update source_rejections set provider_first_at = provider_first_at + interval '3 hours'",
        ),
    ])
    .await;

    let alerts =
        "select count(distinct convert_from(body, 'UTF8')::jsonb #>> '{data,kind}') from events
        where encode(body, 'escape') ~ '\"kind\": \"(failing|rejecting)\"'";
    relay.db.wait_for_alerts(alerts, "2").await;
}

#[tokio::test]
async fn workers_still_notice_that_evaluations_have_stopped() {
    play(&[
        Stop(Program::Inspector),
        Elapse(
            "update alert_evaluation
            set missed_for = '10 minutes', missed_at = now() + interval '3 hours'",
        ),
        Await("select count(*) = 1 from events where event_type = 'evaluation.stopped'"),
    ])
    .await;
}

#[tokio::test]
async fn failed_deliveries_are_still_announced() {
    play(&[
        Respond(400),
        Subscribe("--retry none"),
        EVENT,
        Await("select count(*) = 1 from events where event_type = 'delivery.failed'"),
        Elapse("update system_notices set announced_at = announced_at + interval '3 hours'"),
        EVENT,
        Await("select count(*) = 2 from events where event_type = 'delivery.failed'"),
    ])
    .await;
}

#[tokio::test]
async fn doctor_names_the_command_that_sends_stalled_deliveries() {
    let mut relay = play(&[
        Respond(500),
        Subscribe("--retry 1h"),
        EVENT,
        Await("select failing_since is not null from subscription_cursors"),
        Respond(200),
        Elapse(
            "update source_heads set last_received_at = last_received_at + interval '3 hours'
            where source = 'NAME';
            update subscription_cursors
            set probe_at = now() + interval '3 hours', backoff_until = now() + interval '3 hours';
            update deliveries set next_attempt_at = next_attempt_at + interval '3 hours'",
        ),
    ])
    .await;

    let report = relay.try_ctl_on_database(&["doctor"]).await.stdout;
    let words: Vec<&str> = report.split_whitespace().collect();
    let advice = "deliveries retry --subscription NAME";
    assert!(words.join(" ").contains(advice), "{report}");

    let following_it = [
        Run("deliveries retry --subscription NAME --yes"),
        Await("select bool_and(state = 'delivered') from deliveries"),
    ];
    for step in following_it {
        step.run(&mut relay, "shop").await;
    }
}
