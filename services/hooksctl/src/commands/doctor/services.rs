//! Checks the services: whether they respond, whether they report to the database, and whether
//! their versions, sources and connection limits are consistent.

use super::check_result::{CheckResult, DatabaseCoverage};
use super::clock;
use super::report::DoctorReport;
use crate::client::{Endpoint, ServiceKind, cause, unreachable};
use crate::database::{statement_error, store};
use crate::output::{duration, printable};
use anyhow::Result;
use hooks_core::service::admin::TIME_HEADER;
use hooks_ingest_api::store_problems::StoreProblem;
use hooks_inspector_api::problems::ProblemKind;
use hooks_postgres::{Connection, FromRow, query};
use reqwest::StatusCode;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::time::sleep;

const SERVICES: [&str; 4] = ["ingest", "subscribe", "inspector", "push-worker"];
/// Every process reports every ten seconds. After this many seconds without a report, it counts as
/// stopped.
const MAX_SILENCE_SECONDS: f64 = 30.0;
/// How long a service may take to respond to a health check.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a service may take to apply a change. Services poll for changes every second.
const APPLY_CHANGE_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The statuses with which a proxy says that it can't reach the service behind it.
const GATEWAY_ERRORS: [StatusCode; 3] = [
    StatusCode::BAD_GATEWAY,
    StatusCode::SERVICE_UNAVAILABLE,
    StatusCode::GATEWAY_TIMEOUT,
];

/// The result of requesting `/healthz` from a service that clients connect to.
pub struct HealthCheck {
    endpoint: Endpoint,
    response: reqwest::Result<reqwest::Response>,
    sent_at: Instant,
    took: Duration,
}

impl HealthCheck {
    pub async fn request(endpoint: &Endpoint) -> Self {
        let sent_at = Instant::now();
        let response = request_health(endpoint).await;
        Self {
            endpoint: endpoint.clone(),
            response,
            sent_at,
            took: sent_at.elapsed(),
        }
    }

    /// Fails if the service has not responded in time.
    pub fn expect_no_timeout(&self) -> Result<()> {
        match &self.response {
            Err(error) if error.is_timeout() => Err(unreachable(&self.endpoint, error).into()),
            _ => Ok(()),
        }
    }

    /// Adds the results to the report. For ingest, call this right after the request, because any
    /// delay would distort the comparison of its clock with this machine's.
    pub fn add_to(&self, report: &mut DoctorReport, coverage: DatabaseCoverage) -> Result<()> {
        let endpoint = &self.endpoint;

        let mut clock_result = None;
        if let Ok(response) = &self.response {
            // Only ingest checks the time in signatures.
            if endpoint.service == ServiceKind::Ingest
                && let Some(time) = server_time(response)
            {
                clock_result = Some(clock::compare(
                    "clock: ingest",
                    "ingest's",
                    time,
                    self.sent_at,
                ));
            }
            if let Some(name) = response.headers().get(StoreProblem::HEADER) {
                let problem = StoreProblem::from_name(name.to_str().unwrap_or_default());
                report_store_problem(problem, report)?;
            }
        }

        let health = match &self.response {
            Ok(response) => judge_response(endpoint, response, self.took),
            Err(error) => judge_error(endpoint, error),
        };
        match coverage {
            // The database checks have already named the running services in the summary.
            DatabaseCoverage::Complete => report.add(health)?,
            DatabaseCoverage::Partial => report.add(health.brief(endpoint.service.name()))?,
        }

        if let Some(result) = clock_result {
            report.add(result)?;
        }
        Ok(())
    }
}

/// Requests the health check of a service.
///
/// If one proxy serves all services, it can't tell which of them `/healthz` is meant for. So after
/// a 4xx, this tries the service's own path, such as `/ingest/_healthz`.
async fn request_health(endpoint: &Endpoint) -> reqwest::Result<reqwest::Response> {
    let prefix = match endpoint.service {
        ServiceKind::Ingest => "ingest",
        ServiceKind::Subscribe => "subscribe",
        ServiceKind::Inspector => "api",
    };

    let response = get(endpoint, &["healthz"]).await?;
    if response.status().is_client_error() {
        return get(endpoint, &[prefix, "_healthz"]).await;
    }
    Ok(response)
}

async fn get(endpoint: &Endpoint, path: &[&str]) -> reqwest::Result<reqwest::Response> {
    let request = endpoint.request_without_token(reqwest::Method::GET, endpoint.url(path));
    request.timeout(HEALTH_TIMEOUT).send().await
}

/// Reports that ingest cannot store events, unless that has already been reported.
pub fn report_store_problem(problem: StoreProblem, report: &mut DoctorReport) -> Result<()> {
    if report.inspector_lists(ProblemKind::CannotStore, "ingest") {
        return Ok(());
    }

    report.add_once(CheckResult::bad(
        "store",
        format!(
            "ingest cannot store events: {}. {}",
            problem.reason(),
            problem.advice()
        ),
    ))
}

fn server_time(response: &reqwest::Response) -> Option<OffsetDateTime> {
    let time = response.headers().get(TIME_HEADER)?.to_str().ok()?;
    OffsetDateTime::parse(time, &Rfc3339).ok()
}

fn judge_response(
    endpoint: &Endpoint,
    response: &reqwest::Response,
    took: Duration,
) -> CheckResult {
    let name = endpoint.service.name();
    let base = &endpoint.base;
    let status = response.status();

    if status.is_success() {
        let took = duration(took.as_secs_f64());
        return CheckResult::good(name, format!("{base} responds in {took}"));
    }

    if status.is_redirection() {
        let location = response
            .headers()
            .get("location")
            .and_then(|value| value.to_str().ok());
        return CheckResult::bad(name, endpoint.redirects(status.as_u16(), location));
    }

    if GATEWAY_ERRORS.contains(&status) {
        let detail = format!(
            "the proxy at {base} cannot reach {name} ({status}); check that hooks-{name} runs"
        );
        return CheckResult::unreachable(name, detail);
    }

    let detail = format!(
        "{base} responds with {status} to /healthz: is it the {name} service? ({} or {})",
        endpoint.service.flag(),
        endpoint.service.variable()
    );
    CheckResult::bad(name, detail)
}

fn judge_error(endpoint: &Endpoint, error: &reqwest::Error) -> CheckResult {
    let name = endpoint.service.name();
    let base = &endpoint.base;

    // This path is only requested after a proxy has responded to `/healthz`.
    let is_behind_proxy = error
        .url()
        .is_some_and(|url| url.path().ends_with("/_healthz"));
    let detail = if is_behind_proxy && error.is_timeout() {
        format!("the proxy at {base} cannot reach {name}; check that hooks-{name} runs")
    } else {
        format!(
            "{base} does not respond: {} ({} or {} names another)",
            cause(error),
            endpoint.service.flag(),
            endpoint.service.variable()
        )
    };
    CheckResult::unreachable(name, detail)
}

/// A process of a service, as it has reported itself to the database.
#[derive(FromRow)]
struct ServiceInstance {
    service: String,
    version: String,
    max_connections: Option<i64>,
    has_wrong_keys: bool,
    /// Seconds since its last report.
    silent: f64,
    role: Option<String>,
    /// The `connection limit` of the process's database role.
    role_limit: Option<i64>,
}

/// Checks the processes that report to the database: whether each service is running, and whether
/// their versions, connection limits and sources are consistent.
pub(crate) async fn instances(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let instances: Vec<ServiceInstance> = connection
        .list(query!(store::INSTANCES))
        .await
        .map_err(statement_error)?;
    let alive: Vec<&ServiceInstance> = instances
        .iter()
        .filter(|instance| instance.silent < MAX_SILENCE_SECONDS)
        .collect();

    for service in SERVICES {
        if !report.inspector_lists(ProblemKind::ServiceDown, service) {
            report.add(check_service(service, &instances, &alive))?;
        }
    }
    if !alive.is_empty() {
        let running = describe_running(&alive);
        report.add(CheckResult::good("running", &running).brief(running))?;
    }

    if let Some(result) = mixed_versions(&alive) {
        report.add(result)?;
    }

    let limit = connection
        .row(query!(store::CONNECTION_LIMIT))
        .await
        .map_err(statement_error)?;
    if let Some(row) = limit {
        report.add(check_connections(&alive, row.get("allowed")))?;
        for result in role_limits(&alive) {
            report.add(result)?;
        }
    }

    if let Some(result) = services_behind(connection).await? {
        report.add(result)?;
    }
    Ok(())
}

/// Reports the running services that have not applied the newest change to the managed sources.
async fn services_behind(connection: &Connection) -> Result<Option<CheckResult>> {
    let deadline = Instant::now() + APPLY_CHANGE_TIMEOUT;
    loop {
        let rows = connection
            .rows(query!(store::SERVICES_BEHIND {
                max_silent_seconds: MAX_SILENCE_SECONDS
            }))
            .await
            .map_err(statement_error)?;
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

/// Warns of an unfinished upgrade, because older processes ignore newer settings.
fn mixed_versions(alive: &[&ServiceInstance]) -> Option<CheckResult> {
    let first = alive.first()?;
    let other = alive
        .iter()
        .find(|instance| instance.version != first.version)?;

    let detail = format!(
        "{} {} runs beside {} {}; finish the upgrade before you use new settings",
        first.service, first.version, other.service, other.version
    );
    Some(CheckResult::warning("same version", printable(&detail)))
}

/// Warns if the running services may open more connections in total than PostgreSQL allows.
fn check_connections(alive: &[&ServiceInstance], allowed: i64) -> CheckResult {
    let total: i64 = alive
        .iter()
        .filter_map(|instance| instance.max_connections)
        .sum();
    if total <= allowed {
        return CheckResult::good(
            "connections",
            format!("the services open at most {total} of {allowed}"),
        );
    }

    let detail = format!(
        "under load the services open up to {total} connections, but the database allows \
         {allowed}. Unless a pooler is in between, lower max_connections under ingest, subscribe, \
         push and inspector in hooks.yaml, or raise the server's"
    );
    CheckResult::warning("connections", detail)
}

/// Reports each database role whose processes may open more connections than the role allows.
fn role_limits(alive: &[&ServiceInstance]) -> Vec<CheckResult> {
    let mut totals = BTreeMap::new();
    for instance in alive {
        if let Some(role) = &instance.role
            && let Some(limit) = instance.role_limit
        {
            *totals.entry((role, limit)).or_insert(0) += instance.max_connections.unwrap_or(0);
        }
    }

    let mut results = Vec::new();
    for ((role, limit), total) in totals {
        if total > limit {
            let detail = format!(
                "under load the services open up to {total} connections as {role}, but that role \
                 allows {limit}. Unless a pooler is in between, lower their max_connections in \
                 hooks.yaml, or run `alter role \"{role}\" connection limit {total}`"
            );
            results.push(CheckResult::warning("connection limit", printable(&detail)));
        }
    }
    results
}

/// Returns the name of the check for whether `service` is running.
fn alive_check_name(service: &str) -> &'static str {
    match service {
        "ingest" => "alive: ingest",
        "subscribe" => "alive: subscribe",
        "inspector" => "alive: inspector",
        _ => "alive: push-worker",
    }
}

fn check_service(
    service: &'static str,
    all: &[ServiceInstance],
    alive: &[&ServiceInstance],
) -> CheckResult {
    let name = alive_check_name(service);

    let running = alive.iter().filter(|instance| instance.service == service);
    if running.clone().any(|instance| instance.has_wrong_keys) {
        let detail = format!(
            "a process of {service} decrypts none of the stored secrets; restore its \
             HOOKS_SECRET_KEYS, and restart it. Its log names the missing key"
        );
        return CheckResult::bad(name, detail);
    }

    let versions: Vec<&str> = running.map(|instance| instance.version.as_str()).collect();
    if !versions.is_empty() {
        let distinct: BTreeSet<&str> = versions.iter().copied().collect();
        let list = distinct.into_iter().collect::<Vec<_>>().join(", ");
        return CheckResult::good(name, format!("{} running, version {list}", versions.len()));
    }

    let silent = all
        .iter()
        .filter(|instance| instance.service == service)
        .map(|instance| instance.silent);
    match silent.reduce(f64::min) {
        Some(silent) => CheckResult::warning(
            name,
            format!("{service} is not running, last seen {silent:.0} s ago; start hooks-{service}"),
        ),
        None => CheckResult::warning(
            name,
            format!("{service} is not running on this database; start hooks-{service}"),
        ),
    }
}

/// Lists the running services for the summary: `ingest, subscribe, push-worker, inspector (1.0.0)`.
fn describe_running(alive: &[&ServiceInstance]) -> String {
    let names = ["ingest", "subscribe", "push-worker", "inspector"];
    let running = names
        .into_iter()
        .filter(|name| alive.iter().any(|instance| instance.service == *name));
    let versions: BTreeSet<&str> = alive
        .iter()
        .map(|instance| instance.version.as_str())
        .collect();
    let versions = versions.into_iter().collect::<Vec<_>>().join(" and ");

    format!("{} ({versions})", running.collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instance(service: &str, silent: f64) -> ServiceInstance {
        ServiceInstance {
            service: service.into(),
            version: "1".into(),
            max_connections: None,
            has_wrong_keys: false,
            silent,
            role: None,
            role_limit: None,
        }
    }

    #[test]
    fn stopped_service_is_distinguished_from_one_that_never_ran() {
        let all = [instance("ingest", 90.0)];

        assert!(
            check_service("ingest", &all, &[])
                .detail
                .contains("90 s ago")
        );
        assert!(
            check_service("inspector", &all, &[])
                .detail
                .contains("not running on this database")
        );
    }
}
