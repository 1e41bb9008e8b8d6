//! Access control: accepted tokens, and the status and text of each rejection.

use crate::support::{Setup, TestApp, fresh_event, listen_with, mint, sequences};
use hooks_testkit::events::NewEvent;

#[tokio::test(flavor = "multi_thread")]
async fn only_tokens_that_may_read_the_source_are_accepted() {
    let relay = Setup {
        sources: &["render", "github"],
        ..Setup::default()
    }
    .start()
    .await;

    let db = &relay.db;
    let both = mint(db, "listener", &["render", "github"]).await;
    let other = mint(db, "listener", &["github"]).await;
    let admin = mint(db, "listener", &["admin"]).await;
    let pat = mint(db, "pat", &["render"]).await;
    let publish = mint(db, "publish", &["render"]).await;
    let revoked = mint(db, "listener", &["render"]).await;
    let expired = mint(db, "listener", &["render"]).await;
    for (token, change) in [
        (&revoked, "revoked_at = now()"),
        (&expired, "expires_at = now()"),
    ] {
        let update = format!("update tokens set {change} where secret_hash = $1");
        db.execute(&update, &[&hooks_core::secrets::token::hash(token)])
            .await;
    }

    let cases = [
        (Some(both.as_str()), None),
        (None, Some((401, "unauthorized\n"))),
        (Some("hk_garbage"), Some((401, "unauthorized\n"))),
        (Some(""), Some((401, "unauthorized\n"))),
        (Some(&revoked), Some((401, "unauthorized\n"))),
        (Some(&expired), Some((401, "unauthorized\n"))),
        (Some(&other), Some((403, "forbidden\n"))),
        (Some(&admin), None),
        (Some(&pat), None),
        (Some(&publish), Some((403, "forbidden\n"))),
    ];
    relay.writer.append_quietly(&fresh_event()).await;

    for (token, rejected) in cases {
        for path in [
            "/subscribe/render/events",
            "/subscribe/render/events/1",
            "/subscribe/render/events/1/body",
        ] {
            let response = relay.get_as(path, token).await;
            match rejected {
                Some(rejected) => {
                    assert_eq!(
                        (response.status, response.text().as_str()),
                        rejected,
                        "{path} {token:?}"
                    )
                }
                None => assert_eq!(response.status, 200, "{path}: {}", response.text()),
            }
        }

        let bearer = format!("Bearer {}", token.unwrap_or_default());
        let headers: &[_] = if token.is_some() {
            &[("Authorization", &*bearer)]
        } else {
            &[]
        };
        let stream = hooks_testkit::sse::Stream::connect(
            relay.running.runtime.address,
            "/subscribe/render",
            headers,
        )
        .await;
        match (stream, rejected) {
            (Ok(_), None) => {}
            (Err(response), Some(rejected)) => {
                assert_eq!((response.status, response.text().as_str()), rejected);
                assert_eq!(
                    response.header("content-type"),
                    Some("text/plain; charset=utf-8")
                );
                assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
            }
            (stream, rejected) => panic!("{token:?}: {rejected:?}, got {stream:?}"),
        }
    }
}

/// An `EventSource` repeats its URL, `since=latest` included, at every reconnect.
#[tokio::test(flavor = "multi_thread")]
async fn a_reconnect_with_since_latest_misses_nothing() {
    let relay = TestApp::start().await;
    let path = "/subscribe/render?since=latest";
    relay.writer.append_quietly(&fresh_event()).await;

    let mut stream = relay.listen(path).await;
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [2]);

    drop(stream);
    for _ in 0..3 {
        relay.writer.append(&fresh_event()).await;
    }

    let mut stream = listen_with(&relay, path, &[("Last-Event-ID", "2")])
        .await
        .expect("a stream");
    assert_eq!(sequences(&mut stream, 3).await, [3, 4, 5]);
}

#[tokio::test(flavor = "multi_thread")]
async fn system_source_can_be_streamed() {
    let relay = Setup {
        sources: &["render"],
        ..Setup::default()
    }
    .start()
    .await;
    let token = mint(&relay.db, "listener", &["hooks.system"]).await;
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", &*bearer)];
    let stream = hooks_testkit::sse::Stream::connect(
        relay.running.runtime.address,
        "/subscribe/hooks.system",
        &headers,
    )
    .await;
    let mut stream = stream.expect("a stream");

    let event = NewEvent {
        source: "hooks.system",
        ..fresh_event()
    };
    relay.writer.append(&event).await;

    assert_eq!(sequences(&mut stream, 1).await, [1]);
}
