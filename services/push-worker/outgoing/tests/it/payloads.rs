use crate::fixture::{Event, headers};
use hooks_outgoing::script::{ChangedParts, ErrorKind, MAX_BODY_BYTES};
use std::io::Write;

fn gzip(text: &[u8]) -> Event {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(text).unwrap();
    Event::new(
        &[("Content-Encoding", "gzip"), ("Content-MD5", "x")],
        encoder.finish().unwrap(),
    )
}

#[tokio::test]
async fn unchanged_payload_keeps_its_bytes() {
    let events = [
        Event::json("{ \"b\": 1.50, \"2\": \"\\u00e9\",\n \"id\": 820982911946154508 }"),
        Event::json("{broken"),
        Event::json(""),
        Event::new(
            &[("Content-Type", "application/x-www-form-urlencoded")],
            "b=1&a=%20",
        ),
        Event::new(
            &[("Content-Type", "text/xml; charset=latin1")],
            &b"<a>\xe9\0</a>"[..],
        ),
        gzip(b"{\"a\": 1}"),
    ];

    for event in events {
        for statements in ["", "return {}", "w = {...w, headers: {...w.headers}}"] {
            let sent = event.sent(statements).await;

            assert_eq!(sent.request.body, event.request.body);
            assert_eq!(sent.request.headers, event.request.headers);
            assert_eq!(sent.url.as_str(), event.url);
            assert_eq!(sent.changed, ChangedParts::default());
        }
    }
}

#[tokio::test]
async fn large_integers_stay_exact() {
    let event = Event::json(
        r#"{"s":"\"","id":820982911946154508,"n":[-9007199254740993,9007199254740991,1e21]}"#,
    );

    let sent = event
        .sent("w.payload.s = [w.payload.id, ...w.payload.n].map(n => typeof n).join()")
        .await;
    assert_eq!(
        sent.request.body,
        concat!(
            r#"{"s":"bigint,bigint,number,number","id":820982911946154508,"#,
            r#""n":[-9007199254740993,9007199254740991,1e21]}"#
        )
    );

    let sent = event
        .sent("w.payload = JSON.stringify([w.payload.id])")
        .await;
    assert_eq!(sent.request.body, "[820982911946154508]");
}

#[tokio::test]
async fn untouched_numbers_keep_their_text() {
    fn body(number: &str, set: u8) -> String {
        format!(r#"{{"é\"1.0":{number},"__proto__":[{number},1,0,true],"set":{set}}}"#)
    }

    for number in [
        "0.1234567890123456789",
        "1.0",
        "10.50",
        "-0",
        "1E+3",
        "1e999",
        "1e-999",
        "-0.0000001",
    ] {
        let sent = Event::json(body(number, 0)).sent("w.payload.set = 1").await;
        assert_eq!(sent.request.body, body(number, 1));
    }
}

#[tokio::test]
async fn copied_numbers_keep_their_text_and_new_ones_do_not_take_it() {
    let event =
        Event::json(r#"{"a":1.0,"b":{"a":1,"c":2.0},"l":[3.0,0.1234567890123456789],"s":"4.0"}"#);

    for (payload, expected) in [
        (
            "{...p, l: [...p.l], s: 4}",
            r#"{"a":1.0,"b":{"a":1,"c":2.0},"l":[3.0,0.1234567890123456789],"s":4}"#,
        ),
        (
            "{moved: p.l[1], copy: {...p.b}}",
            r#"{"moved":0.1234567890123456789,"copy":{"a":1,"c":2.0}}"#,
        ),
        (
            "{a: p.a + 1, version: 2, own: [3]}",
            r#"{"a":2,"version":2,"own":[3]}"#,
        ),
        ("JSON.stringify(p.l)", "[3.0,0.1234567890123456789]"),
        ("[typeof p.a, p.a === 1]", r#"["number",true]"#),
    ] {
        let sent = event
            .sent(&format!("const p = w.payload; w.payload = {payload}"))
            .await;
        assert_eq!(sent.request.body, expected);
    }
}

#[tokio::test]
async fn form_becomes_json_unless_the_script_sets_a_type() {
    let form = Event::new(
        &[("content-type", "application/x-www-form-urlencoded")],
        "a=1&a=2&b=x+y",
    );

    let sent = form.sent("w.payload.c = true").await;
    assert_eq!(sent.request.body, r#"{"a":["1","2"],"b":"x y","c":true}"#);
    assert_eq!(headers(&sent.request), ["Content-Type: application/json"]);
    assert!(sent.changed.body);
    assert_eq!(sent.changed.headers, ["content-type"]);

    let sent = form
        .sent("w.payload = []; w.headers['Content-Type'] = 'application/x+json'")
        .await;
    assert_eq!(headers(&sent.request), ["Content-Type: application/x+json"]);
}

#[tokio::test]
async fn string_is_sent_as_utf8() {
    let event = Event::new(
        &[("Content-Type", "text/xml; charset=latin1")],
        &b"<a>\xe9</a>"[..],
    );

    let sent = event.sent("w.payload += '😀'.slice(0, 1)").await;

    assert_eq!(sent.request.body, "<a>é</a>\u{fffd}");
    assert_eq!(
        headers(&sent.request),
        ["Content-Type: text/xml; charset=utf-8"]
    );
}

#[tokio::test]
async fn new_body_loses_the_encoding_and_digest() {
    let sent = gzip(b"{\"a\": 1}").sent("w.payload.a++").await;

    assert_eq!(sent.request.body, r#"{"a":2}"#);
    assert_eq!(headers(&sent.request), ["Content-Type: application/json"]);
}

#[tokio::test]
async fn binary_and_oversized_bodies_fail() {
    let oversized = vec![b'a'; MAX_BODY_BYTES + 1];
    for event in [
        Event::new(&[], &b"\x89PNG\xff"[..]),
        gzip(&oversized),
        Event::new(&[], oversized),
    ] {
        assert_eq!(event.failure("").await.kind, ErrorKind::Body);
    }

    let largest = Event::new(&[], vec![b'a'; MAX_BODY_BYTES]);
    let sent = largest.sent("w.payload = w.payload.slice(1) + 'b'").await;
    assert_eq!(sent.request.body.len(), MAX_BODY_BYTES);
    assert_eq!(
        largest.failure("w.payload += 'b'").await.kind,
        ErrorKind::InvalidResult
    );
}
