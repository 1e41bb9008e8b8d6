//! `events export`, and searches with a listener's token.

use crate::support::export::{parsed, sequences};
use crate::support::relay::{as_listener, stream_relay};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::relay::Program;
use serde_json::json;

#[tokio::test]
async fn credentials_are_masked_in_exports_and_match_no_search() {
    let relay = stream_relay(
        "  stripe:\n    verifier: {type: token, from: ['header:X-Pass', 'query:pass', \
         'json:/pin']}\n    \
         secret: the-sources-own-key\n",
    )
    .await;
    let own = "the-sources-own-key";
    let headers = [
        ("x-TWICE", "a"),
        ("X-Pass", own),
        ("Authorization", "in-header"),
        ("X-Twice", "b"),
    ];
    let body = json!({"pin": own, "password": "in-body", "to": ["ada@example.com"]}).to_string();
    let target = format!("/ingest/stripe?pass={own}&token=in-query&tenant=acme");
    let response = exchange(
        relay.address(Program::Ingest),
        &request("POST", &target, &headers, body.as_bytes()),
    )
    .await;
    assert_eq!(response.status, 202, "{}", response.text());

    // The body has the credential too. Even with the scope for that, the rest stays masked.
    let grant = "update tokens set scopes = scopes || '{credentials}'";
    relay.db.execute(grant, &[]).await;

    let export = as_listener(&relay)
        .run(&["events", "export", "stripe", "--search", "ada@example.com"])
        .await
        .expect_success();

    let [line] = &parsed(&export.stdout)[..] else {
        panic!("{export:?}")
    };
    assert_eq!(
        line["path"],
        "/ingest/stripe?pass=***&token=***&tenant=acme"
    );
    let masked = r#"["x-TWICE","a"],["X-Pass","***"],["Authorization","***"],["X-Twice","b"]"#;
    assert!(line["headers"].to_string().contains(masked), "{line}");
    assert_eq!(line["body"], body);

    let found = [
        "ada@example.com",
        "acme",
        "b",
        line["event_id"].as_str().expect("an id"),
    ];
    for search in found.into_iter().chain([
        own,
        "in-header",
        "in-query",
        "in-body",
        "headers.x-pass^=the",
    ]) {
        let list = as_listener(&relay)
            .run(&["events", "list", "stripe", search, "--json"])
            .await
            .expect_success();
        assert_eq!(
            sequences(&list.stdout).len(),
            usize::from(found.contains(&search)),
            "{search}"
        );
    }
}
