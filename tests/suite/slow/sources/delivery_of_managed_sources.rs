//! Sources that the API creates get the same delivery, alerts and retention as those in
//! `hooks.yaml`.

use crate::support::receiver_outage::{arrivals, is_fresh, system_events};
use crate::support::{KEY, post_with_key, push_relay, store_event};
use hooks_testkit::process::run;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::sign::{self, borrowed};
use serde_json::{Value, json};

const IN_FILE: &str = "  door: {verifier: generic_api_key, secret: KEY}";
const SECRET: &str = "whsec_of_the_managed_source";

async fn change(relay: &Relay, method: &str, path: &str, body: Value) {
    let response = relay
        .call(ADMIN, method, &format!("/api/sources{path}"), body)
        .await;
    assert_eq!(response.status / 100, 2, "{}", response.text());
    wait_until_applied(relay).await;
}

/// Waits until all services use the latest revision of the sources.
///
/// The API stops waiting after five seconds, which a busy machine may exceed.
async fn wait_until_applied(relay: &Relay) {
    let behind = "select count(*) from service_instances i, source_revision r
        where i.revision is distinct from r.revision";
    relay.db.wait_for(behind, "0").await;
}

/// Sends an event that Stripe has signed 200 seconds ago. Returns the status.
async fn pay(relay: &Relay, secret: &str, id: &str, event_type: &str) -> u16 {
    let body = json!({"id": id, "type": event_type}).to_string();
    let headers = sign::stripe(secret, sign::now() - 200, body.as_bytes());
    post_with_key(relay, "pay", &borrowed(&headers), body.as_bytes())
        .await
        .status
}

/// Runs `--maintain-once` and returns how many events the source has afterwards.
async fn maintain(relay: &Relay, source: &str) -> i64 {
    let args = [
        "--maintain-once",
        "--config",
        &relay.config.path().display().to_string(),
    ];
    let url = relay.db.url_for("maintenance");
    run(
        "hooks-push-worker",
        &args,
        &[("HOOKS_DATABASE_URL", &url)],
        b"",
    )
    .await
    .expect_success();

    relay
        .db
        .query_one("select count(*) from events where source = $1", &[&source])
        .await
        .get(0)
}

#[tokio::test]
async fn managed_source_has_renewed_signatures_filters_alerts_and_retention() {
    let relay = push_relay(IN_FILE).await;
    change(
        &relay,
        "POST",
        "",
        json!({"name": "pay", "verifier": "stripe", "secret": SECRET}),
    )
    .await;
    relay
        .add_subscription("pay", "shop", &["--where", "type=invoice.paid"])
        .await;

    assert_eq!(pay(&relay, SECRET, "skipped", "invoice.created").await, 200);
    assert_eq!(pay(&relay, SECRET, "late", "invoice.paid").await, 200);

    let late = &arrivals(&relay, "/shop", 1).await[0];
    assert!(
        late.json()["id"] == "late" && is_fresh(late, SECRET),
        "{late:?}"
    );
    relay
        .db
        .wait_for(
            "select string_agg(sequence || ' ' || state, ',') from deliveries",
            "2 delivered",
        )
        .await;
    relay
        .db
        .wait_for("select string_agg(signature, ' ') from attempts", "renewed")
        .await;

    relay
        .db
        .execute(
            "update source_heads set last_received_at = now() - interval '1 hour'
             where source = 'pay'",
            &[],
        )
        .await;
    for _ in 0..3 {
        assert_eq!(
            pay(&relay, "another secret", "forged", "invoice.paid").await / 100,
            4
        );
    }
    // Ingest writes this count last.
    relay
        .db
        .wait_for("select sum(provider_requests) from source_rejections", "3")
        .await;

    relay
        .db
        .execute(
            "update source_rejections set first_at = first_at - interval '6 minutes',
                 provider_first_at = provider_first_at - interval '6 minutes'",
            &[],
        )
        .await;
    let alert = &system_events(&relay, "rejecting.opened").await[0];
    assert!(
        alert["text"]
            .as_str()
            .is_some_and(|text| text.starts_with("Source pay has rejected")),
        "{alert}"
    );

    relay.db.age_events("pay", "2 hours").await;
    assert_eq!(maintain(&relay, "pay").await, 2);

    let shorter = json!({"retention": "1h"});
    let refused = relay
        .call(ADMIN, "PATCH", "/api/sources/pay", shorter)
        .await;
    assert_eq!(refused.json()["error"]["code"], "events_would_expire");
    let accepted = json!({"retention": "1h", "keep_stored_events": false});
    change(&relay, "PATCH", "/pay", accepted).await;
    assert_eq!(maintain(&relay, "pay").await, 0);
}

/// Adds the source `pay` with the paused subscription `shop`, and waits until the workers have its
/// secret.
async fn paused_shop() -> Relay {
    let relay = push_relay(IN_FILE).await;
    change(
        &relay,
        "POST",
        "",
        json!({"name": "pay", "verifier": "stripe", "secret": SECRET}),
    )
    .await;

    relay.add_subscription("pay", "shop", &["--ordered"]).await;
    relay.ctl(&["subscriptions", "pause", "shop"]).await;
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "1")
        .await;
    relay
}

/// Runs `sources set-secret --now`. Returns the new secret and the messages.
async fn revoke(relay: &Relay, options: &[&str]) -> (String, String) {
    let output = relay
        .ctl(
            &[
                &["sources", "set-secret", "pay", "--generate-secret", "--now"],
                options,
            ]
            .concat(),
        )
        .await;
    wait_until_applied(relay).await;
    (output.stdout.trim().to_owned(), output.stderr)
}

/// Rotates a generated secret to a shorter one, with an overlap. Waits until the workers have only
/// the new one.
async fn rotate(relay: &Relay, secret: &str) {
    relay
        .db
        .wait_for("select count(for_renewal) from source_secrets", "1")
        .await;
    let before: i32 = relay
        .db
        .query_one("select length(for_renewal) from source_secrets", &[])
        .await
        .get(0);

    change(
        relay,
        "POST",
        "/pay/secret",
        json!({"secret": secret, "overlap_seconds": 1}),
    )
    .await;

    relay
        .db
        .wait_for(
            &format!("select length(for_renewal) < {before} from source_secrets"),
            "true",
        )
        .await;
}

#[tokio::test]
async fn backlog_is_renewed_with_a_rolled_secret_at_once() {
    const ROLLED: &str = "whsec_rolled";
    let relay = paused_shop().await;
    for number in 0..10 {
        assert_eq!(
            pay(&relay, SECRET, &number.to_string(), "invoice.paid").await,
            200
        );
    }

    // This does not wait for ingest to hand the secret over.
    change(&relay, "POST", "/pay/secret", json!({"secret": ROLLED})).await;
    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    assert_eq!(pay(&relay, ROLLED, "new", "invoice.paid").await, 200);

    let sent = arrivals(&relay, "/shop", 11).await;
    for request in &sent {
        assert!(is_fresh(request, ROLLED), "{request:?}");
        assert_eq!(
            is_fresh(request, SECRET),
            request.json()["id"] != "new",
            "{request:?}"
        );
    }
}

#[tokio::test]
async fn event_forged_with_a_revoked_secret_is_never_renewed() {
    let relay = paused_shop().await;
    assert_eq!(pay(&relay, SECRET, "forged", "invoice.paid").await, 200);

    let (secret, messages) = revoke(&relay, &[]).await;
    assert!(messages.contains("1 undelivered event."), "{messages}");

    assert_eq!(pay(&relay, &secret, "genuine", "invoice.paid").await, 200);
    relay.ctl(&["subscriptions", "resume", "shop"]).await;

    let sent = arrivals(&relay, "/shop", 2).await;
    assert!(
        !is_fresh(&sent[0], &secret) && !is_fresh(&sent[0], SECRET),
        "{sent:?}"
    );
    assert!(is_fresh(&sent[1], &secret), "{sent:?}");
    let signatures = "select string_agg(signature, ' ' order by signature) from attempts";
    relay
        .db
        .wait_for(signatures, "renewed secret_revoked")
        .await;

    // A later rotation does not make it trustworthy.
    rotate(&relay, "whsec_third").await;
    relay
        .ctl(&["replay", "pay/1", "--subscription", "shop"])
        .await;
    relay
        .db
        .wait_for(signatures, "renewed secret_revoked secret_revoked")
        .await;
}

#[tokio::test]
async fn event_of_an_expired_secret_is_renewed_also_after_an_earlier_revocation() {
    let relay = paused_shop().await;
    let (secret, _) = revoke(&relay, &[]).await;
    relay
        .db
        .execute(
            "update sources set secrets_revoked_at = secrets_revoked_at - interval '1 hour'",
            &[],
        )
        .await;

    assert_eq!(pay(&relay, &secret, "genuine", "invoice.paid").await, 200);
    rotate(&relay, "whsec_third").await;
    relay.ctl(&["subscriptions", "resume", "shop"]).await;

    assert!(is_fresh(
        &arrivals(&relay, "/shop", 1).await[0],
        "whsec_third"
    ));
}

#[tokio::test]
async fn revoking_a_secret_can_cancel_the_undelivered_events() {
    let relay = paused_shop().await;
    assert_eq!(pay(&relay, SECRET, "forged", "invoice.paid").await, 200);

    let (secret, messages) = revoke(&relay, &["--cancel-undelivered"]).await;
    assert!(messages.contains("Cancelled 1 delivery"), "{messages}");

    assert_eq!(pay(&relay, &secret, "genuine", "invoice.paid").await, 200);
    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    assert_eq!(
        arrivals(&relay, "/shop", 1).await[0].json()["id"],
        "genuine"
    );
}

#[tokio::test]
async fn revoking_a_secret_also_cancels_failed_deliveries() {
    let relay = paused_shop().await;
    relay.receiver.respond("/shop", Script::status(500));
    relay
        .ctl(&["subscriptions", "update", "shop", "--retry", "none"])
        .await;

    assert_eq!(pay(&relay, SECRET, "forged", "invoice.paid").await, 200);
    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    relay
        .db
        .wait_for(
            "select state from deliveries where source <> 'hooks.system'",
            "failed",
        )
        .await;

    let (_, messages) = revoke(&relay, &["--cancel-undelivered"]).await;

    assert!(
        messages.contains("1 undelivered event") && messages.contains("Cancelled 1 delivery"),
        "{messages}"
    );
    relay
        .db
        .wait_for(
            "select state from deliveries where source <> 'hooks.system'",
            "cancelled",
        )
        .await;
}

#[tokio::test]
async fn managed_source_pauses_and_finishes_its_deliveries_after_it_is_deleted() {
    let relay = push_relay(IN_FILE).await;
    let verifier = json!({"type": "token", "from": "header:X-Gate"});
    change(
        &relay,
        "POST",
        "",
        json!({"name": "gate", "verifier": verifier, "secret": KEY}),
    )
    .await;

    relay
        .receiver
        .respond_in_turn("/shop", [Script::status(500), Script::status(200)]);
    relay
        .add_subscription("gate", "shop", &["--retry", "1h"])
        .await;
    relay.add_subscription("door", "other", &[]).await;

    relay.ctl(&["subscriptions", "pause", "shop"]).await;
    store_event(&relay, "gate", &[("X-Gate", KEY)], b"{}").await;
    change(&relay, "PATCH", "/gate", json!({"paused": true})).await;
    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    store_event(&relay, "door", &[], b"{}").await;
    arrivals(&relay, "/other", 1).await;
    relay
        .db
        .wait_for("select count(*) from deliveries where source = 'gate'", "0")
        .await;

    change(&relay, "PATCH", "/gate", json!({"paused": false})).await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'pending' and attempts = 1",
            "1",
        )
        .await;

    change(&relay, "DELETE", "/gate", Value::Null).await;
    relay
        .db
        .execute(
            "update deliveries set next_attempt_at = now() where state = 'pending'",
            &[],
        )
        .await;

    relay
        .db
        .wait_for(
            "select state from deliveries where source = 'gate'",
            "delivered",
        )
        .await;
    let requests = arrivals(&relay, "/shop", 2).await;
    assert!(
        requests
            .iter()
            .all(|request| request.header("X-Gate").is_none())
    );

    relay.db.age_events("gate", "2 hours").await;
    assert_eq!(maintain(&relay, "gate").await, 1);
    let accepted = json!({"retention": "1h", "keep_stored_events": false});
    change(&relay, "PATCH", "/gate", accepted).await;
    assert_eq!(maintain(&relay, "gate").await, 0);
}
