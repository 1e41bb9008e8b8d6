//! `forward` and `replay` send unusual requests exactly as ingest received them.

use crate::support::relay::{SECRET, as_listener, stream_relay};
use hooks_testkit::edge_cases::EdgeCase;
use hooks_testkit::http::RawConnection;
use hooks_testkit::receiver::{Receiver, Request};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, sign};

#[tokio::test]
async fn forward_and_replay_change_no_byte() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    relay
        .db
        .execute("update tokens set scopes = scopes || '{credentials}'", &[])
        .await;

    let requests = EdgeCase::all("/ingest/demo", |id, body| {
        sign::standard_webhooks(SECRET, id, sign::now(), body)
    });
    assert!(requests.len() >= 40, "{}", requests.len());

    for case in &requests {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        let mut response = case
            .send(&mut connection)
            .await
            .unwrap_or_else(|e| panic!("{}: {e}", case.name));
        while response.status == 100 {
            response = connection
                .recv()
                .await
                .expect("the response behind an interim one");
        }
        assert_eq!(response.status, 202, "{}: {}", case.name, response.text());
    }

    let _forward = as_listener(&relay)
        .launch(&[
            "forward",
            "demo",
            "--to",
            &receiver.url("/forward"),
            "--after",
            "0",
        ])
        .start();
    let forwarded = receiver.wait_for(requests.len(), TIMEOUT).await;
    assert_unchanged(&requests, &forwarded);

    let range = format!("demo/1..{}", requests.len());
    as_listener(&relay)
        .run(&["replay", "-y", &range, "--to", &receiver.url("/replay")])
        .await
        .expect_success();
    let replayed = receiver.requests_to("/replay");
    assert_unchanged(&requests, &replayed);
    for request in &replayed {
        assert_eq!(request.header("x-hooks-replay"), Some("1"));
    }
}

fn assert_unchanged(sent: &[EdgeCase], received: &[Request]) {
    assert_eq!(sent.len(), received.len());

    for (case, request) in sent.iter().zip(received) {
        case.assert_arrived(request);
    }
}
