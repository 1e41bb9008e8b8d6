//! Rights are checked when they are used, by the same rules in every service.

use crate::support::token_rights::{SOURCES, create, invite_admin, plaintext, read_status};
use crate::support::{push_relay, store_event, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::ADMIN;
use hooks_testkit::tokens::NewToken;
use serde_json::{Value, json};

#[tokio::test]
async fn subscribe_and_the_inspector_show_a_token_the_same_sources() {
    let relay = whole_relay(SOURCES).await;
    let (ada, member) = relay.user("ada", "member", &["one", "two"]).await;
    let narrow = create(&relay, ADMIN, "/api/tokens", "pat", "two").await;
    let mut forbidden_stream = relay.listen(&member, "two").await;
    let mut allowed_stream = relay.listen(&member, "one").await;

    relay
        .call(
            ADMIN,
            "PATCH",
            &format!("/api/users/{ada}"),
            json!({"sources": ["one"]}),
        )
        .await;

    forbidden_stream.to_end(TIMEOUT).await;
    let sequence = store_event(&relay, "one", &[], b"{}").await;
    assert_eq!(
        allowed_stream.next_message(TIMEOUT).await.sequence(),
        sequence
    );

    for (token, visible) in [
        (ADMIN, [true, true]),
        (&member, [true, false]),
        (plaintext(&narrow), [false, true]),
    ] {
        for (source, is_visible) in ["one", "two"].into_iter().zip(visible) {
            assert_eq!(
                read_status(&relay, token, source).await == 200,
                is_visible,
                "{token} {source}"
            );
            let response = relay.get(token, &format!("/api/sources/{source}")).await;
            assert_eq!(response.status == 200, is_visible);
        }
    }

    assert_eq!(
        relay.get(&member, "/api/users").await.status,
        403,
        "the scope `admin` needs an administrator"
    );

    let publisher = create(&relay, ADMIN, "/api/tokens", "publish", "shop").await;
    assert_eq!(
        read_status(&relay, plaintext(&publisher), "shop").await,
        403
    );
}

#[tokio::test]
async fn nothing_outlives_the_token_that_created_it() {
    let relay = push_relay(SOURCES).await;
    let (_, login) = relay.user("ada", "admin", &[]).await;
    let short =
        json!({"name": "short", "kind": "pat", "scopes": ["admin"], "expires_in_seconds": 600});
    let short = relay
        .call(&login, "POST", "/api/me/tokens", short)
        .await
        .json();

    for path in ["/api/tokens", "/api/me/tokens"] {
        assert_eq!(
            create(&relay, plaintext(&short), path, "listener", "one").await["expires_at"],
            short["expires_at"]
        );
    }

    let invite = invite_admin(&relay, plaintext(&short)).await;
    assert_eq!(invite["expires_at"], short["expires_at"]);
}

#[tokio::test]
async fn tokens_in_the_database_are_audited_and_all_are_listed() {
    let relay = push_relay(SOURCES).await;

    let new_token = relay
        .try_ctl_on_database(&["tokens", "add", "--scope", "one", "--json"])
        .await
        .expect_success();
    let new_token: Value = serde_json::from_str(&new_token.stdout).expect("JSON");
    let id = new_token["id"].as_str().expect("an id");
    relay
        .try_ctl_on_database(&["tokens", "revoke", id])
        .await
        .expect_success();

    let actions = format!(
        "select string_agg(action, ' ' order by id) from audit where subject = 'token:{id}'"
    );
    relay
        .db
        .wait_for(&actions, "token.create token.revoke")
        .await;

    for n in 0..250 {
        let token = NewToken {
            text: &n.to_string(),
            name: "many",
            kind: "listener",
            scopes: &["one"],
            owner: None,
        };
        relay.db.insert_token(&token).await;
    }
    let list = relay.ctl(&["tokens", "list"]).await;
    assert_eq!(list.stdout.matches("many").count(), 250);
}
