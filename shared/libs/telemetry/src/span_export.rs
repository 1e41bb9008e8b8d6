//! Sends spans to the collector in batches (OTLP over HTTP), from a separate thread.

use async_trait::async_trait;
use bytes::Bytes;
use hooks_input::FieldError;
use hooks_net::https;
use http::{Request, Response};
use opentelemetry_http::{HttpClient, HttpError};
use opentelemetry_otlp::{SpanExporter, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{BatchSpanProcessor, SpanProcessor};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use url::Url;

const ENDPOINT_VARIABLES: [&str; 2] = [
    "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
    "OTEL_EXPORTER_OTLP_ENDPOINT",
];
const PROTOCOL_VARIABLES: [&str; 2] = [
    "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL",
    "OTEL_EXPORTER_OTLP_PROTOCOL",
];
/// The time limit of a whole request. The exporter reads its own limit from the environment, which
/// can be shorter.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Creates the processor that exports spans. Returns None if the environment selects no collector
/// or disables spans.
///
/// # Errors
/// If an `OTEL_…` variable is invalid or selects an unsupported protocol.
pub fn processor(
    service: &'static str,
    env: impl Fn(&str) -> Option<String>,
) -> Result<Option<BatchSpanProcessor>, FieldError> {
    let variable = |name: &str| non_blank(&env(name)?);

    let is_disabled = variable("OTEL_SDK_DISABLED")
        .is_some_and(|value| value.eq_ignore_ascii_case("true"))
        || variable("OTEL_TRACES_EXPORTER").is_some_and(|value| value == "none");
    if is_disabled {
        return Ok(None);
    }
    // The variable for traces overrides the general one.
    let first_set = |names: [&'static str; 2]| {
        names
            .into_iter()
            .find_map(|name| Some((name, variable(name)?)))
    };
    let Some((name, endpoint)) = first_set(ENDPOINT_VARIABLES) else {
        return Ok(None);
    };

    if let Some((name, protocol)) = first_set(PROTOCOL_VARIABLES)
        && !protocol.eq_ignore_ascii_case("http/protobuf")
    {
        return Err(format!(
            "{name}: {protocol:?} is not supported; set OTEL_EXPORTER_OTLP_TRACES_PROTOCOL to \
             http/protobuf (port 4318)"
        )
        .into());
    }
    check_endpoint(&endpoint).map_err(|why| {
        format!(
            "{name} {why}; use one such as http://collector:4318, and \
                 OTEL_EXPORTER_OTLP_HEADERS for credentials"
        )
    })?;

    let explain = |error: &dyn std::error::Error| format!("{name}: cannot export spans: {error}");
    let client = RuntimeClient::new().map_err(|error| explain(&error))?;
    let exporter = SpanExporter::builder()
        .with_http()
        .with_http_client(client)
        .build();
    let exporter = exporter.map_err(|error| explain(&error))?;

    let mut processor = BatchSpanProcessor::builder(exporter).build();
    let mut resource = Resource::builder();
    if variable("OTEL_SERVICE_NAME").is_none() {
        resource = resource.with_service_name(service);
    }
    processor.set_resource(&resource.build());
    Ok(Some(processor))
}

fn non_blank(value: &str) -> Option<String> {
    match value.trim() {
        "" => None,
        text => Some(text.to_owned()),
    }
}

/// Checks the collector's address. The exporter's own check misses some errors, and its messages
/// quote the whole address, which can contain a credential.
fn check_endpoint(endpoint: &str) -> Result<(), &'static str> {
    let url = Url::parse(endpoint).map_err(|_| "is not a URL")?;

    if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
        return Err("is not an http or https URL");
    }
    if !url.username().is_empty() || url.password().is_some() {
        return Err("contains a user or password");
    }
    if url.query().is_some() || url.fragment().is_some() {
        return Err("contains a query or fragment");
    }
    Ok(())
}

/// Sends requests on the runtime of the service, because the thread of the exporter has none. Logs
/// when the collector fails and when it works again.
#[derive(Debug)]
struct RuntimeClient {
    client: reqwest::Client,
    /// The client for a collector on this machine. It uses no proxy.
    local_client: reqwest::Client,
    runtime: Handle,
    failing: AtomicBool,
}

impl RuntimeClient {
    fn new() -> reqwest::Result<Self> {
        Ok(Self {
            client: client_builder().build()?,
            local_client: client_builder().no_proxy().build()?,
            runtime: Handle::current(),
            failing: AtomicBool::new(false),
        })
    }

    /// Logs when the collector starts or stops failing. The URL is not logged, because it can
    /// contain a credential.
    fn log_change(&self, failure: Option<&str>) {
        let was_failing = self.failing.swap(failure.is_some(), Ordering::Relaxed);
        match failure {
            Some(failure) if !was_failing => {
                log::warn!("the collector does not accept spans, dropping them: {failure}")
            }
            None if was_failing => log::info!("the collector accepts spans again"),
            _ => {}
        }
    }
}

fn client_builder() -> reqwest::ClientBuilder {
    https::client_builder()
        .redirect(reqwest::redirect::Policy::none())
        .timeout(TIMEOUT)
}

#[async_trait]
impl HttpClient for RuntimeClient {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let is_local = reqwest::Url::parse(&request.uri().to_string())
            .is_ok_and(|url| hooks_net::remote::is_loopback(&url));
        let client = if is_local {
            self.local_client.clone()
        } else {
            self.client.clone()
        };

        let result = self
            .runtime
            .spawn(async move { client.send_bytes(request).await })
            .await?;

        match &result {
            Ok(response) if response.status().is_success() => self.log_change(None),
            Ok(response) => {
                let status = response.status();
                let location = response.headers().get("location");
                let note = hooks_net::redirect::note(status.as_u16(), location);
                self.log_change(Some(&format!("it responded with {status}{note}")));
            }
            Err(error) => self.log_change(Some(&without_url(error))),
        }
        result
    }
}

/// Names the host and the cause, but not the rest of the URL.
fn without_url(error: &HttpError) -> String {
    let request = error.downcast_ref::<reqwest::Error>();
    match request.and_then(reqwest::Error::status) {
        Some(status) => format!("it responded with {status}"),
        None => {
            hooks_net::tls_error::failed_request(&**error, request.and_then(reqwest::Error::url))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLLECTOR: (&str, &str) = ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://127.0.0.1:9");

    fn is_exported_with(pairs: &[(&str, &str)]) -> Result<bool, FieldError> {
        let variables: std::collections::HashMap<_, _> = pairs.iter().copied().collect();
        let env = |name: &str| variables.get(name).map(ToString::to_string);
        Ok(processor("hooks-test", env)?.is_some())
    }

    #[tokio::test]
    async fn spans_are_exported_only_with_a_collector() {
        assert_eq!(is_exported_with(&[]), Ok(false));
        assert_eq!(is_exported_with(&[(COLLECTOR.0, " ")]), Ok(false));
        assert_eq!(
            is_exported_with(&[COLLECTOR, ("OTEL_SDK_DISABLED", "TRUE")]),
            Ok(false)
        );
        assert_eq!(
            is_exported_with(&[COLLECTOR, ("OTEL_TRACES_EXPORTER", "none")]),
            Ok(false)
        );
        assert_eq!(is_exported_with(&[COLLECTOR]), Ok(true));
        assert_eq!(
            is_exported_with(&[COLLECTOR, ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf")]),
            Ok(true)
        );
    }

    #[tokio::test]
    async fn unsupported_protocol_is_rejected() {
        let error = is_exported_with(&[COLLECTOR, ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")])
            .expect_err("grpc");
        assert!(
            error.message.contains("OTEL_EXPORTER_OTLP_PROTOCOL")
                && error.message.contains("http/protobuf"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn invalid_address_is_rejected_without_being_shown() {
        for bad in [
            "127.0.0.1:4318",
            "http://u:hunter2@[bad/",
            "http://u:hunter2@collector:4318",
            "http://c/p?k=hunter2",
            "grpc://c",
        ] {
            let error = is_exported_with(&[(COLLECTOR.0, bad)]).expect_err(bad);
            assert!(
                error.message.contains(COLLECTOR.0)
                    && error.message.contains("http://collector:4318"),
                "{error}"
            );
            assert!(!error.message.contains("hunter2"), "{error}");
        }
    }
}
