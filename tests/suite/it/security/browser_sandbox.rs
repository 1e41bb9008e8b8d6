//! Browsers may run nothing that ingest or subscribe returns, because both can share the origin of
//! the inspector's pages.

use crate::support::{post_with_key, whole_relay};
use hooks_testkit::http::{RawResponse, get};
use hooks_testkit::relay::{ADMIN, Program};

/// A source whose responses try to turn every protection off.
const CARELESS: &str = "
  door:
    secret: KEY
    ack: {content_type: text/javascript, body: 'alert(1)'}
    verifier:
      preset: generic_api_key
      challenge:
        - when: {method: GET}
          signed: false
          respond:
            body: '<r>{query:c}</r>'
            headers:
              Content-Type: '{query:type}'
              Content-Security-Policy: 'sandbox allow-scripts allow-same-origin'
              X-Content-Type-Options: sniff
              Set-Cookie: '{query:c}'";

#[track_caller]
fn assert_sandboxed(response: &RawResponse) {
    assert_eq!(
        response.header("content-security-policy"),
        Some("default-src 'none'; sandbox")
    );
    assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
    assert_eq!(response.header("set-cookie"), None);
}

#[tokio::test]
async fn every_response_of_ingest_and_subscribe_is_sandboxed() {
    let relay = whole_relay(CARELESS).await;

    for (requested, sent) in [
        ("text/xml", "text/xml"),
        ("text/html", "text/html"),
        ("application/subscription", "application/subscription"),
        ("Application/X-JavaScript", "text/plain"),
        ("text/plain,text/ecmascript", "text/plain"),
        ("text/css", "text/plain"),
        ("multipart/x-mixed-replace", "text/plain"),
    ] {
        let path = format!("/ingest/door?c=%3Cscript/%3E&type={requested}");
        let echo = get(relay.address(Program::Ingest), &path, &[]).await;

        assert_eq!(echo.text(), "<r><script/></r>");
        assert_eq!(echo.header("content-type"), Some(sent));
        assert_sandboxed(&echo);
    }

    let ack = post_with_key(&relay, "door", &[], b"<script/>").await;
    assert_eq!(ack.header("content-type"), Some("text/plain"));
    assert_sandboxed(&ack);

    let bearer = format!("Bearer {ADMIN}");
    for (program, path, status) in [
        (Program::Ingest, "/ingest/unknown", 404),
        (Program::Ingest, "/unknown", 404),
        (Program::Subscribe, "/subscribe/door/events/1", 200),
        (Program::Subscribe, "/subscribe/door/events/1/body", 200),
        (Program::Subscribe, "/subscribe/door/export", 200),
        (Program::Subscribe, "/unknown", 404),
    ] {
        let response = get(relay.address(program), path, &[("Authorization", &bearer)]).await;

        assert_eq!(response.status, status, "{path}");
        assert_sandboxed(&response);
    }
}
