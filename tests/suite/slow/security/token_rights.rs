//! Rights are checked when they are used, by the same rules in every service.

use crate::support::token_rights::{
    SOURCES, create, invite_admin, plaintext, read_status, readable_sources,
};
use crate::support::{push_relay, store_event, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::relay::{ADMIN, Program, Relay};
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

async fn publish_status(relay: &Relay, token: &str) -> u16 {
    let bearer = format!("Bearer {token}");
    let body = br#"{"type": "a", "data": 1}"#;
    exchange(
        relay.address(Program::Ingest),
        &request("POST", "/publish/shop", &[("Authorization", &bearer)], body),
    )
    .await
    .status
}

#[tokio::test]
async fn tokens_streams_and_invites_end_with_the_rights_of_their_creator() {
    let relay = whole_relay(SOURCES).await;
    relay.user("grace", "admin", &[]).await;
    let (ada, login) = relay.user("ada", "admin", &[]).await;
    let listener = create(&relay, &login, "/api/me/tokens", "listener", "one").await;
    let publisher = create(&relay, &login, "/api/me/tokens", "publish", "shop").await;
    let unowned = create(&relay, &login, "/api/tokens", "pat", "admin").await;
    let grandchild = create(
        &relay,
        plaintext(&unowned),
        "/api/tokens",
        "listener",
        "two",
    )
    .await;
    let own_invite = invite_admin(&relay, &login).await;
    let token_invite = invite_admin(&relay, plaintext(&unowned)).await;
    let mut stream = relay.listen(plaintext(&listener), "one").await;
    assert_eq!(publish_status(&relay, plaintext(&publisher)).await, 200);

    let path = format!("/api/users/{ada}");
    let demoted = relay
        .call(ADMIN, "PATCH", &path, json!({"role": "member"}))
        .await
        .json();

    let remaining_ids: Vec<&Value> = demoted["unowned_tokens"]
        .as_array()
        .expect("tokens")
        .iter()
        .map(|token| &token["id"])
        .collect();
    assert_eq!(remaining_ids, [&unowned["id"], &grandchild["id"]]);
    stream.to_end(TIMEOUT).await;
    assert_eq!(read_status(&relay, plaintext(&listener), "one").await, 403);
    assert_eq!(publish_status(&relay, plaintext(&publisher)).await, 403);

    relay
        .call(ADMIN, "PATCH", &path, json!({"role": "admin"}))
        .await;
    assert_eq!(
        relay.sign_up(&own_invite["code"], "mallory").await,
        410,
        "an ended invite stays ended"
    );

    let deactivated = relay
        .ctl(&["users", "deactivate", "ada@example.com", "--yes"])
        .await;
    let id = unowned["id"].as_str().expect("an id");
    assert!(
        deactivated
            .stderr
            .contains(&format!("hooksctl tokens revoke {id}")),
        "{}",
        deactivated.stderr
    );

    relay.ctl(&["tokens", "revoke", id]).await;
    assert_eq!(relay.sign_up(&token_invite["code"], "mallory").await, 410);
    assert_eq!(
        read_status(&relay, plaintext(&grandchild), "two").await,
        200,
        "revoking one token does not revoke another"
    );
}

#[tokio::test]
async fn lists_show_what_a_token_may_really_do() {
    let relay = whole_relay(SOURCES).await;
    let (owner, _) = relay.user("mem", "member", &["one", "two"]).await;
    let cases = [
        // This is what the previous release stores when it is asked for `one`.
        ("hk_earlier", "one account", "account", "one two"),
        ("hk_demoted", "admin shop two", "two", "two"),
        ("hk_useless", "shop", "", ""),
    ];
    let words = |text: &'static str| text.split_whitespace().collect::<Vec<_>>();

    for (text, scopes, effective_scopes, readable) in cases {
        let token = hooks_testkit::tokens::NewToken {
            text,
            name: text,
            kind: "pat",
            scopes: &words(scopes),
            owner: Some(owner.parse().expect("an id")),
        };
        relay.db.insert_token(&token).await;

        assert_eq!(readable_sources(&relay, text).await, words(readable));
        let newest = &relay.get(ADMIN, "/api/tokens").await.json()["items"][0];
        assert_eq!(
            newest["effective_scopes"],
            json!(words(effective_scopes)),
            "{newest}"
        );
    }

    let list = ["tokens", "list"];
    for output in [
        relay.ctl(&list).await,
        relay.try_ctl_on_database(&list).await,
    ] {
        let mut lines = output.stdout.lines();
        let line = lines
            .find(|line| line.contains("hk_earlier"))
            .expect("listed");
        assert!(line.contains("all its sources"), "{line}");
    }
    let page = relay.get(ADMIN, "/tokens").await.text();
    assert!(page.contains("with all their sources") && !page.contains("one · "));
}

#[tokio::test]
async fn personal_token_has_only_its_scopes_and_creates_no_others() {
    let relay = whole_relay(SOURCES).await;

    for (role, scopes) in [("member", "one"), ("operator", "one,operator")] {
        let (_, login) = relay.user(role, role, &["one", "two"]).await;
        let add = ["tokens", "add", "--kind", "pat", "--scope", scopes];
        let output = relay.hooksctl(&login).run(&add).await.expect_success();
        let token = output.stdout.trim();
        let printed = format!("for {} (shown", scopes.replace(',', ", "));
        assert!(output.stderr.contains(&printed), "{output:?}");

        assert_eq!(readable_sources(&relay, token).await, ["one"]);
        for path in [
            "/api/me/tokens",
            "/api/tokens",
            "/me/tokens",
            "/api/invites",
        ] {
            let wider = json!({"name": "wider", "scopes": ["two"]});
            let response = relay.call(token, "POST", path, wider).await;
            assert_eq!(response.status, 403, "{path}");
        }
    }

    // An administrator's own token is limited in the same way.
    let (_, login) = relay.user("ada", "admin", &[]).await;
    let narrow = create(&relay, &login, "/api/me/tokens", "pat", "two").await;
    assert_eq!(readable_sources(&relay, plaintext(&narrow)).await, ["two"]);
}
