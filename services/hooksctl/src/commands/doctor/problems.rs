//! Adds the inspector's list of problems to the report, in short form. The inspector decides what
//! is wrong, and this module only presents it.

use super::check_result::{CheckResult, CheckState};
use super::services::HealthCheck;
use crate::args::Global;
use crate::error::{Exit, ExitExt as _};
use crate::output::problems::{describe, describe_unreadable_list, next_command, plain};
use crate::output::{hooksctl, printable};
use anyhow::{Result, ensure};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::Role;
use hooks_inspector_api::problems::{Problem, ProblemQuery, SubjectKind};
use hooks_inspector_api::push::Subscription;

/// The name of the check. Scripts read it from `--json`.
pub const NAME: &str = "problems";

/// The problems that the inspector lists, and the subscriptions that the caller sees.
pub struct ProblemList {
    pub problems: Vec<Problem>,
    subscriptions: Vec<Subscription>,
}

impl ProblemList {
    /// Reads the list, unless the inspector's health check has timed out.
    ///
    /// If the inspector is frozen, this request would hang too, and its time limit is much longer.
    pub async fn read(global: &Global, health: Option<&HealthCheck>) -> Result<Self> {
        let inspector = global.inspector()?;
        ensure!(
            inspector.has_token(),
            "no administrator token: set {}",
            inspector.token_variables()
        );
        if let Some(health) = health {
            health.expect_no_timeout()?;
        }

        Ok(Self {
            problems: inspector.problems(&ProblemQuery::default()).await?,
            subscriptions: inspector.subscriptions(None).await?,
        })
    }

    /// Returns a result for each problem, plus a tip if no subscription receives alerts.
    pub fn results(&self) -> Vec<CheckResult> {
        let mut results = Vec::from_iter(self.problems.iter().map(to_check_result));
        match results.last_mut() {
            Some(last) if last.command.is_none() => last.command = Some(hooksctl!("status")),
            Some(_) => {}
            None => results.push(CheckResult::good(NAME, "none").brief("none")),
        }

        results.extend(advice_to_subscribe_to_alerts(&self.subscriptions));
        results
    }
}

/// Turns a problem into a check result. As in `status`, a problem that needs attention makes the
/// command fail. Problems of the relay itself come with advice, because they concern the
/// installation. Other problems are only summarised.
fn to_check_result(problem: &Problem) -> CheckResult {
    let state = if problem.needs_attention() {
        CheckState::Bad
    } else {
        CheckState::Advice
    };

    if problem.subject.kind == SubjectKind::Relay {
        return CheckResult {
            command: next_command(problem, None),
            ..CheckResult::new(NAME, state, describe(problem))
        };
    }
    let name = printable(&problem.subject.name);
    CheckResult::new(NAME, state, format!("{name}: {}", plain(problem.summary())))
}

/// Reports that the list could not be read, so that this isn't mistaken for having no problems.
/// Without a token it is only a warning, because the user is only checking the installation.
pub fn unreadable_list_result(global: &Global, error: &anyhow::Error) -> CheckResult {
    let detail = describe_unreadable_list(error);
    if error.is_exit(Exit::Unreachable) {
        return CheckResult::unreachable(NAME, detail);
    }

    let has_token = global
        .inspector()
        .is_ok_and(|inspector| inspector.has_token());
    if has_token {
        return CheckResult::bad(NAME, detail);
    }
    CheckResult::warning(NAME, detail)
}

/// Suggests subscribing to alerts, if there are subscriptions but none gets them.
fn advice_to_subscribe_to_alerts(subscriptions: &[Subscription]) -> Option<CheckResult> {
    let has_alerts = subscriptions
        .iter()
        .any(|subscription| subscription.source == SYSTEM_SOURCE);
    if subscriptions.is_empty() || has_alerts {
        return None;
    }

    let detail = "no alert is sent when a receiver fails; subscribe a chat's webhook:";
    let subscribe =
        hooksctl!("subscriptions add {SYSTEM_SOURCE} URL --name alerts --ordering-key subject")
            .needs(Role::Admin);
    Some(CheckResult::advice("alerts", detail).command(subscribe))
}
