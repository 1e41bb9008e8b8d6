//! Whatever applies a filter means the same by it, and says which events it couldn't judge.

use crate::support::unreadable_events::{JSON, NAN, run, until_all_are_filtered};
use crate::support::{store_event, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::Output;
use hooks_testkit::relay::{ADMIN, Relay};
use serde_json::{Value, json};

const FORM: (&str, &str) = ("Content-Type", "application/x-www-form-urlencoded");
const XML: (&str, &str) = ("Content-Type", "text/xml");
const LISTENER: &str = "hk_listener";

async fn relay_with(events: &[((&str, &str), &[u8])]) -> Relay {
    let relay = whole_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    relay.db.add_token(LISTENER, "pat", &["shop"]).await;
    for (header, body) in events {
        store_event(&relay, "shop", &[*header], body).await;
    }
    relay
}

async fn until_indexed(relay: &Relay, sequence: i64) {
    let indexed = "select max(last_sequence) from search_terms where source = 'shop'";
    relay.db.wait_for(indexed, &sequence.to_string()).await;
}

async fn try_run(relay: &Relay, token: &str, command: &str) -> Output {
    relay
        .hooksctl(token)
        .run(&Vec::from_iter(command.split(' ')))
        .await
}

#[tokio::test]
async fn every_command_names_the_events_that_its_filter_cannot_read() {
    let relay = relay_with(&[
        (JSON, br#"{"amount": "20.00"}"#),
        (JSON, NAN),
        (XML, b"<amount>5000</amount>"),
        (JSON, b""),
        (JSON, br#"{"amount": "1500.00"}"#),
    ])
    .await;
    relay.add_subscription("shop", "crm", &[]).await;
    until_indexed(&relay, 5).await;
    let to = relay.receiver.url("/direct");
    let file = relay.config.dir().join("events.jsonl");
    std::fs::write(&file, run(&relay, "events export shop").await.stdout).expect("a file");
    let file = file.display();

    for (token, command) in [
        (ADMIN, "events list shop FILTER".to_owned()),
        (LISTENER, "events list shop FILTER".to_owned()),
        (ADMIN, "events export shop FILTER".to_owned()),
        (LISTENER, "events export shop FILTER".to_owned()),
        (ADMIN, "report shop --search FILTER".to_owned()),
        (ADMIN, "events erase --where FILTER --dry-run".to_owned()),
        (
            ADMIN,
            "replay shop/1..5 --where FILTER --subscription crm --dry-run".to_owned(),
        ),
        (
            LISTENER,
            format!("replay shop/1..5 --where FILTER --to {to} --dry-run"),
        ),
        (
            LISTENER,
            format!("replay --file {file} --where FILTER --to {to} --dry-run"),
        ),
    ] {
        let command = command.replace("FILTER", "amount>=1000");
        let output = try_run(&relay, token, &command).await.expect_success();

        let (_, names) = output
            .stderr
            .split_once("cannot read the body: ")
            .expect(&command);
        let is_named = ["shop/2, shop/3.", "shop/3, shop/2."].map(|both| names.starts_with(both));
        assert!(is_named.contains(&true), "{command}: {output:?}");
    }

    let to = relay.receiver.url("/forward");
    let forward = [
        "forward",
        "shop",
        "--to",
        &to,
        "--after",
        "0",
        "--where",
        "amount>=1000",
    ];
    for args in [&forward[..], &["tail", "shop", "--where", "amount>=1000"]] {
        let listener = relay.hooksctl(LISTENER).launch(args).start();
        for part in [
            "shop/2 left out, because the filter cannot read the body: it is not valid JSON",
            "shop/3 left out, because the filter cannot read the body: it is neither JSON",
            "shop/5",
        ] {
            listener.wait_log(part, TIMEOUT).await;
        }
        assert!(!listener.logs().contains("shop/4"), "{}", listener.logs());
    }
    let forwarded = relay.receiver.requests_to("/forward");
    assert_eq!(
        Vec::from_iter(forwarded.iter().map(|it| it.json())),
        [json!({"amount": "1500.00"})]
    );
}

#[tokio::test]
async fn many_unreadable_events_do_not_use_up_a_page() {
    let relay = relay_with(&[(JSON, br#"{"id": 7}"#)]).await;
    let xml = NewEvent {
        body: b"<id>7</id>".to_vec(),
        ..NewEvent::of("shop")
    };
    for _ in 0..2_500 {
        relay.db.append(&xml).await;
    }
    until_indexed(&relay, 2_501).await;

    let page = relay
        .call(ADMIN, "GET", "/api/events?q=id=7", Value::Null)
        .await
        .json();

    assert_eq!(page["items"][0]["sequence"], 1, "{page}");
    assert_eq!(page["unreadable"].as_array().map(Vec::len), Some(20));
}

#[tokio::test]
async fn erasure_and_replay_refuse_to_reach_an_event_that_only_lacks_the_field() {
    let relay = relay_with(&[
        (JSON, br#"{"app": "ours", "who": "ada"}"#),
        (JSON, br#"{"app": "other", "who": "ada"}"#),
        (JSON, br#"{"who": "ada"}"#),
    ])
    .await;
    relay.add_subscription("shop", "ours", &[]).await;
    let to = relay.receiver.url("/direct");
    let file = relay.config.dir().join("events.jsonl");
    std::fs::write(&file, run(&relay, "events export shop").await.stdout).expect("a file");

    for command in [
        "events erase --where".to_owned(),
        "replay shop/1..3 --subscription ours --where".to_owned(),
        "replay shop --subscription ours --search".to_owned(),
        format!("replay shop/1..3 --to {to} --where"),
        format!("replay --file {} --to {to} --where", file.display()),
    ] {
        let refused = try_run(&relay, ADMIN, &format!("{command} app!=other --yes")).await;
        assert!(
            refused.code() != 0 && refused.stderr.contains("shop/3"),
            "{command}: {refused:?}"
        );

        let forms = refused.stderr.split('`').skip(1).step_by(2);
        let mut counts = Vec::new();
        for form in forms {
            let plan = run(&relay, &format!("{command} {form} --dry-run")).await;
            let text = plan.stdout + &plan.stderr;
            counts.extend(
                [1, 2]
                    .into_iter()
                    .filter(|n| text.contains(&format!("{n} event"))),
            );
        }
        assert_eq!(counts, [1, 2], "{command}: {refused:?}");
    }
    assert!(relay.receiver.requests().is_empty());

    // Both meanings agree on these events.
    run(
        &relay,
        "replay shop/1..2 --subscription ours --where app!=other --yes",
    )
    .await;
    assert_eq!(
        relay.receiver.wait_for(1, TIMEOUT).await[0].json()["app"],
        "ours"
    );

    let plan = async |q: &str| {
        let query = json!({ "q": q });
        relay
            .call(ADMIN, "POST", "/api/erasures/plan", query)
            .await
            .json()
    };
    let refusal = plan("ada app!=other").await;
    let wide = refusal["error"]["message"]
        .as_str()
        .and_then(|text| text.split('`').nth(3));
    let events = plan(wide.expect("two forms")).await;
    assert_eq!(
        events["events"].as_array().map(Vec::len),
        Some(2),
        "{events}"
    );
}

#[tokio::test]
async fn filter_script_search_and_erasure_read_the_declared_character_set() {
    let relay = relay_with(&[]).await;
    let script = relay.config.dir().join("copy.js");
    let code = "function handler(webhook) { webhook.payload = {name: webhook.payload.name}; return webhook; }";
    std::fs::write(&script, code).expect("a file");
    let script = format!("--transform={}", script.display());
    relay
        .add_subscription("shop", "ipn", &["--where", "name=Šimek", &script])
        .await;

    store_event(
        &relay,
        "shop",
        &[FORM],
        b"charset=windows-1252&name=%8Aimek",
    )
    .await;
    until_all_are_filtered(&relay).await;
    until_indexed(&relay, 1).await;

    assert_eq!(
        relay.receiver.wait_for(1, TIMEOUT).await[0].json(),
        json!({"name": "Šimek"})
    );
    for search in ["name=Šimek", "Šimek,", "--containing=Šimek"] {
        let found = relay
            .hooksctl(ADMIN)
            .json(&["events", "list", "shop", search])
            .await;
        assert_eq!(found.len(), 1, "{search}");
    }

    store_event(&relay, "shop", &[FORM], b"name=%8Aimek").await;
    until_indexed(&relay, 2).await;
    let words = run(&relay, "events list shop Šimek").await;
    assert!(
        words.stderr.contains("cannot read the body: shop/2."),
        "{words:?}"
    );
}
