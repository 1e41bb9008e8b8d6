//! Checks the sources: which of them cannot accept events, and whether all services know the newest
//! change.

use super::check_result::CheckResult;
use super::services::MAX_SILENCE_SECONDS;
use crate::database::sources::SourceSummary;
use crate::database::{failed, store};
use crate::output::words::describe_remaining_subscriptions;
use crate::output::{hooksctl, printable};
use anyhow::Result;
use hooks_core::db::Connection;
use hooks_core::query;
use hooks_inspector_api::Role;
use hooks_inspector_api::problems::ProblemKind;
use hooks_inspector_api::sources::{ManagedBy, SourceStatus};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a service may take to apply a change. Services poll for changes every second.
const CATCH_UP_TIME: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Returns the problem of a source according to the database and the local hooks.yaml, which the
/// inspector may not have read.
pub fn check_result(source: &SourceSummary) -> Option<(ProblemKind, CheckResult)> {
    let name = printable(&source.name);
    if source.overrides_managed {
        let detail = format!(
            "{name}: hooks.yaml overrides the managed source of this name, whose settings and \
             secrets are not used"
        );
        let remove = hooksctl!("sources rm {name}").needs(Role::Admin);
        let result = CheckResult::warning("sources", detail).command(remove);
        return Some((ProblemKind::SourceOverridden, result));
    }

    match source.status? {
        SourceStatus::Invalid => {
            let reason = printable(source.status_reason.as_deref().unwrap_or("unknown reason"));
            let result = CheckResult::bad(
                "sources",
                format!("{name} is invalid and responds with 503: {reason}"),
            );
            let check = hooksctl!("sources check {name}");
            Some((ProblemKind::SourceInvalid, result.command(check)))
        }
        SourceStatus::NeedsSecret => {
            let detail = format!("{name} has no secret and responds with 503");
            let set_secret =
                hooksctl!("sources set-secret {name} --secret-file -").needs(Role::Admin);
            let result = CheckResult::warning("sources", detail).command(set_secret);
            Some((ProblemKind::NeedsSecret, result))
        }
        SourceStatus::Deleted if source.status_reason.is_some() => {
            let reason = printable(source.status_reason.as_deref().unwrap_or_default());
            let detail = format!("{name} responds with 404, because {reason}");
            Some((
                ProblemKind::SourceRemoved,
                CheckResult::warning("sources", detail),
            ))
        }
        SourceStatus::Deleted if source.subscriptions > 0 => {
            let state = match source.managed_by {
                ManagedBy::File => "is not in hooks.yaml",
                ManagedBy::Api => "was deleted",
            };
            let consequence = describe_remaining_subscriptions(source.subscriptions);
            let detail = format!(
                "`{name}` {state}, but {consequence}: {}",
                hooksctl!("subscriptions list --source {name}")
            );
            Some((
                ProblemKind::SourceRemoved,
                CheckResult::warning("removed source", detail),
            ))
        }
        SourceStatus::Active => {
            let Some(verdict) = &source.rejecting else {
                // The source is healthy.
                return None;
            };

            let verdict = printable(verdict).replace('_', " ");
            let detail = format!("{name} is rejecting its requests: {verdict}");
            Some((
                ProblemKind::Rejecting,
                CheckResult::warning("sources", detail),
            ))
        }
        SourceStatus::Deleted => None,
    }
}

/// Reports the running services that do not apply the newest change of the managed sources.
pub(crate) async fn services_behind(connection: &Connection) -> Result<Option<CheckResult>> {
    let deadline = Instant::now() + CATCH_UP_TIME;
    loop {
        let rows = connection
            .rows(query!(store::SERVICES_BEHIND {
                max_silent_seconds: MAX_SILENCE_SECONDS
            }))
            .await
            .map_err(failed)?;
        if rows.is_empty() {
            return Ok(None);
        }

        if Instant::now() >= deadline {
            let names = rows
                .iter()
                .map(|row| row.get("service"))
                .collect::<Vec<&str>>()
                .join(", ");
            let detail =
                format!("the newest change of a source is not applied by {names}; check the logs");
            return Ok(Some(CheckResult::warning(
                "same sources",
                printable(&detail),
            )));
        }

        sleep(POLL_INTERVAL).await;
    }
}
