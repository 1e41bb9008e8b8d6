//! Checks that Prometheus can read `/metrics`.

use hooks_testkit::TIMEOUT;
use hooks_testkit::http::get;
use hooks_testkit::process::run;
use hooks_testkit::relay::Program;

use crate::support::{TOKEN, github_relay, make_token, signed};

/// The `Accept` header that Prometheus sends.
const OPEN_METRICS_FIRST: &str =
    "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1";

#[tokio::test]
async fn promtool_accepts_the_metrics_of_every_service() {
    let relay = github_relay("").start(&Program::ALL).await;
    relay.add_subscription("one", "hook", &[]).await;
    make_token(&relay.db).await;

    // Metrics with labels appear only after they have counted something, so send an event first.
    let mut stream = relay.listen(TOKEN, "one?since=0").await;
    let event = hooks_testkit::http::request(
        "POST",
        "/ingest/one",
        &hooks_testkit::sign::borrowed(&signed("d-1", b"{}")),
        b"{}",
    );
    let response = hooks_testkit::http::exchange(relay.address(Program::Ingest), &event).await;
    assert_eq!(response.status, 200);
    stream.next_message(TIMEOUT).await;
    relay.receiver.wait_for(1, TIMEOUT).await;

    for service in relay.services() {
        let admin = service.admin().await;
        for accept in [&[][..], &[("Accept", "text/plain")], &[("Accept", "*/*")]] {
            let classic = get(admin, "/metrics", accept).await;
            assert_eq!(
                classic.header("content-type"),
                Some("text/plain; version=0.0.4; charset=utf-8")
            );

            let checked = run(
                "/usr/bin/env",
                &["promtool", "check", "metrics"],
                &[],
                &classic.body,
            )
            .await;
            let missing = if checked.code() == 127 {
                "promtool is missing: install prometheus"
            } else {
                ""
            };
            assert!(
                checked.status.success() && checked.stderr.is_empty(),
                "{missing}\n{}{}\n{}",
                checked.stdout,
                checked.stderr,
                classic.text()
            );
        }

        let open_metrics = get(admin, "/metrics", &[("Accept", OPEN_METRICS_FIRST)]).await;
        assert_eq!(
            open_metrics.header("content-type"),
            Some("application/openmetrics-text; version=1.0.0; charset=utf-8")
        );
        assert!(
            open_metrics.text().ends_with("# EOF\n"),
            "{}",
            open_metrics.text()
        );
    }
}
