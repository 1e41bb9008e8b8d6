//! Opens and reads live streams of events.

use super::test_app::{Browser, TestApp};
use hooks_testkit::http::{RawConnection, request};
use std::time::Duration;

/// Opens a live stream, and reads the head of its response.
pub async fn listen(app: &TestApp, browser: &Browser, path: &str) -> RawConnection {
    listen_with_headers(app, browser, path, &[]).await
}

pub async fn listen_with_headers(
    app: &TestApp,
    browser: &Browser,
    path: &str,
    headers: &[(&str, &str)],
) -> RawConnection {
    let mut connection = RawConnection::connect(app.address()).await;
    let host = app.address().to_string();
    let mut all = vec![("Cookie", browser.cookie.as_str()), ("Host", &host)];
    all.extend(headers);
    connection
        .send(&request("GET", path, &all, b""))
        .await
        .expect("sent");

    let head = connection
        .recv_head(Duration::from_secs(10))
        .await
        .expect("a head");
    assert_eq!(head.header("content-type"), Some("text/event-stream"));
    connection
}

/// The part of a text from the first `start` to the next `end`.
pub fn between<'a>(text: &'a str, start: &str, end: char) -> Option<&'a str> {
    text.split(start).nth(1)?.split(end).next()
}

/// Reads messages up to the one with this sequence. Returns kind and event of each, and the last
/// id.
pub async fn read_until(connection: &mut RawConnection, last: i64) -> (Vec<String>, String) {
    let mut all = Vec::new();
    loop {
        let text = message(connection, Duration::from_secs(20)).await;
        let text = text.unwrap_or_else(|| panic!("nothing more after {all:?}"));

        let kind = between(&text, "event: ", '\n').expect("a kind");
        let path = between(&text, "/events/", '"')
            .unwrap_or_default()
            .trim_end_matches('\\');
        // The path keeps the filter of the list.
        let event = path.split('?').next().unwrap_or_default();
        all.push(format!("{kind} {event}").trim_end().to_owned());

        if event.ends_with(&format!("/{last}")) {
            let id = between(&text, "id: ", '\n').expect("an id");
            return (all, id.to_owned());
        }
    }
}

/// The next message that is not a comment, if one arrives in time.
pub async fn message(connection: &mut RawConnection, time_limit: Duration) -> Option<String> {
    let next = async {
        loop {
            let chunk = connection.recv_chunk().await.expect("a chunk");
            let text = String::from_utf8(chunk).expect("text");
            if !text.starts_with(':') {
                return text;
            }
        }
    };
    tokio::time::timeout(time_limit, next).await.ok()
}
