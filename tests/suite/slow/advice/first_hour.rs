//! Answers of the first hour that looked complete, or led nowhere.

use crate::support::delivery_advice::expect_states;
use crate::support::receiver_outage::arrivals;
use crate::support::remedies::{code, follow, submit};
use crate::support::{KEY, push_relay, store_event, whole_relay, with_sources};
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sign;
use serde_json::json;

const SHOP: &str = "  shop: {verifier: generic_api_key, secret: KEY}";

async fn store(relay: &Relay, bodies: &[&str]) {
    let headers = [("Content-Type", "application/json")];
    for body in bodies {
        store_event(relay, "shop", &headers, body.as_bytes()).await;
    }
}

#[tokio::test]
async fn search_finds_a_surname_in_every_field() {
    let relay = whole_relay(SHOP).await;
    let bodies = [
        r#"{"customer_name": "Ada Lovelace"}"#,
        r#"{"billing": {"name": "A. LOVELACE"}}"#,
        r#"{"customer_name": "Bob Babbage"}"#,
    ];
    store(&relay, &bodies).await;

    let found = relay
        .ctl(&["events", "list", "shop", "lovelace"])
        .await
        .stdout;
    let is_listed = ["shop/1", "shop/2", "shop/3"].map(|event| found.contains(event));
    assert_eq!(is_listed, [true, true, false], "{found}");
}

#[tokio::test]
async fn only_administrators_are_told_of_the_scan() {
    let relay = whole_relay(SHOP).await;
    store(&relay, &[r#"{"name": "Ada Lovelace"}"#]).await;
    let (_, member) = relay.user("mem", "member", &["shop"]).await;

    for (token, is_told) in [(ADMIN, true), (&member, false)] {
        let page = relay.get(token, "/events?q=Love").await;
        assert_eq!(page.status, 200);
        assert_eq!(page.text().contains("--containing"), is_told);

        let list = ["events", "list", "shop", "Love"];
        let hint = relay.hooksctl(token).run(&list).await.stderr;
        assert_eq!(hint.contains("--containing"), is_told, "{hint}");
    }
}

#[tokio::test]
async fn negation_keeps_events_without_the_field_and_names_a_misspelt_one() {
    let relay = push_relay(SHOP).await;
    let bodies = [
        r#"{"meta": {"app": "ours"}}"#,
        r#"{"meta": {"app": "other"}}"#,
        r#"{"meta": {}}"#,
        "{}",
    ];
    store(&relay, &bodies).await;

    let misspelt = ["filters", "try", "shop", "--where", "meta.ap!=other"];
    let preview = relay.ctl(&misspelt).await;
    assert!(preview.stderr.contains("no field `meta.ap`"), "{preview:?}");

    let filter = ["--after", "0", "--where", "meta.app!=other"];
    relay.add_subscription("shop", "app", &filter).await;
    expect_states(&relay, "delivered delivered delivered").await;

    let show = relay
        .try_ctl_with(&["deliveries", "show", "shop/2"], &[])
        .await;
    assert!(
        show.stderr.contains("filter of app leaves it out"),
        "{show:?}"
    );
    follow(&relay, &show.stderr, "deliver it anyway").await;
    arrivals(&relay, "/app", 4).await;
}

#[tokio::test]
async fn replay_to_a_subscription_of_another_source_warns() {
    let sources = format!("{SHOP}\n  hub: {{verifier: github, secret: KEY}}");
    let relay = push_relay(&sources).await;
    relay.add_subscription("hub", "app", &[]).await;
    store(&relay, &["{}"]).await;

    let replay = ["replay", "shop/1", "--subscription", "app", "--yes"];
    let replayed = relay.ctl(&replay).await;

    let warning = "it subscribes to hub, so its handler may not expect events of shop";
    assert!(replayed.stderr.contains(warning), "{replayed:?}");
}

#[tokio::test]
async fn invitation_without_sources_says_that_its_user_will_see_nothing() {
    let relay = push_relay(SHOP).await;

    for (options, is_noted) in [(&[][..], true), (&["--scope", "shop"], false)] {
        let invite = [&["users", "invites", "add"], options].concat();
        let invited = relay.ctl(&invite).await;
        let has_note = invited.stderr.contains("will see no events");
        assert_eq!(has_note, is_noted, "{invited:?}");
    }
}

#[tokio::test]
async fn subscription_cannot_have_a_name_that_commands_would_misread() {
    let relay = push_relay(SHOP).await;
    let url = relay.receiver.url("/app");

    for name in ["--name=--yes", "--name=sub_renewals"] {
        let add = ["subscriptions", "add", "shop", &url, name];
        let rejected = relay.try_ctl_with(&add, &[]).await;

        assert!(!rejected.status.success());
        assert!(rejected.stderr.contains("must not begin"), "{rejected:?}");
    }
}

#[tokio::test]
async fn replay_to_a_subscription_named_all_reaches_no_other() {
    let relay = push_relay(SHOP).await;
    store(&relay, &["{}"]).await;
    for name in ["all", "other"] {
        relay.add_subscription("shop", name, &[]).await;
    }
    let replay = |name| ["replay", "shop/1", "--subscription", name];

    let refused = relay.try_ctl_with(&replay("all"), &[]).await;
    let option = code(&refused.stderr, "--subscription");
    let id = option.trim_start_matches("--subscription ");
    relay.ctl(&replay(id)).await;

    let requests = |path| relay.receiver.requests_to(path).len();
    assert_eq!(["/all", "/other"].map(requests), [1, 0]);
}

#[tokio::test]
async fn form_takes_a_filter_in_json_beside_ticked_types() {
    let relay = push_relay("  hub: {verifier: github, secret: KEY}").await;
    let url = relay.receiver.url("/app");
    let filter = r#"{"$not":{"body":{"app":"other"}}}"#;
    let form = format!("source=hub&url={url}&events=some&type=push&where={filter}");
    let page = submit(&relay, "/subscriptions", &form).await;
    assert!(page.contains("Subscription created"), "{page}");

    let other = r#"{"app": "other"}"#;
    for (id, kind, body) in [
        ("1", "ping", "{}"),
        ("2", "push", other),
        ("3", "push", "[]"),
    ] {
        let headers = sign::github(KEY, id, kind, body.as_bytes());
        relay.post_signed("hub", &headers, body.as_bytes()).await;
    }

    let delivered = "select string_agg(sequence || ' ' || state, ', ') from deliveries";
    relay.db.wait_for(delivered, "3 delivered").await;
}

#[tokio::test]
async fn retry_says_that_requests_are_still_open() {
    let relay = push_relay(SHOP).await;
    let gate = Gate::closed();
    let response = Script::status(200).after(gate.clone());
    relay.receiver.respond("/app", response);
    relay.add_subscription("shop", "app", &[]).await;
    store(&relay, &["1", "2"]).await;
    expect_states(&relay, "processing processing").await;

    let retry = ["deliveries", "retry", "--subscription", "app", "--yes"];
    let refusal = relay.try_ctl_with(&retry, &[]).await.stderr;
    let path = "select '/deliveries/retry?subscription=' || id from subscriptions";
    let path: String = relay.db.query_one(path, &[]).await.get(0);
    let page = relay.get(ADMIN, &path).await.text();

    for text in [refusal, page] {
        assert!(text.contains("2 requests are still open"), "{text}");
    }
    gate.open();
}

#[tokio::test]
async fn form_takes_the_short_url_of_the_command_line() {
    let relay = push_relay(SHOP).await;
    let port = relay.receiver.address().port();

    let form = format!("source=shop&url=127.0.0.1:{port}/short");
    let page = submit(&relay, "/subscriptions", &form).await;
    assert!(page.contains("Subscription created"), "{page}");

    store(&relay, &["{}"]).await;
    arrivals(&relay, "/short", 1).await;
}

#[tokio::test]
async fn tunnel_is_the_address_of_sources_but_not_of_invitations() {
    let yaml = format!("ingest_url: https://tunnel.example\n{}", with_sources(SHOP));
    let relay = Relay::builder(&yaml)
        .with_admin()
        .start(&Program::ALL)
        .await;

    let source = relay.get(ADMIN, "/api/sources/shop").await.json();
    assert_eq!(source["url"], "https://tunnel.example/ingest/shop");

    let rights = json!({"role": "admin"});
    let invite = relay.call(ADMIN, "POST", "/api/invites", rights).await;
    let link = invite.json()["url"].to_string();
    assert!(
        link.contains("/signup") && !link.contains("tunnel"),
        "{link}"
    );
}
