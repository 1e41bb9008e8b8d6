//! `sources explain SOURCE`: explains a rejected request to administrators.

use crate::support::relay::{SECRET, TOKEN, as_admin, assert_says, push_relay, whole_relay};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::Launch;
use hooks_testkit::relay::{ADMIN, Program};
use hooks_testkit::{TIMEOUT, sign, until};
use serde_json::Value;

#[tokio::test]
async fn rejected_request_is_explained() {
    let relay = whole_relay("").await;
    let none = as_admin(&relay).run(&["sources", "explain", "demo"]).await;
    assert_says(&none, 3, &["demo has rejected no request in the last day"]);

    let output = as_admin(&relay).run(&["sources", "explain", "dmeo"]).await;
    assert_says(&output, 3, &["no source `dmeo`", "demo"]);

    let headers = sign::standard_webhooks(SECRET, "msg_1", sign::now(), b"{ \"a\": 1 }");
    let post = request(
        "POST",
        "/ingest/demo",
        &sign::borrowed(&headers),
        b"{\"a\":1}",
    );
    let response = exchange(relay.address(Program::Ingest), &post).await;
    assert_eq!(response.status, 401, "{}", response.text());

    let query = "select id from rejected_requests where source = 'demo'";
    let id: i64 = until(TIMEOUT, "the refused request is kept", async || {
        let rows = relay.db.query(query, &[]).await;
        rows.first().map(|row| row.get(0)).ok_or("none")
    })
    .await;

    for which in [&[][..], &[id.to_string().as_str()]] {
        let output = as_admin(&relay)
            .run(&[&["sources", "explain", "demo"], which].concat())
            .await;
        assert_eq!(output.code(), 1, "{output:?}");
        assert_eq!(output.stderr.as_str(), "", "{output:?}");
        assert!(
            output.stdout.starts_with("bad_signature\n"),
            "{}",
            output.stdout
        );
        assert!(
            output.stdout.contains("webhook-id: msg_1"),
            "{}",
            output.stdout
        );
        assert!(!output.stdout.contains(SECRET), "a secret is shown");
    }

    // A file that happens to have the source's name is not read instead.
    relay.config.add_file("demo", "not a request");
    let here = Launch::binary("hooksctl")
        .args(["sources", "explain", "demo"])
        .dir(relay.config.dir());
    let here = here
        .env("HOOKS_INSPECTOR", relay.url(Program::Inspector))
        .env("HOOKS_TOKEN", ADMIN)
        .start();
    assert_eq!(
        here.wait_exit(TIMEOUT).await.code(),
        Some(1),
        "{}",
        here.logs()
    );
    assert!(
        here.stdout().starts_with("bad_signature\n"),
        "{}",
        here.logs()
    );
    assert!(
        here.stdout()
            .contains("hooks.yaml it still does not verify."),
        "{}",
        here.logs()
    );

    let output = as_admin(&relay)
        .run(&["sources", "explain", "demo", "--json"])
        .await;
    let explanation: Value = serde_json::from_str(&output.stdout).expect("JSON");
    assert_eq!(explanation["verdict"], Value::from("bad_signature"));
    assert_eq!(explanation["id"], Value::from(id));

    let other = as_admin(&relay)
        .run_with(&["sources", "explain", "demo"], &[("HOOKS_TOKEN", TOKEN)])
        .await;
    assert_says(&other, 4, &["admin", "rejects the request (403)"]);

    let output = as_admin(&relay)
        .run(&["sources", "explain", "demo", "0"])
        .await;
    assert_says(&output, 3, &["0"]);
}

#[tokio::test]
async fn rejected_request_is_verified_again_with_the_current_secret() {
    let relay = push_relay("").await;
    let new = "whsec_QUJDREVGR0hJSktMTU5PUFFSU1RVVldY";
    let headers = sign::standard_webhooks(new, "msg_1", sign::now(), b"{}");
    let post = request("POST", "/ingest/demo", &sign::borrowed(&headers), b"{}");
    assert_eq!(
        exchange(relay.address(Program::Ingest), &post).await.status,
        401
    );

    let changed = format!("sources:\n  demo: {{verifier: standard_webhooks, secret: {new}}}\n");
    let changed = relay.config.add_file("changed.yaml", changed);
    let args = [
        "sources",
        "explain",
        "demo",
        "--config",
        changed.to_str().expect("a path"),
    ];

    until(
        TIMEOUT,
        "the request verifies with the new secret",
        async || {
            let output = as_admin(&relay).run(&args).await;
            assert!(!output.stdout.contains(new), "a secret is shown");

            let advice = "changed.yaml it verifies. Ask the provider";
            if output.stdout.contains(advice) {
                Ok(())
            } else {
                Err(output)
            }
        },
    )
    .await;
}
