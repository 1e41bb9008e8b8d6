//! `hooksctl subscriptions test`: sends one test request to a subscription's receiver.

use crate::args::Global;
use crate::client::Inspector;
use crate::error::{CommandError, Exit};
use crate::interrupt::unless_interrupted;
use crate::output::delivery::RequestResult;
use crate::output::fields::json_line;
use crate::output::{
    Mark, Paint, excerpt, hooksctl, is_unicode, printable, prose, role, shortened, took,
    with_commands,
};
use anyhow::Result;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::push::{REDIRECT_ADVICE, TestResult, TestState};
use hooks_outgoing::handler_error::{headline, is_error, without_markup};
use hooks_push_api::Outcome;
use std::time::Duration;
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long to wait for a push-worker to start the test.
const START_LIMIT: Duration = Duration::from_secs(15);
/// How long to wait for the result, which is longer than an attempt takes with default settings. A
/// subscription's own `timeout` is added to it.
const RESULT_LIMIT: Duration = Duration::from_secs(60);
/// How much of the response to print, which is about three lines. `--json` doesn't shorten it.
const MAX_RESPONSE_CHARACTERS: usize = 240;

/// Send one test request and print the response
///
/// Its body has the type hooks.test. It is not retried, and affects neither other deliveries nor
/// alerts. It has the provider's signature only if the subscription renews that. Exits with 1 if
/// the receiver fails, but not if it only rejects a test that lacks the provider's signature.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name or id
    subscription: String,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let id = inspector.subscription_id(&args.subscription).await?;
    let test_id = inspector.start_test(&id).await?;
    let result = unless_interrupted(wait_for_result(&inspector, &id, &test_id)).await?;

    let TestResult { test, note, .. } = &result;
    // The receiver may have rejected the test only because it lacks the provider's signature. That
    // is not a failure, and the inspector's note explains it.
    let may_need_signature = matches!(test.status, Some(400 | 401 | 403)) && note.is_some();
    let mark = if test.outcome == Some(Outcome::Succeeded) {
        Mark::Good
    } else if may_need_signature {
        Mark::Warning
    } else {
        Mark::Bad
    };

    if global.json {
        json_line(&result)?;
    } else {
        print_result(&args.subscription, &result, mark)?;
    }

    if mark == Mark::Bad {
        Err(CommandError::silent(Exit::Failure).into())
    } else {
        Ok(())
    }
}

fn print_result(subscription: &str, result: &TestResult, mark: Mark) -> Result<()> {
    let TestResult { test, note, advice } = result;
    let sign = mark.painted(Paint::stdout(), is_unicode());
    let name = printable(subscription);
    let took = took(test.duration_ms.unwrap_or(0));
    prose(&format!(
        "{sign} test → {name}    {}, {took}",
        RequestResult::from(test)
    ))?;

    if let Some(response) = &test.response {
        if test.status.is_some_and(is_error) {
            prose(&printable(&headline(&response.0)))?;
        } else {
            let text = excerpt(without_markup(&response.0).as_bytes());
            prose(&shortened(&text, MAX_RESPONSE_CHARACTERS))?;
        }
    }
    if let Some(note) = test.body_note() {
        prose(note)?;
    }
    for text in note.iter().chain(advice) {
        prose(&printable(text))?;
    }

    if mark == Mark::Bad && matches!(test.status, Some(300..400)) {
        if role::may_be_admin() {
            prose(REDIRECT_ADVICE)?;
        } else {
            prose("Redirects are not followed. Ask an administrator to check the URL.")?;
        }
    }
    Ok(())
}

/// Polls until the test has finished.
async fn wait_for_result(
    inspector: &Inspector,
    subscription: &SubscriptionId,
    test_id: &str,
) -> Result<TestResult> {
    let timeout = inspector.subscription(subscription).await?.settings.timeout;
    let result_limit = RESULT_LIMIT + timeout.map_or(Duration::ZERO, |timeout| timeout.0);

    let began = Instant::now();
    loop {
        let result = inspector.test(subscription, test_id).await?;
        let (limit, problem) = match result.test.state {
            TestState::Finished => return Ok(result),
            TestState::Sending => (
                result_limit,
                "the push-worker has not reported the result of the test",
            ),
            TestState::Pending => (START_LIMIT, "no push-worker has started the test"),
            TestState::Expired => (Duration::ZERO, "no push-worker has finished the test"),
        };

        if began.elapsed() > limit {
            let message = with_commands(problem, &[("check the services", &hooksctl!("doctor"))]);
            return Err(CommandError::failed(message).into());
        }

        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
