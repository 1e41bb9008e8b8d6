//! CORS: which web pages may read the service from a browser.

use crate::support::{Setup, TestApp, listen_with};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::sse::SseItem;

const PAGE: &str = "https://app.example.com";
const SETTINGS: &str = "subscribe:
  keepalive: 300ms
  stall_timeout: 2s
  allow_origins: [\"https://app.example.com\", \"http://localhost:5173\"]
";
/// Origins that the settings do not allow.
const OTHER_PAGES: [&str; 6] = [
    "https://evil.example",
    "http://app.example.com",
    "https://app.example.com:8443",
    "https://app.example.com.evil.example",
    "https://x.app.example.com",
    "null",
];

async fn preflight(relay: &TestApp, origin: &str, headers: &str) -> RawResponse {
    let preflight_headers = [
        ("Origin", origin),
        ("Access-Control-Request-Method", "GET"),
        ("Access-Control-Request-Headers", headers),
    ];
    exchange(
        relay.running.runtime.address,
        &request("OPTIONS", "/subscribe/render", &preflight_headers, b""),
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn page_of_an_allowed_origin_can_read_streams_and_errors() {
    let relay = Setup {
        settings: SETTINGS,
        ..Setup::default()
    }
    .start()
    .await;

    for origin in [PAGE, "http://localhost:5173"] {
        let response = preflight(&relay, origin, "authorization,last-event-id,x-hooks-where").await;
        assert_eq!(response.status, 200, "{}", response.text());
        assert_eq!(response.header("access-control-allow-origin"), Some(origin));
        assert_eq!(response.header("access-control-allow-methods"), Some("GET"));
        assert!(
            response
                .header("vary")
                .is_some_and(|vary| vary.contains("Origin"))
        );
        assert_eq!(response.header("access-control-allow-credentials"), None);
    }

    let mut stream = listen_with(&relay, "/subscribe/render", &[("Origin", PAGE)])
        .await
        .expect("a stream");
    assert_eq!(
        stream.head().header("access-control-allow-origin"),
        Some(PAGE)
    );
    assert_eq!(
        stream.head().header("access-control-expose-headers"),
        Some("x-hooks-keepalive")
    );
    assert!(
        stream
            .head()
            .header("vary")
            .is_some_and(|vary| vary.contains("Origin"))
    );
    assert_eq!(
        stream.next(TIMEOUT).await,
        SseItem::Comment("keepalive".to_owned())
    );

    // Without these headers a page cannot distinguish an invalid token from a network failure.
    for (path, status) in [
        ("/subscribe/render", 401),
        ("/subscribe/nowhere", 404),
        ("/nowhere", 404),
        ("/subscribe/render/events", 401),
    ] {
        let get = request("GET", path, &[("Origin", PAGE)], b"");
        let response = exchange(relay.running.runtime.address, &get).await;
        assert_eq!(response.status, status, "{path}");
        assert_eq!(
            response.header("access-control-allow-origin"),
            Some(PAGE),
            "{path}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn page_of_another_origin_can_read_nothing() {
    let relay = Setup {
        settings: SETTINGS,
        ..Setup::default()
    }
    .start()
    .await;

    for origin in OTHER_PAGES {
        let response = preflight(&relay, origin, "authorization").await;
        assert_eq!(response.status, 400, "{origin}");
        assert_eq!(
            response.header("access-control-allow-origin"),
            None,
            "{origin}"
        );

        let stream = listen_with(&relay, "/subscribe/render", &[("Origin", origin)])
            .await
            .expect("a stream");
        assert_eq!(
            stream.head().header("access-control-allow-origin"),
            None,
            "{origin}"
        );
        // A cache must not return this response to a page of an allowed origin.
        assert!(
            stream
                .head()
                .header("vary")
                .is_some_and(|vary| vary.contains("Origin"))
        );
    }

    assert_eq!(preflight(&relay, PAGE, "x-other").await.status, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_have_no_cors_headers_without_allowed_origins() {
    let relay = TestApp::start().await;

    assert_eq!(preflight(&relay, PAGE, "authorization").await.status, 405);

    let stream = listen_with(&relay, "/subscribe/render", &[("Origin", PAGE)])
        .await
        .expect("a stream");
    assert_eq!(stream.head().header("access-control-allow-origin"), None);
    assert_eq!(stream.head().header("vary"), None);
}
