use crate::fixture::{Event, failure, handler, headers, runner};
use hooks_outgoing::script::{ChangedParts, ErrorKind, MAX_SCRIPT_BYTES, Outcome};
use serde_json::{Value, json};

#[tokio::test]
async fn script_sees_the_event_without_credentials() {
    let stored = [
        ("X-A", "1"),
        ("Authorization", "secret"),
        ("x-a", "2"),
        ("Cookie", "secret"),
        ("X-Token", "secret"),
    ];
    let event = Event {
        request: Event::new(&stored, "[1]").request,
        ..Event::preserved()
    };

    let sent = event
        .sent("w.payload = JSON.stringify(w); w.headers = {}; w.url += '&key=forged&y=1'")
        .await;

    assert_eq!(
        serde_json::from_slice::<Value>(&sent.request.body).unwrap(),
        json!({
            "method": "POST",
            "url": "https://example.com/in/eu?own=1&x=1&x=2",
            "headers": {"x-a": "1, 2"},
            "eventType": "order.paid",
            "eventId": "evt_1",
            "path": "/eu",
            "query": {"x": ["1", "2"]},
            "payload": [1],
            "cancel": false,
        })
    );
    assert_eq!(
        headers(&sent.request),
        ["Authorization: secret", "Cookie: secret", "X-Token: secret"]
    );
    assert_eq!(sent.request.target, "/in/eu?own=1&x=1&x=2&y=1&key=secret");

    let untouched = event.sent("").await;
    assert_eq!(untouched.url.as_str(), event.url);
    assert_eq!(untouched.changed, ChangedParts::default());
}

#[tokio::test]
async fn script_changes_method_url_and_headers() {
    let event = Event::new(
        &[
            ("X-Kept", "1"),
            ("X-Gone", "2"),
            ("X_Api_Key", "forged"),
            ("X-B", "old"),
        ],
        "",
    );
    let statements =
        "w.method = 'put'; w.url = 'https://EXAMPLE.com:443/a b#c'; delete w.headers['x-gone'];
        w.headers['X-Api-Key'] = 7; w.headers['X-B'] = 'new'";

    let sent = event.sent(statements).await;

    assert_eq!(sent.request.method, "PUT");
    assert_eq!(sent.request.target, "/a%20b");
    assert_eq!(
        headers(&sent.request),
        ["X-Kept: 1", "X-Api-Key: 7", "X-B: new"]
    );
    assert!(sent.changed.method);
    assert_ne!(sent.url.as_str(), event.url);
    assert!(!sent.changed.body);
    assert_eq!(
        sent.changed.headers,
        ["x-api-key", "x-b", "x-gone", "x_api_key"]
    );

    let sent = Event::json("{}").sent("w.headers = {'X-New': '1'}").await;
    assert_eq!(
        headers(&sent.request),
        ["Content-Type: application/json", "X-New: 1"]
    );
}

#[tokio::test]
async fn script_cancels() {
    let run = Event::json("{}").run(&handler("w.cancel = true")).await;

    assert!(matches!(run.result, Ok(Outcome::Cancel)));
}

#[tokio::test]
async fn invalid_results_are_explained() {
    let cases = [
        ("return", "not undefined"),
        ("return null", "not null"),
        ("return []", "not array"),
        ("return new Error('no customer')", "use throw"),
        ("return Promise.resolve(w)", "promise"),
        ("return {text: 'hello'}", "unknown member \"text\""),
        ("w.payload = w.payload.missing", "payload must be"),
        ("w.payload = Promise.resolve(1)", "not promise"),
        ("w.cancel = 'yes'", "cancel must"),
        ("w.method = 'GET'", "method must"),
        ("w.url = '/other'", "absolute URL"),
        ("w.url = 'https://example.com.evil.example/'", "must keep"),
        ("w.url = 'https://example.com:8443/'", "must keep"),
        ("w.url = 'http://example.com/'", "must keep"),
        ("w.url = 'blob:https://example.com/'", "must keep"),
        ("w.url = 'https://a:b@example.com/'", "basic_auth"),
        ("w.url += 'a'.repeat(9000)", "exceeds"),
        ("w.headers.Host = 'x'", "reserved"),
        ("w.headers['content-length'] = 1", "reserved"),
        ("w.headers['Content-Encoding'] = 'gzip'", "reserved"),
        ("w.headers.X_Hooks_Source = 'x'", "reserved"),
        ("w.headers.a = '1\\r\\nb: 2'", "does not allow"),
        ("w.headers['a b'] = '1'", "does not allow"),
        ("w.headers.a = {}", "must be a string"),
        ("w.headers.a = 'a'.repeat(40000)", "at most"),
        ("w.headers.a = 'a'.repeat(400000)", "too long"),
        (
            "Object.prototype.toJSON = () => ({url: 'https://evil.example/'})",
            "must keep",
        ),
    ];

    for (statements, expected) in cases {
        let error = Event::json("{}").failure(statements).await;
        assert!(
            error.kind == ErrorKind::InvalidResult && error.message.contains(expected),
            "{statements}: {error}"
        );
    }
}

#[tokio::test]
async fn exception_has_message_line_and_logs() {
    let run = Event::json("{}")
        .run(&handler(
            "console.log('a', {b: 1n}, null);\n\nw.payload.a.b",
        ))
        .await;
    assert_eq!(run.logs, [r#"a {"b":1} null"#]);
    assert_eq!(
        failure(run.result).to_string(),
        "line 3: TypeError: cannot read property 'b' of undefined"
    );

    let error = Event::json("{}").failure("throw 'a\\0\\nb'").await;
    assert_eq!(error.to_string(), "a  b");

    let error = Event::json("{}").failure("\nJSON.parse('{')").await;
    assert_eq!(error.kind, ErrorKind::Exception);
    assert_eq!(error.line, Some(2));
}

#[tokio::test]
async fn check_finds_size_syntax_and_missing_handler() {
    let runner = runner();
    for script in [
        "function handler() { throw 1 }",
        "const handler = w => w",
        "addHandler('transform', r => r)",
    ] {
        runner.check(script).await.unwrap();
    }

    let cases = [
        (
            " ".repeat(MAX_SCRIPT_BYTES + 1),
            ErrorKind::ScriptTooLarge,
            None,
        ),
        (
            "function handler(w) {\n  return w +;\n}".into(),
            ErrorKind::Syntax,
            Some(2),
        ),
        ("import fs from 'fs'".into(), ErrorKind::Syntax, Some(1)),
        ("f\0".into(), ErrorKind::Syntax, None),
        ("let handler = 1".into(), ErrorKind::NoHandler, None),
        (String::new(), ErrorKind::NoHandler, None),
        ("\nrequire('fs')".into(), ErrorKind::Exception, Some(2)),
    ];
    for (script, kind, line) in cases {
        let error = failure(runner.check(&script).await);
        assert_eq!(error.kind, kind, "{error}");
        assert_eq!(error.line, line, "{error}");
    }
}
