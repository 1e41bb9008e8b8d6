//! Secrets that providers send: shown once, replaced only if an operator allows it, and encrypted
//! with new keys.

use crate::support::captured_secrets::{
    FIRST_SECRET, NEW_KEY, OLD_KEY, count_audit_entries, ctl_with_keys, hand_over, start, start_on,
};
use crate::support::relay::assert_says;
use hooks_core::ExposeSecret as _;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::sources::{SecretBinding, SecretField};
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, sign, until};

const SECOND_SECRET: &str = "the-second-secret-handed-over";

async fn post_signed_with(relay: &Relay, secret: &str, body: &[u8]) -> u16 {
    let digest = hex::encode(sign::hmac_sha256(secret.as_bytes(), body));
    relay
        .post("task", &[("X-Hook-Signature", &digest)], body)
        .await
        .status
}

#[tokio::test]
async fn captured_secret_is_replaced_once_if_an_operator_allows_it() {
    let relay = start().await;
    let renew = &["sources", "set-secret", "--from-provider", "task"];

    let output = ctl_with_keys(
        &relay,
        OLD_KEY,
        &["sources", "set-secret", "--from-provider", "other"],
    )
    .await;
    assert_says(&output, 3, &["`other`"]);
    assert_eq!(hand_over(&relay, FIRST_SECRET).await, 204);
    assert_eq!(hand_over(&relay, SECOND_SECRET).await, 401);

    ctl_with_keys(&relay, OLD_KEY, renew).await.expect_success();
    let query = "select extract(epoch from renewable_until - clock_timestamp())::float8 / 60
        from captured_secrets";
    let minutes: f64 = relay.db.query_one(query, &[]).await.get(0);
    assert!((9.0..=10.0).contains(&minutes), "{minutes}");
    assert_eq!(
        post_signed_with(&relay, FIRST_SECRET, b"{\"n\":1}").await,
        200
    );

    until(
        TIMEOUT,
        "the second secret to be taken",
        async || match hand_over(&relay, SECOND_SECRET).await {
            204 => Ok(()),
            status => Err(status),
        },
    )
    .await;
    assert_eq!(
        post_signed_with(&relay, SECOND_SECRET, b"{\"n\":2}").await,
        200
    );
    assert_eq!(
        post_signed_with(&relay, FIRST_SECRET, b"{\"n\":3}").await,
        401
    );
    assert_eq!(hand_over(&relay, "of-an-attacker").await, 401);
    assert_eq!(
        post_signed_with(&relay, SECOND_SECRET, b"{\"n\":4}").await,
        200
    );
    assert_eq!(count_audit_entries(&relay, "source.accept_secret").await, 1);

    // The permission expires.
    ctl_with_keys(&relay, OLD_KEY, renew).await.expect_success();
    let past =
        "update captured_secrets set renewable_until = clock_timestamp() - interval '1 second'";
    relay.db.execute(past, &[]).await;
    assert_eq!(hand_over(&relay, "of-an-attacker").await, 401);
    assert_eq!(
        post_signed_with(&relay, SECOND_SECRET, b"{\"n\":5}").await,
        200
    );
}

#[tokio::test]
async fn late_first_handshake_is_rejected_until_an_operator_allows_it() {
    let relay = start().await;
    relay
        .db
        .execute(
            "update sources set handshake_opened_at = now() - interval '11 minutes'",
            &[],
        )
        .await;

    // Starting another process does not reopen the period for handshakes.
    let relay = start_on(relay.db).await;
    assert_eq!(hand_over(&relay, "of-an-attacker").await, 403);

    let explained = "select count(*) from rejected_requests
        where reasons[1] like '%set-secret --from-provider task%'";
    until(TIMEOUT, "the explanation", async || {
        relay.db.query_one(explained, &[]).await.get::<_, i64>(0) == 1
    })
    .await;

    ctl_with_keys(
        &relay,
        OLD_KEY,
        &["sources", "set-secret", "--from-provider", "task"],
    )
    .await
    .expect_success();
    until(TIMEOUT, "the secret to be taken", async || {
        hand_over(&relay, FIRST_SECRET).await == 204
    })
    .await;
    assert_eq!(hand_over(&relay, "of-an-attacker").await, 401);
    assert_eq!(post_signed_with(&relay, FIRST_SECRET, b"{}").await, 200);

    assert_eq!(
        relay
            .post("page", &[], br#"{"verification_token":"of-an-attacker"}"#)
            .await
            .status,
        403
    );
}

#[tokio::test]
async fn captured_secrets_are_encrypted_with_a_new_key() {
    let relay = start().await;
    assert_eq!(hand_over(&relay, FIRST_SECRET).await, 204);

    let reencrypt = async |keys: &str| ctl_with_keys(&relay, keys, &["admin", "reencrypt"]).await;

    let output = reencrypt(NEW_KEY).await;
    assert_says(&output, 1, &["cannot be read", "HOOKS_SECRET_KEYS"]);

    let output = reencrypt(&format!("{NEW_KEY},{OLD_KEY}")).await;
    assert_says(&output, 0, &["1 encrypted again"]);
    assert_says(&reencrypt(NEW_KEY).await, 0, &["0 encrypted again"]);

    let shown = ctl_with_keys(&relay, NEW_KEY, &["sources", "show-secret", "task"])
        .await
        .expect_success();
    assert_eq!(shown.stdout, format!("{FIRST_SECRET}\n"));
}

#[tokio::test]
async fn secrets_of_managed_sources_are_encrypted_with_a_new_key() {
    let relay = start().await;
    let keys = |text: &str| Keyring::parse(&text.into()).expect("a key");
    let settings = serde_json::json!({"recover": {"with": "stripe", "key": "sha256:0"}});
    let binding = SecretBinding::new("shop", r#""meta""#).with_recover(settings.get("recover"));
    let insert = r#"insert into sources (name, verifier, settings) values ('shop', '"meta"', $1)"#;
    relay.db.execute(insert, &[&settings]).await;

    let stored = [
        (
            SecretField::Secret,
            "select add_source_secret('shop', $1, 3600)",
            "signing[2]",
        ),
        (
            SecretField::Secret,
            "select add_source_secret('shop', $1, 3600)",
            "signing[1]",
        ),
        (
            SecretField::VerifyToken,
            "select set_verify_token('shop', $1)",
            "verify_token",
        ),
        (
            SecretField::RecoverKey,
            "select set_recover_key('shop', $1)",
            "recover_key",
        ),
    ];
    for (field, sql, column) in stored {
        relay
            .db
            .execute(sql, &[&binding.seal(&keys(OLD_KEY), field, &column.into())])
            .await;
    }

    let reencrypt = async |keys: &str| ctl_with_keys(&relay, keys, &["admin", "reencrypt"]).await;
    let output = reencrypt(NEW_KEY).await;
    assert_says(
        &output,
        1,
        &["source shop cannot be read", "HOOKS_SECRET_KEYS"],
    );

    let output = reencrypt(&format!("{NEW_KEY},{OLD_KEY}")).await;
    assert_says(&output, 0, &["1 encrypted again"]);

    for (field, _, column) in stored {
        let sql = format!("select {column} from source_secrets where source = 'shop'");
        let sealed: Vec<u8> = relay.db.query_one(&sql, &[]).await.get(0);
        assert_eq!(
            binding
                .open(&keys(NEW_KEY), field, &sealed)
                .expect("the new key")
                .expose_secret(),
            column
        );
    }
}
