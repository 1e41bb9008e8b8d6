use crate::fixture::{Event, failure, headers, sent};
use hooks_outgoing::script::{ErrorKind, ScriptRun};

async fn run(event: &Event, statements: &str) -> ScriptRun {
    let script = format!("addHandler('transform', (r, context) => {{ {statements}; return r; }});");
    event.run(&script).await
}

#[tokio::test]
async fn adapter_changes_body_and_headers() {
    let statements = "r.body = [r.body.a, r.path, r.query, r.parsed_query]; r.headers['x-a'] = '1'";

    let sent = sent(run(&Event::json(r#"{"a": 1}"#), statements).await);

    assert_eq!(sent.request.body, r#"[1,"/eu","x=1&x=2",{"x":["1","2"]}]"#);
    assert_eq!(
        headers(&sent.request),
        ["Content-Type: application/json", "x-a: 1"]
    );
    assert_eq!(sent.url.as_str(), "https://example.com/in?own=1");
}

#[tokio::test]
async fn path_and_query_are_appended_to_the_subscriptions_url() {
    let cases = [
        (Event::json("{}"), "r.path = 'us'", "/in/us?own=1"),
        (Event::json("{}"), "r.query = 'own=2&a=b'", "/in?own=1&a=b"),
        (
            Event::json("{}"),
            "r.parsed_query.y = 'a&b'",
            "/in?own=1&x=1&x=2&y=a%26b",
        ),
        (
            Event::preserved(),
            "r.path = '/us'",
            "/in/us?own=1&x=1&x=2&key=secret",
        ),
        (
            Event::preserved(),
            "r.query = ''",
            "/in/eu?own=1&key=secret",
        ),
    ];

    for (event, statements, target) in cases {
        let request = sent(run(&event, statements).await).request;
        assert_eq!(request.target, target, "{statements}");
    }
}

#[tokio::test]
async fn path_cannot_leave_the_subscriptions_url() {
    for path in [
        "/../admin",
        "/%2e%2e/admin",
        "/..%2fadmin",
        "/\\\\admin",
        "/.\\t./admin",
    ] {
        let run = run(&Event::json("{}"), &format!("r.path = '{path}'")).await;

        let error = failure(run.result);
        assert_eq!(error.kind, ErrorKind::InvalidResult, "{path}");
    }
}
