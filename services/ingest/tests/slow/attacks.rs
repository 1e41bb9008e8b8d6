//! Requests from senders without a secret must not block valid events.

use crate::support::{SECRET, hub, ingest_with, post, start_ingest};
use hooks_testkit::http::{Body, RawConnection, exchange, request};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::Headers;
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

/// The default budget and GitHub's largest body, both scaled down by 32. Ten large and 540 small
/// bodies exceed it.
const BUDGET: usize = 8 << 20;
const LARGE: usize = 25 << 15;
const SMALL: usize = 2000;
/// The number of valid events sent to each source during an attack.
const EVENTS: usize = 100;

/// How an attacker sends each body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Attack {
    /// Without the last byte.
    Stall,
    /// With the end sent byte by byte.
    Trickle,
    /// Complete, but without a signature.
    Finish,
}

/// Returns the sender's address that a proxy reports for the request with this number.
type SenderAddress = fn(usize) -> Option<String>;

fn forwarded_for(sender: Option<String>) -> Headers {
    sender
        .into_iter()
        .map(|sender| ("X-Forwarded-For".into(), sender))
        .collect()
}

async fn begin_upload(
    relay: &Relay,
    attack: Attack,
    sender_address: SenderAddress,
    number: usize,
    length: usize,
) -> RawConnection {
    let bytes = post(
        "a",
        &forwarded_for(sender_address(number)),
        &vec![b'x'; length],
    );
    let missing = match attack {
        Attack::Stall => 1,
        Attack::Trickle => 1000,
        Attack::Finish => 0,
    };

    let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
    // The service may reject the request before everything is sent.
    let _ = connection.send(&bytes[..bytes.len() - missing]).await;
    connection
}

/// Attacks source `a` and meanwhile sends valid events to `a` and `b`. At least 99 % of them must
/// be accepted.
async fn withstand(trusted_proxies: &str, attack: Attack, sender_address: SenderAddress) {
    let relay = ingest_with(&format!(
        "trusted_proxies: [{trusted_proxies}]
ingest: {{byte_budget: {BUDGET}}}
sources:
  a: {{verifier: github, secret: {SECRET}}}
  b: {{verifier: github, secret: {SECRET}}}"
    ))
    .await;

    let mut attackers = Vec::new();
    for number in 0..550 {
        let length = if number < 10 { LARGE } else { SMALL };
        attackers.push(begin_upload(&relay, attack, sender_address, number, length).await);
    }

    let admin = relay.ingest().admin().await;
    until(TIMEOUT, "the attack to have an effect", async || {
        let metrics = exchange(admin, &request("GET", "/metrics", &[], b""))
            .await
            .text();
        if metrics.contains("hooks_ingest_requests_total{source=\"a\"") {
            Ok(())
        } else {
            Err(metrics)
        }
    })
    .await;

    let mut accepted = [0; 2];
    for number in 0..EVENTS {
        for (source, accepted) in ["a", "b"].into_iter().zip(&mut accepted) {
            attackers.push(begin_upload(&relay, attack, sender_address, number, LARGE).await);
            if attack == Attack::Trickle {
                for attacker in attackers.iter_mut().rev().take(10) {
                    let _ = attacker.send(b"x").await;
                }
            }

            let id = format!("{source}-{number}");
            let body = vec![b'v'; 2000];
            let headers = [hub(&id, &body), forwarded_for(sender_address(1000))].concat();
            let response = relay.post_signed(source, &headers, &body).await;
            if response.status == 200 {
                *accepted += 1;
            }
        }
    }

    assert!(
        accepted
            .iter()
            .all(|accepted| accepted * 100 >= EVENTS * 99),
        "{accepted:?} of {EVENTS} each"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn events_are_accepted_during_unfinished_uploads() {
    withstand("", Attack::Stall, |_| None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_are_accepted_during_slow_uploads_through_a_proxy() {
    withstand("127.0.0.1", Attack::Trickle, |number| {
        Some(format!("198.51.{}.{}", number / 250, number % 250))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_are_accepted_during_unsigned_uploads_from_unnamed_senders() {
    withstand("127.0.0.1", Attack::Finish, |_| None).await;
}

#[tokio::test]
async fn slow_body_gets_408() {
    let relay = start_ingest().await;
    let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
    connection
        .send(b"POST /ingest/hub HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n")
        .await
        .expect("send");

    let trickle = async {
        loop {
            match connection
                .recv_within(Duration::from_millis(100), Body::Declared)
                .await
            {
                Ok(response) => return response,
                Err(_) => connection.send(b"x").await.expect("send"),
            }
        }
    };
    let response = tokio::time::timeout(TIMEOUT, trickle)
        .await
        .expect("a response");

    assert_eq!(
        (response.status, response.text()),
        (408, "the request body took too long\n".into())
    );
}
