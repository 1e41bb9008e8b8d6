//! `hooksctl sources recover`: asks a provider again for events that it could not deliver. Only
//! ingest has the provider's API token, so this command leaves a request for ingest and waits for
//! the result.

use crate::args::Global;
use crate::args::period::{Period, parse_time};
use crate::database::{self, store};
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::{line, note};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_ingest_api::recovery::{Recovery, RecoveryReport, RecoveryRequest};
use hooks_inspector_domain::store::audit::Actor;
use hooks_inspector_domain::store::recovery::{self, FINISHED_WITHIN};
use hooks_postgres::query;
use serde_json::json;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// How long ingest may take to notice the request.
const NOTICED_WITHIN: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Ask a provider again for events that it could not deliver
///
/// Compares the provider's list of deliveries with the log, and asks for all that are missing,
/// whatever response they got. Ingest checks regularly, but only for deliveries that failed.
/// GitHub is asked for about one event per second. The source needs `recover`.
///
/// Talks to the database if HOOKS_DATABASE_URL is set, otherwise to the inspector. Ingest must be
/// running.
#[derive(Debug, clap::Args)]
pub struct RecoverArgs {
    /// Source
    source: String,
    /// From then on: 2h, 2026-05-09 or 14:00
    ///
    /// GitHub lists the deliveries of three days, and Stripe the events of thirty.
    #[arg(long, value_parser = parse_time, default_value = "3d", value_name = "TIME")]
    since: Timestamp,
    /// Only count the missing events
    #[arg(long)]
    dry_run: bool,
}

pub(crate) async fn run(global: &Global, args: &RecoverArgs) -> Result<()> {
    let result = unless_interrupted(request_recovery(global, args)).await?;
    let problem = result.stopped.as_deref();

    if global.json {
        line(
            &json!({"source": args.source, "dry_run": args.dry_run, "result": result}).to_string(),
        )?;
    } else if problem.is_none() || result.sent > 0 {
        line(&result.summary())?;
    }
    if let Some(warning) = result.version_warning() {
        note(&warning);
    }

    match problem {
        // Ingest continues with the remaining events by itself.
        Some(why) if result.continues => note(why),
        Some(why) => return Err(CommandError::failed(format!("{}: {why}", args.source)).into()),
        None => {}
    }
    Ok(())
}

/// Hands the request to ingest and waits for the result.
async fn request_recovery(global: &Global, args: &RecoverArgs) -> Result<RecoveryReport> {
    let source = args.source.as_str();
    let seconds = (OffsetDateTime::now_utc() - args.since.0).whole_seconds();
    if seconds <= 0 {
        return Err(CommandError::usage("--since must be in the past").into());
    }
    Period::since(args.since).print();

    // Round up, because the time of `--since` itself is part of the range.
    let since_seconds = u32::try_from(seconds + 1).unwrap_or(u32::MAX);
    let request = RecoveryRequest {
        since_seconds,
        dry_run: args.dry_run,
    };

    if database::url().is_some() {
        request_in_database(source, request).await
    } else {
        request_from_inspector(global, source, request).await
    }
}

async fn request_from_inspector(
    global: &Global,
    source: &str,
    request: RecoveryRequest,
) -> Result<RecoveryReport> {
    let inspector = global.inspector()?;
    let id = inspector
        .request_recovery(source, &request)
        .await?
        .request_id;

    if let Some(result) = wait_for_result(&id, async || inspector.recovery(source).await).await? {
        return Ok(result);
    }

    let message = format!(
        "{} The request stays; see the source's page.",
        unnoticed_message(source)
    );
    Err(CommandError::unreachable(message).into())
}

/// Stores the request, and withdraws it if no ingest notices it.
async fn request_in_database(source: &str, request: RecoveryRequest) -> Result<RecoveryReport> {
    let db = super::captured::connection().await?;
    let restore_state = hooks_inspector_domain::store::restore::state(&db)
        .await
        .map_err(database::statement_error)?;
    if let Some(reason) = restore_state.reason_against_recovery() {
        return Err(CommandError::rejected(format!("`{source}` {reason}")).into());
    }

    let actor = Actor::named("hooksctl sources recover");
    let receipt = recovery::request(&db, &actor, source, request)
        .await
        .map_err(database::statement_error)?;
    let Some(receipt) = receipt else {
        let message = format!(
            "`{source}` has no `recover`: turn recovery on in the source's settings in the console, or in hooks.yaml"
        );
        return Err(CommandError::not_found(message).into());
    };

    let id = receipt.request_id;
    let read_state = async || {
        recovery::state(&db, source)
            .await
            .map_err(database::statement_error)
    };
    if let Some(result) = wait_for_result(&id, read_state).await? {
        return Ok(result);
    }

    db.run(query!(store::WITHDRAW_RECOVERY {
        source,
        request_id: id
    }))
    .await
    .map_err(database::statement_error)?;
    Err(CommandError::unreachable(unnoticed_message(source)).into())
}

fn unnoticed_message(source: &str) -> String {
    format!(
        "no ingest has noticed the request: is one running with `recover` for `{source}`, or is \
         it still busy with another run?"
    )
}

/// Polls for the result of the request with this id. Returns `None` if ingest does not start the
/// run.
async fn wait_for_result(
    id: &str,
    read_state: impl AsyncFn() -> Result<Recovery>,
) -> Result<Option<RecoveryReport>> {
    let began = Instant::now();
    loop {
        let state = read_state().await?;
        if state.result_request_id.as_deref() == Some(id) {
            return Ok(state.result);
        }

        if state.request_id.as_deref() == Some(id) && began.elapsed() > NOTICED_WITHIN {
            return Ok(None);
        }
        if began.elapsed() > FINISHED_WITHIN {
            return Err(CommandError::failed(
                "ingest has not finished within ten minutes: see its log",
            )
            .into());
        }

        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
