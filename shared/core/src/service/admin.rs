//! The admin port of every service: `/healthz` (the process is alive), `/readyz` (the service can
//! work, or why not) and `/metrics` (in Prometheus' text format, or in OpenMetrics if the client
//! prefers it).

use actix_web::http::header::{Accept, Header as _};
use actix_web::{HttpRequest, HttpResponse, web};
use hooks_server::{Server, ServerOptions};
use hooks_telemetry::metrics::{Metrics, to_prometheus_text};
use hooks_telemetry::readiness::Readiness;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use std::net::TcpListener;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The label `condition`: a condition of `/readyz`.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ConditionLabel {
    condition: &'static str,
}

crate::metrics! {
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
