//! Turns the inspector's list of problems into results.

use super::check_result::{CheckResult, CheckState};
use super::services::{HealthCheck, alive_check};
use crate::args::Global;
use crate::error::{Exit, ExitExt as _};
use crate::output::problems::{describe, describe_missing_list, next_command};
use crate::output::{counted, duration, hooksctl};
use anyhow::{Result, ensure};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::Role;
use hooks_inspector_api::overview::Overview;
use hooks_inspector_api::problems::{Problem, ProblemKind, ProblemQuery, Severity, SubjectKind};
use hooks_inspector_api::push::{StateWord, Subscription};
use hooks_push_api::Lag;
use std::collections::HashMap;

/// Deliveries that have been pending for fewer seconds do not count as delayed.
const MIN_DELAY_SECONDS: f64 = 60.0;

/// The problems that the inspector lists, and the subscriptions that they can refer to.
pub struct ProblemList {
    pub problems: Vec<Problem>,
    subscriptions: Vec<Subscription>,
    /// The numbers of the last hour, if they could be read.
    overview: Option<Overview>,
}

impl ProblemList {
    /// Reads the list, unless the inspector's health check has timed out.
    ///
    /// A frozen inspector would also use up the much longer time limit of the API.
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
            overview: inspector.overview().await.ok(),
        })
    }

    /// Returns the results by section: one for each problem, and a summary of each healthy area.
    pub fn results(&self) -> Vec<CheckResult> {
        let subscriptions: HashMap<_, _> = self
            .subscriptions
            .iter()
            .map(|subscription| (&subscription.id, subscription))
            .collect();

        let mut results = Vec::new();
        for problem in &self.problems {
            let id = problem.subject.subscription_id.as_ref();
            let subscription = id.and_then(|id| subscriptions.get(id).copied());
            results.push(CheckResult {
                command: next_command(problem, subscription),
                ..CheckResult::new(check_name(problem), state(problem), describe(problem))
            });
        }

        let is_about_subscription =
            |problem: &Problem| problem.subject.kind == SubjectKind::Subscription;
        if !self.problems.iter().any(is_about_subscription) {
            results.push(healthy_deliveries(&self.subscriptions));
        }
        if !results.iter().any(|result| result.name == "requests") {
            results.push(rejected_requests(self.overview.as_ref()));
        }
        results.extend(missing_alerts(&self.subscriptions));

        results.sort_by_key(CheckResult::section);
        results
    }
}

/// Reports that the list could not be read. A skipped check would end in "No problems found".
pub fn missing_list(error: &anyhow::Error) -> CheckResult {
    let detail = describe_missing_list(error);
    if error.is_exit(Exit::Unreachable) {
        CheckResult::unreachable("deliveries", detail)
    } else {
        CheckResult::warning("deliveries", detail)
    }
}

/// Returns the check under which a problem appears. Scripts read these names from `--json`.
fn check_name(problem: &Problem) -> &'static str {
    match problem.kind {
        ProblemKind::CannotStore => "store",
        ProblemKind::ServiceDown => alive_check(&problem.subject.name),
        ProblemKind::ConfigurationsDiffer => "same config",
        ProblemKind::DatabaseRestored => "restore",
        ProblemKind::WebhooksMissing => "missing webhooks",
        ProblemKind::AlertsUndelivered => "alerts",
        ProblemKind::RecoveryFailed => "recovery",
        ProblemKind::SourceRemoved => "removed source",
        ProblemKind::Rejecting | ProblemKind::RequestsRejected => "requests",
        _ => match problem.subject.kind {
            SubjectKind::Relay => "services",
            SubjectKind::Source => "sources",
            SubjectKind::Subscription => "deliveries",
        },
    }
}

/// Returns the state of a problem's result, on which the exit code depends.
///
/// Deployment scripts rely on exit code 0 while a receiver fails or a service is still starting.
fn state(problem: &Problem) -> CheckState {
    let keeps_exit_code = problem.subject.kind == SubjectKind::Subscription
        || problem.kind == ProblemKind::ServiceDown;

    match problem.severity {
        Severity::Error if !keeps_exit_code => CheckState::Bad,
        Severity::Error | Severity::Warning => CheckState::Warning,
        Severity::Notice => CheckState::Advice,
    }
}

/// Counts the rejected requests, because not all of them are listed as a problem.
fn rejected_requests(overview: Option<&Overview>) -> CheckResult {
    let Some(overview) = overview else {
        return CheckResult::skipped("requests", "the inspector has not sent their number");
    };
    let Some(rejections) = &overview.rejected else {
        return CheckResult::skipped("requests", "only administrators see rejected requests");
    };

    let total: i64 = rejections.iter().map(|recent| recent.requests).sum();
    if total > 0 {
        let detail = format!("{} rejected in the last hour", counted(total, "request"));
        return CheckResult::advice("requests", detail);
    }
    if !overview.store_problems.is_empty() {
        return CheckResult::skipped("requests", "ingest cannot store their number");
    }

    let brief = "none rejected in the last hour";
    CheckResult::good("requests", brief).brief(brief)
}

/// Summarizes the deliveries when no subscription has a problem.
fn healthy_deliveries(subscriptions: &[Subscription]) -> CheckResult {
    let lag: Lag = subscriptions
        .iter()
        .map(|subscription| subscription.lag)
        .sum();
    let longest = lag.oldest_seconds.unwrap_or_default();

    let brief = if subscriptions.is_empty() {
        "no subscriptions".to_owned()
    } else if longest < MIN_DELAY_SECONDS {
        "no failures, none delayed".to_owned()
    } else {
        format!(
            "no failures; {}, the longest for {}",
            StateWord::Backlog.with_count(&lag),
            duration(longest)
        )
    };
    CheckResult::good("deliveries", &brief).brief(&brief)
}

/// Suggests subscribing to alerts, if there are subscriptions but none gets them.
fn missing_alerts(subscriptions: &[Subscription]) -> Option<CheckResult> {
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
