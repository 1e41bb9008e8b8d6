//! Tests the spans that services send to a collector (docs/operate/monitoring.md). One trace
//! connects the provider's span, ingest, and each push attempt, although ingest and the push worker
//! never talk to each other.

use crate::support::{PUSHING, SOURCES, github_relay, signed};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::run;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{KEYS, Program, Relay};
use hooks_testkit::{TIMEOUT, http, port, until};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use prost::Message;
use std::collections::BTreeMap;

const SAMPLED: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
const UNSAMPLED: &str = "00-1bf7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00";

/// Starts a relay that pushes the events of source `one` and sends spans to a collector.
async fn start_traced(receiver: &Receiver, collector: &str) -> Relay {
    let push = "retry: {schedule: [100ms, 100ms, 100ms, 100ms, 100ms, 100ms, 100ms, 100ms]}";
    let relay = github_relay(push)
        .env("OTEL_EXPORTER_OTLP_ENDPOINT", collector)
        // The variable for traces overrides the general one.
        .env("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")
        .env("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "http/protobuf")
        .env("OTEL_BSP_SCHEDULE_DELAY", "50")
        .start(&PUSHING)
        .await;
    relay
        .ctl(&["subscriptions", "add", "one", &receiver.url("/hook")])
        .await;
    relay
}

async fn send(relay: &Relay, id: &str, more: &[(&str, &str)]) -> u16 {
    let body = format!("{{\"id\":\"{id}\"}}");
    let signature = signed(id, body.as_bytes());
    let mut headers: Vec<(&str, &str)> = signature
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect();
    headers.extend(more);

    let request = http::request("POST", "/ingest/one", &headers, body.as_bytes());
    http::exchange(relay.address(Program::Ingest), &request)
        .await
        .status
}

#[derive(Debug, Clone, PartialEq)]
struct Span {
    service: String,
    name: String,
    trace: String,
    id: String,
    parent: String,
    failed: bool,
    attributes: BTreeMap<String, String>,
}

fn attribute_text(value: Option<Value>) -> String {
    match value {
        Some(Value::StringValue(text)) => text,
        Some(Value::IntValue(number)) => number.to_string(),
        other => panic!("{other:?}"),
    }
}

/// All spans that the collector has received, in order of their start times.
fn spans(collector: &Receiver) -> Vec<Span> {
    let mut received = Vec::new();
    for request in collector.requests_to("/v1/traces") {
        assert_eq!(
            request.header("content-type"),
            Some("application/x-protobuf")
        );

        let export = ExportTraceServiceRequest::decode(request.body.as_slice()).expect("OTLP");
        for group in export.resource_spans {
            let resource = group.resource.expect("a resource").attributes;
            let service = resource
                .into_iter()
                .find(|attribute| attribute.key == "service.name")
                .and_then(|attribute| attribute.value);
            let service = attribute_text(service.expect("service.name").value);

            for span in group.scope_spans.into_iter().flat_map(|scope| scope.spans) {
                assert!(
                    span.end_time_unix_nano >= span.start_time_unix_nano,
                    "{span:?}"
                );
                let pairs = span.attributes.into_iter();
                let exported = Span {
                    service: service.clone(),
                    name: span.name,
                    trace: hex::encode(span.trace_id),
                    id: hex::encode(span.span_id),
                    parent: hex::encode(span.parent_span_id),
                    failed: span.status.is_some_and(|status| status.code == 2),
                    attributes: pairs
                        .map(|pair| (pair.key, attribute_text(pair.value.expect("a value").value)))
                        .collect(),
                };
                received.push((span.start_time_unix_nano, exported));
            }
        }
    }

    received.sort_by_key(|(start, _)| *start);
    received.into_iter().map(|(_, span)| span).collect()
}

#[tokio::test]
async fn trace_connects_provider_ingest_and_every_push_attempt() {
    let receiver = Receiver::start().await;
    let collector = Receiver::start().await;
    receiver.respond_in_turn("/hook", [Script::status(503), Script::status(200)]);
    let relay = start_traced(&receiver, &collector.url("")).await;

    assert_eq!(
        send(&relay, "joined", &[("Traceparent", SAMPLED)]).await,
        200
    );
    receiver.wait_for(2, TIMEOUT).await;

    assert_eq!(send(&relay, "own", &[]).await, 200);
    receiver.wait_for(3, TIMEOUT).await;

    assert_eq!(
        send(&relay, "not-recorded", &[("traceparent", UNSAMPLED)]).await,
        200
    );
    receiver.wait_for(4, TIMEOUT).await;

    let forged = [
        ("X-Hub-Signature-256", "sha256=00"),
        ("traceparent", SAMPLED),
    ];
    let response = http::exchange(
        relay.address(Program::Ingest),
        &http::request("POST", "/ingest/one", &forged, b"{}"),
    )
    .await;
    assert_eq!(response.status, 401);

    until(TIMEOUT, "five spans", async || {
        let received = spans(&collector);
        if received.len() >= 5 {
            Ok(())
        } else {
            Err(format!("{received:#?}"))
        }
    })
    .await;
    relay.stop().await;

    let all = spans(&collector);
    assert_eq!(all.len(), 5, "{all:#?}");

    let (provider_trace, own_trace): (Vec<_>, Vec<_>) =
        all.iter().partition(|span| span.trace == SAMPLED[3..35]);
    let [ingest_span, first, second] = provider_trace[..] else {
        panic!("{all:#?}")
    };
    assert_eq!(ingest_span.service, "hooks-ingest");
    assert_eq!(ingest_span.name, "ingest one");
    assert_eq!(ingest_span.parent, SAMPLED[36..52]);
    assert_eq!(ingest_span.attributes["hooks.outcome"], "stored");

    for (attempt, number, outcome) in [(first, "1", "http_error"), (second, "2", "succeeded")] {
        assert_eq!(attempt.service, "hooks-push-worker");
        assert_eq!(attempt.name, "push one");
        assert_eq!(attempt.parent, ingest_span.id);
        assert_eq!(attempt.attributes["hooks.attempt"], number);
        assert_eq!(attempt.attributes["hooks.outcome"], outcome);
        assert_eq!(attempt.failed, outcome != "succeeded");
        assert_eq!(
            attempt.attributes["hooks.event_id"],
            ingest_span.attributes["hooks.event_id"]
        );
    }
    assert_eq!(first.attributes["http.response.status_code"], "503");
    assert_ne!(first.id, second.id);

    let [ingest_span, attempt] = own_trace[..] else {
        panic!("{all:#?}")
    };
    assert_eq!(ingest_span.parent, "");
    assert_eq!(attempt.parent, ingest_span.id);
    assert_eq!(ingest_span.trace, attempt.trace);

    // The receiver gets the provider's `traceparent` unchanged, with or without a collector.
    let parents: Vec<_> = receiver
        .requests()
        .iter()
        .map(|request| request.header("traceparent").map(str::to_owned))
        .collect();
    let sampled = Some(SAMPLED.to_owned());
    assert_eq!(
        parents,
        [sampled.clone(), sampled, None, Some(UNSAMPLED.to_owned())]
    );
}

#[tokio::test]
async fn unreachable_collector_delays_nothing_and_is_logged_once_without_its_url() {
    let receiver = Receiver::start().await;
    let collector_url = format!("http://127.0.0.1:{}", port::free());
    let relay = start_traced(&receiver, &collector_url).await;

    for number in 0..3 {
        assert_eq!(send(&relay, &format!("e{number}"), &[]).await, 200);
        receiver.wait_for(number + 1, TIMEOUT).await;
    }
    for service in [relay.ingest(), relay.worker()] {
        service
            .wait_log("the collector does not accept spans", TIMEOUT)
            .await;
    }
    relay.stop().await;

    for service in [relay.ingest(), relay.worker()] {
        let logs = service.logs();
        assert_eq!(logs.matches("does not accept spans").count(), 1, "{logs}");
        assert!(!logs.contains(&collector_url), "{logs}");
        assert!(
            logs.contains(&collector_url.replace("http://", "the request to ")),
            "{logs}"
        );
    }
}

#[tokio::test]
async fn unsupported_otlp_protocol_prevents_startup() {
    let db = TestDb::create().await;
    let config = ConfigFile::write(SOURCES);

    for (service, role) in [
        ("hooks-ingest", "ingest"),
        ("hooks-push-worker", "push_worker"),
    ] {
        let (name, value) = db.env_for(role);
        let path = config.path().display().to_string();
        let env = [
            (name.as_str(), value.as_str()),
            ("HOOKS_CONFIG", &path),
            ("HOOKS_SECRET_KEYS", KEYS),
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://127.0.0.1:4317"),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"),
        ];

        let output = run(service, &[], &env, b"").await;

        assert_eq!(output.code(), 1, "{output:?}");
        assert!(
            output.stderr.contains("OTEL_EXPORTER_OTLP_PROTOCOL"),
            "{output:?}"
        );
    }
}
