//! The admin port of every service: `/healthz` (the process is alive), `/readyz` (the service can
//! work, or why not) and `/metrics` (in Prometheus' text format, or in OpenMetrics if the client
//! prefers it).

use crate::db::StoreError;
use crate::server::{Server, ServerOptions};
use actix_web::http::header::{Accept, Header as _};
use actix_web::{HttpRequest, HttpResponse, web};
use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use std::collections::BTreeMap;
use std::hash::Hash;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Defines a struct of metrics. Each is registered under the name of its field, with the help text
/// before it. A metric starts with `Default`, or with the value after `=`. Put `#[unstable]` before
/// the help text unless a dashboard, an alert rule or a guide names the metric.
///
/// Also defines the test that keeps these metrics current in `shared/docs/reference/metrics.md`.
#[macro_export]
macro_rules! metrics {
    (@new) => { Default::default() };
    (@new $new:expr) => { $new };
    (
        $(#[$about:meta])*
        $name:ident in $prefix:literal {
            $($(#[$mark:ident])? $help:literal $field:ident: $kind:ty $(= $new:expr)?;)*
        }
    ) => {
        $(#[$about])*
        #[derive(Debug, Clone)]
        pub struct $name { $(#[doc = $help] pub $field: $kind,)* }

        impl $name {
            /// Creates the metrics and adds them to those of the process.
            pub fn register(metrics: &$crate::telemetry::admin::Metrics) -> Self {
                let new = Self { $($field: $crate::metrics!(@new $($new)?),)* };
                let mut registry = metrics.lock();
                let registry = registry.sub_registry_with_prefix($prefix);
                $(registry.register(stringify!($field), $help, new.$field.clone());)*
                new
            }
        }

        #[test]
        fn metrics_reference_is_current() {
            use hooks_testkit::generated::{assert_section_current, metrics_table};

            let registry = $crate::telemetry::admin::Metrics::default();
            let metrics = $name::register(&registry);
            $($crate::telemetry::admin::AddSample::add_sample(&metrics.$field);)*

            let mut text = String::new();
            prometheus_client::encoding::text::encode(&mut text, &registry.lock())
                .expect("encode metrics");
            let is_stable = [$(stringify!($($mark)?) != "unstable"),*];
            assert_section_current("metrics.md", $prefix, &metrics_table(&text, &is_stable));
        }
    };
}

/// Only for the test that [`metrics!`] defines. A metric's labels appear in the output only once
/// the metric has a sample, so the test adds one.
pub trait AddSample {
    /// Adds a sample if the metric starts without one.
    fn add_sample(&self) {}
}

impl<N, A> AddSample for Counter<N, A> {}
impl<N, A> AddSample for Gauge<N, A> {}
impl AddSample for Histogram {}
impl<L: Default + Clone + Hash + Eq, M> AddSample for Family<L, M> {
    fn add_sample(&self) {
        drop(self.get_or_create(&L::default()));
    }
}

const NOT_CHECKED: &str = "not checked yet";

/// The named conditions of `/readyz`. The service is ready if all of them are met, or if it
/// [tolerates](Self::tolerate_outages) those that fail. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Readiness(Arc<Mutex<Conditions>>);

#[derive(Debug, Default)]
struct Conditions {
    /// Each condition, with the reason if it fails.
    required: BTreeMap<&'static str, Option<ConditionFailure>>,
    notes: BTreeMap<&'static str, String>,
    /// How long the service stays ready during an outage.
    tolerance: Duration,
    was_ready: bool,
    /// When conditions began to fail. None while all are met, or if the service was never ready.
    failing_since: Option<Instant>,
}

/// Why a condition fails.
#[derive(Debug)]
struct ConditionFailure {
    reason: String,
    is_outage: bool,
}

impl Conditions {
    /// Sets the state of a condition. Returns why it failed before, if it did.
    fn set(
        &mut self,
        condition: &'static str,
        failure: Option<ConditionFailure>,
    ) -> Option<String> {
        let previous = self.required.insert(condition, failure);

        let all_are_met = self.required.values().all(Option::is_none);
        if all_are_met {
            self.was_ready = true;
            self.failing_since = None;
        } else if self.was_ready && self.failing_since.is_none() {
            self.failing_since = Some(Instant::now());
        }

        previous.flatten().map(|failure| failure.reason)
    }

    fn is_ready(&self) -> bool {
        let is_tolerated = self
            .failing_since
            .is_some_and(|since| since.elapsed() < self.tolerance);
        self.required
            .values()
            .flatten()
            .all(|failure| failure.is_outage && is_tolerated)
    }
}

impl Readiness {
    /// Starts with these conditions, none of which is met yet.
    pub fn waiting_for(conditions: &[&'static str]) -> Self {
        let readiness = Self::default();
        for condition in conditions {
            readiness.fail(condition, NOT_CHECKED);
        }
        readiness
    }

    /// Lets the service stay ready for `time` into an outage, if it was ready before. `/readyz`
    /// still lists the conditions that fail, and `hooks_ready` is 0 for them.
    pub fn tolerate_outages(&self, time: Duration) {
        self.0.lock().tolerance = time;
    }

    /// Marks a condition as met. If its failure was logged, this is logged too.
    pub fn pass(&self, condition: &'static str) {
        let previous_reason = self.0.lock().set(condition, None);
        if previous_reason.is_some_and(|reason| reason != NOT_CHECKED) {
            log::info!(condition; "ready again");
        }
    }

    /// Marks a condition as failing. Logs the reason if it is new.
    pub fn fail(&self, condition: &'static str, reason: impl ToString) {
        let failure = ConditionFailure {
            reason: reason.to_string(),
            is_outage: false,
        };
        self.record_failure(condition, failure);
    }

    /// Like [`Self::fail`], for a cause that can end by itself.
    pub fn fail_in_outage(&self, condition: &'static str, reason: impl ToString) {
        let failure = ConditionFailure {
            reason: reason.to_string(),
            is_outage: true,
        };
        self.record_failure(condition, failure);
    }

    /// Sets a condition to the result of a check in the database.
    pub fn report(&self, condition: &'static str, result: Result<(), &StoreError>) {
        match result {
            Ok(()) => self.pass(condition),
            Err(error) if error.is_outage() => self.fail_in_outage(condition, error),
            Err(error) => self.fail(condition, error),
        }
    }

    fn record_failure(&self, condition: &'static str, failure: ConditionFailure) {
        let reason = failure.reason.clone();
        let mut conditions = self.0.lock();
        let previous = conditions.set(condition, Some(failure));

        if previous.as_ref() != Some(&reason) && reason != NOT_CHECKED {
            let state = if conditions.is_ready() {
                "still ready, but a check fails"
            } else {
                "not ready"
            };
            log::warn!(condition, reason; "{state}");
        }
    }

    /// Marks the service as not ready because it is stopping. This is expected, so it is not
    /// logged.
    pub fn stop(&self) {
        let failure = ConditionFailure {
            reason: "the service is stopping".to_owned(),
            is_outage: false,
        };
        self.0.lock().set("running", Some(failure));
    }

    /// Adds a note to `/readyz` that does not affect readiness. None removes it.
    pub fn note(&self, about: &'static str, text: Option<String>) {
        let notes = &mut self.0.lock().notes;
        match text {
            Some(text) => notes.insert(about, text),
            None => notes.remove(about),
        };
    }

    /// One line per note.
    pub fn notes(&self) -> Vec<String> {
        self.0
            .lock()
            .notes
            .iter()
            .map(|(about, text)| format!("{about}: {text}"))
            .collect()
    }

    /// Whether `/readyz` responds with 200.
    pub fn is_ready(&self) -> bool {
        self.0.lock().is_ready()
    }

    /// Whether a condition has been checked, and is not met.
    pub fn fails(&self, condition: &'static str) -> bool {
        let required = &self.0.lock().required;
        matches!(required.get(condition), Some(Some(failure)) if failure.reason != NOT_CHECKED)
    }

    /// One line per condition that is not met.
    pub fn failures(&self) -> Vec<String> {
        let required = &self.0.lock().required;
        required
            .iter()
            .filter_map(|(name, failure)| Some(format!("{name}: {}", failure.as_ref()?.reason)))
            .collect()
    }

    /// Every condition and whether it is met.
    fn conditions(&self) -> Vec<(&'static str, bool)> {
        self.0
            .lock()
            .required
            .iter()
            .map(|(name, failure)| (*name, failure.is_none()))
            .collect()
    }
}

/// The metrics of a process.
pub type Metrics = Arc<Mutex<Registry>>;

/// The label `condition`: a condition of `/readyz`.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ConditionLabel {
    condition: &'static str,
}

metrics! {
    /// The metrics of every service.
    CommonMetrics in "hooks" {
        "1 if a readiness condition holds, 0 if it prevents the service from working"
        ready: Family<ConditionLabel, Gauge>;
    }
}

/// Serves the admin port until the returned server is stopped.
pub(crate) fn serve(
    listener: TcpListener,
    readiness: Readiness,
    metrics: Metrics,
) -> std::io::Result<Server> {
    let common = CommonMetrics::register(&metrics);
    Server::start(listener, ServerOptions::internal(), move || {
        actix_web::App::new()
            .app_data(web::Data::new(readiness.clone()))
            .app_data(web::Data::new(common.clone()))
            .app_data(web::Data::new(metrics.clone()))
            .route("/healthz", web::get().to(healthz))
            .route("/readyz", web::get().to(readyz))
            .route("/metrics", web::get().to(show_metrics))
    })
}

/// The header of `/healthz` with the host's time (RFC 3339). `Date` cannot be used, because proxies
/// replace it.
pub const TIME_HEADER: &str = "x-hooks-time";

/// `GET /healthz`: the process is alive. Never touches the database.
pub async fn healthz() -> HttpResponse {
    let now = OffsetDateTime::now_utc()
        .format(&Rfc3339)
        .unwrap_or_default();
    HttpResponse::Ok()
        .insert_header((TIME_HEADER, now))
        .content_type("text/plain; charset=utf-8")
        .body("ok\n")
}

async fn readyz(readiness: web::Data<Readiness>) -> HttpResponse {
    let failures = readiness.failures();
    let is_ready = readiness.is_ready();

    let mut lines = Vec::new();
    if is_ready && failures.is_empty() {
        lines.push("ready".to_owned());
    } else if is_ready {
        lines.push("ready during an outage of the database".to_owned());
    }
    lines.extend(failures);
    lines.extend(readiness.notes());

    let mut response = if is_ready {
        HttpResponse::Ok()
    } else {
        HttpResponse::ServiceUnavailable()
    };
    response
        .content_type("text/plain; charset=utf-8")
        .body(lines.join("\n") + "\n")
}

async fn show_metrics(
    request: HttpRequest,
    metrics: web::Data<Metrics>,
    readiness: web::Data<Readiness>,
    common: web::Data<CommonMetrics>,
) -> HttpResponse {
    for (condition, is_met) in readiness.conditions() {
        common
            .ready
            .get_or_create(&ConditionLabel { condition })
            .set(i64::from(is_met));
    }

    let mut text = String::new();
    let registry = metrics.lock();
    if prometheus_client::encoding::text::encode(&mut text, &registry).is_err() {
        return HttpResponse::InternalServerError().finish();
    }

    let preferred = Accept::parse(&request).map(|accept| accept.preference());
    if preferred.is_ok_and(|mime| mime.essence_str() == "application/openmetrics-text") {
        HttpResponse::Ok()
            .content_type("application/openmetrics-text; version=1.0.0; charset=utf-8")
            .body(text)
    } else {
        HttpResponse::Ok()
            .content_type("text/plain; version=0.0.4; charset=utf-8")
            .body(to_prometheus_text(&text))
    }
}

/// Converts OpenMetrics, the only format that the library writes, to Prometheus' text format 0.0.4.
/// There, the help and type of a counter have the same name as its samples, with `_total`, and no
/// other comments are allowed.
fn to_prometheus_text(open_metrics: &str) -> String {
    let mut text = String::with_capacity(open_metrics.len() + 1024);
    let mut help = "";

    for line in open_metrics.lines() {
        if let Some(name_and_help) = line.strip_prefix("# HELP ") {
            help = name_and_help;
        } else if let Some((name, kind)) = line
            .strip_prefix("# TYPE ")
            .and_then(|line| line.split_once(' '))
        {
            let suffix = if kind == "counter" { "_total" } else { "" };
            let help = help.strip_prefix(name).unwrap_or_default();
            text.push_str(&format!(
                "# HELP {name}{suffix}{help}\n# TYPE {name}{suffix} {kind}\n"
            ));
        } else if !line.starts_with('#') {
            text.push_str(line);
            text.push('\n');
        }
    }
    text
}
