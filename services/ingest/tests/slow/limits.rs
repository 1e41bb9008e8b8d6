//! Limits for one body, for all bodies together, and for the number of headers.

use crate::support::limits::SMALL;
use crate::support::{
    SECRET, bare, event_count, hub, ingest_with, plain, post, wait_for_body_bytes,
};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawConnection, exchange};
use hooks_testkit::relay::Program;
use hooks_testkit::sign::STANDARD_WEBHOOKS_SECRET;

#[tokio::test]
async fn bodies_of_25_mib_are_accepted_by_default() {
    let relay = ingest_with(&format!(
        "sources:
  lab: {{verifier: gitlab_signing_token, secret: {STANDARD_WEBHOOKS_SECRET}}}
  custom:
    verifier: {{type: hmac, signature: ['header:X-Signature'], signed: '{{body}}'}}
    secret: {SECRET}"
    ))
    .await;
    let body = vec![b'x'; 25 << 20];

    for (source, headers) in [("lab", plain("push", &body)), ("custom", bare(&body))] {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        connection
            .send(&post(source, &headers, &body))
            .await
            .expect("send");

        let stored =
            format!("select max(length(body))::text from events where source = '{source}'");
        relay.db.wait_for(&stored, &body.len().to_string()).await;
    }

    let longer = (body.len() + 1).to_string();
    let response = relay.post("lab", &[("Content-Length", &longer)], b"").await;
    assert_eq!(response.status, 413);
}

#[tokio::test]
async fn unfinished_body_is_cut_for_a_newer_one_and_can_be_resent() {
    let relay = ingest_with(SMALL).await;
    let body = vec![b'x'; 1_500_000];
    let whole = post("large", &hub("first", &body), &body);
    let mut first = RawConnection::connect(relay.address(Program::Ingest)).await;
    first.send(&whole[..whole.len() - 1]).await.expect("send");
    wait_for_body_bytes(&relay, body.len() - 1).await;

    let second = relay
        .post_signed("large", &hub("second", &body), &body)
        .await;
    assert_eq!(second.status, 200, "{}", second.text());

    let cut = first.recv().await.expect("a response");
    assert_eq!(
        (cut.status, cut.text()),
        (
            503,
            "not enough memory for this request, send it again\n".into()
        )
    );
    assert!(
        cut.header("retry-after")
            .is_some_and(|wait| wait.parse::<u32>().is_ok())
    );
    assert!(first.closed_within(TIMEOUT).await);

    let response = exchange(relay.address(Program::Ingest), &whole).await;
    assert_eq!(response.status, 200);
    assert_eq!(event_count(&relay, "large").await, 2);
    wait_for_body_bytes(&relay, 0).await;
}
