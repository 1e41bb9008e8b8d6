//! What a receiver gets after an outage: renewed signatures, and the type and the path. The tests
//! move times in the database instead of waiting.

use crate::support::receiver_outage::{STRIPE, arrivals, is_fresh, pay};
use crate::support::{KEY, push_relay, store_event, whole_relay};

#[tokio::test]
async fn old_signature_is_renewed_with_its_own_secret_and_a_young_one_stays() {
    let relay = push_relay(STRIPE).await;
    relay.add_subscription("pay", "shop", &["--ordered"]).await;
    relay
        .add_subscription("pay", "off", &["--ordered", "--renew-signatures", "false"])
        .await;

    let old = pay(&relay, "test-secret", "old", 200).await;
    let renewed = &arrivals(&relay, "/shop", 1).await[0];
    assert!(
        is_fresh(renewed, "test-secret") && !is_fresh(renewed, "live-secret"),
        "{renewed:?}"
    );
    assert_eq!(renewed.body, br#"{"id":  "old"}"#[..]);

    let young = pay(&relay, "live-secret", "young", 3).await;
    assert_eq!(
        arrivals(&relay, "/shop", 2).await[1].header("stripe-signature"),
        Some(young.as_str())
    );
    assert_eq!(
        arrivals(&relay, "/off", 1).await[0].header("stripe-signature"),
        Some(old.as_str())
    );

    relay
        .db
        .wait_for("select string_agg(signature, ' ') from attempts", "renewed")
        .await;
    let stdout = relay
        .ctl(&["deliveries", "show", "pay/1", "--subscription", "shop"])
        .await
        .stdout;
    assert!(stdout.contains("signature renewed"), "{stdout}");

    relay.ctl(&["subscriptions", "rm", "shop", "--yes"]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "0")
        .await;
}

#[tokio::test]
async fn receiver_learns_the_type_and_the_path_without_credentials() {
    let door = "  door: {verifier: {type: token, from: 'query:auth', event_type: 'json:/kind'}, \
        secret: KEY}";
    let relay = whole_relay(door).await;
    relay.add_subscription("door", "shop", &["--ordered"]).await;
    let forged = [
        ("X-Hooks-Event-Type", "forged"),
        ("X-Hooks-Original-Path", "/forged"),
    ];

    store_event(
        &relay,
        &format!("door/eu?a=%2F&auth={KEY}&token=t"),
        &forged,
        br#"{"kind": "order.placed"}"#,
    )
    .await;
    store_event(&relay, &format!("door?auth={KEY}"), &forged, b"{}").await;
    for event in ["door/1", "door/2"] {
        relay
            .ctl(&["replay", event, "--to", &relay.receiver.url("/replayed")])
            .await;
    }

    for path in ["/shop", "/replayed"] {
        let requests = arrivals(&relay, path, 2).await;
        let seen = [0, 1].map(|n| forged.map(|(name, _)| requests[n].header(name)));
        assert_eq!(
            seen,
            [
                [Some("order.placed"), Some("/ingest/door/eu?a=%2F")],
                [None, None]
            ],
            "{path}"
        );
    }
}
