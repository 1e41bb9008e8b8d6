//! Advice that used to lose events. Each test follows it, and checks that the event arrives.

use crate::support::delivery_advice::{advice, expect_states};
use crate::support::receiver_outage::arrivals;
use crate::support::remedies::{code, explanation, follow, submit};
use crate::support::{KEY, push_relay, store_event, whole_relay, with_sources};
use hooks_testkit::events::NewEvent;
use hooks_testkit::receiver::{Request, Script};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sign;

const SHOP: &str = "  shop: {verifier: generic_api_key, secret: KEY}";
const JSON: [(&str, &str); 1] = [("Content-Type", "application/json")];

#[tokio::test]
async fn redirect_to_a_sign_in_page_is_never_offered_as_a_success() {
    let relay = push_relay(SHOP).await;
    relay.receiver.respond("/app", Script::redirect("/login"));
    relay
        .add_subscription("shop", "app", &["--retry", "1h"])
        .await;
    store_event(&relay, "shop", &JSON, b"{}").await;

    let test = relay
        .try_ctl_with(&["subscriptions", "test", "app"], &[])
        .await
        .stdout;
    let test = test.split_whitespace().collect::<Vec<_>>().join(" ");
    for text in [advice(&relay, "failing").await, test] {
        assert!(text.contains("exempt the webhook's path"), "{text}");
        assert!(text.contains("X-Forwarded-Proto: https"), "{text}");
        assert!(!text.contains("success"), "{text}");
    }

    // A new URL sends the backlog.
    let exempt = relay.receiver.url("/public");
    relay
        .ctl(&["subscriptions", "update", "app", "--url", &exempt])
        .await;
    arrivals(&relay, "/public", 1).await;
}

#[tokio::test]
async fn retrying_comes_before_cancelling_which_says_what_it_costs() {
    let relay = push_relay(SHOP).await;
    relay
        .receiver
        .respond_in_turn("/app", [500, 200].map(Script::status));
    relay
        .add_subscription("shop", "app", &["--retry", "1h", "--ordering-key", "id"])
        .await;
    store_event(&relay, "shop", &JSON, br#"{"id": 1}"#).await;
    relay
        .db
        .wait_for("select count(failing_since) from subscription_cursors", "1")
        .await;
    store_event(&relay, "shop", &JSON, br#"{"id": 1}"#).await;
    relay
        .db
        .wait_for("select count(*) from deliveries", "2")
        .await;

    let text = advice(&relay, "failing").await;
    assert!(!text.contains("--max-in-flight"), "{text}");
    let (before, cost) = text.split_once("Cancelling").expect(&text);
    assert!(
        before.contains("retrying") && cost.contains("never gets that event"),
        "{text}"
    );

    relay
        .ctl(&["deliveries", "retry", "shop/1", "--subscription", "app"])
        .await;
    expect_states(&relay, "delivered delivered").await;
}

#[tokio::test]
async fn signature_that_is_removed_or_expires_is_not_promised_to_the_handler() {
    let sources =
        "  sms: {verifier: vonage, secret: KEY}\n  rooms: {verifier: livekit, secret: KEY}";
    let relay = push_relay(sources).await;
    let forwarded = ["--forward-credentials"];

    for (source, name, options, is_kept) in [
        ("sms", "removed", &[][..], false),
        ("sms", "forwarded", &forwarded[..], true),
        ("rooms", "expiring", &forwarded[..], false),
    ] {
        let advice = relay.add_subscription(source, name, options).await.stderr;
        assert_eq!(advice.contains("Not needed"), is_kept, "{advice}");
    }

    let advice = relay.add_subscription("rooms", "own", &[]).await.stderr;
    assert!(advice.contains("The token expires"), "{advice}");
}

/// A handler that checks GitHub's signature with the source's secret.
fn github_handler(request: &Request) -> Script {
    let expected = format!(
        "sha256={}",
        hex::encode(sign::hmac_sha256(KEY.as_bytes(), &request.body))
    );
    let is_genuine = request.header("x-hub-signature-256") == Some(expected.as_str());
    Script::status(if is_genuine { 200 } else { 401 })
}

#[tokio::test]
async fn new_subscription_leaves_the_handler_its_secret_and_suggests_a_check_that_can_pass() {
    let sources = "  hub: {verifier: github, secret: KEY}\n  pay: {verifier: stripe, secret: KEY}";
    let relay = push_relay(&format!("{sources}\n{SHOP}")).await;
    relay.receiver.respond_with("/ci", github_handler);

    let github = relay.add_subscription("hub", "ci", &[]).await.stderr;
    assert!(
        github.contains("Not needed") && !github.contains("subscriptions test"),
        "{github}"
    );
    let headers = sign::github(KEY, "1", "push", b"{}");
    relay.post_signed("hub", &headers, b"{}").await;
    expect_states(&relay, "delivered").await;
    let listed = follow(&relay, &github, "check that it arrives").await;
    assert!(listed.stdout.contains("hub/1"), "{listed:?}");

    let stripe = relay.add_subscription("pay", "billing", &[]).await.stderr;
    assert!(
        stripe.contains("signature of Stripe") && !stripe.contains("subscriptions test"),
        "{stripe}"
    );

    let own = relay.add_subscription("shop", "app", &[]).await.stderr;
    assert!(own.contains("for your receiver to verify"), "{own}");

    for (source, is_optional) in [("hub", true), ("pay", true), ("shop", false)] {
        let form = format!(
            "source={source}&name={source}&url={}",
            relay.receiver.url("/form")
        );
        let page = submit(&relay, "/subscriptions", &form).await;
        assert_eq!(
            page.contains("The relay’s own secret"),
            is_optional,
            "{page}"
        );
        assert_eq!(
            page.contains("verifies requests with this secret"),
            !is_optional,
            "{page}"
        );
        // A made-up request lacks some providers' signatures, so the page tests with real events.
        assert!(
            page.contains("Test it with") && !page.contains("Send test"),
            "{page}"
        );
    }
}

#[tokio::test]
async fn unsigned_events_of_a_preset_get_a_verifier_that_stores_them() {
    let sources = "  mollie: {verifier: mollie, secret: KEY}
  cat: {verifier: revenuecat, secret: KEY}
  hub: {verifier: github, secret: KEY}";
    let relay = push_relay(sources).await;
    let purchase = br#"{"event": {"id": "1", "type": "RENEWAL"}}"#;
    let send = async |relay: &Relay| {
        let payment = relay
            .post(&format!("mollie?key={KEY}"), &[], b"id=tr_1")
            .await;
        let renewal = relay.post("cat", &[("Authorization", KEY)], purchase).await;
        [payment.status, renewal.status]
    };
    assert_eq!(send(&relay).await, [401; 2]);
    assert_eq!(relay.post("hub", &[], b"{}").await.status, 401);

    let github = explanation(&relay, "hub").await;
    assert!(
        github.contains("Without a secret") && !github.contains("challenge"),
        "{github}"
    );

    let mut corrected = String::new();
    for name in ["mollie", "cat"] {
        let text = explanation(&relay, name).await;
        assert!(!text.contains("challenge"), "{text}");
        corrected += &format!(
            "  {name}: {{{}, secret: KEY}}\n",
            code(&text, "verifier: {")
        );
    }

    let relay = relay.restart(&with_sources(&corrected)).await;
    assert_eq!(send(&relay).await, [200; 2]);
    relay.db.wait_for("select count(*) from events", "2").await;
}

#[tokio::test]
async fn filter_by_type_on_events_without_one_names_the_field_of_the_body() {
    let relay = push_relay(SHOP).await;
    store_event(&relay, "shop", &JSON, br#"{"type": "failure"}"#).await;

    let tried = relay
        .ctl(&["filters", "try", "shop", "--where", "type=failure"])
        .await;
    assert!(
        tried.stderr.contains("These events have no type"),
        "{tried:?}"
    );

    let filter = format!("{}=failure", code(&tried.stderr, "body.type"));
    let added = relay
        .add_subscription("shop", "app", &["--where", &filter, "--after", "0"])
        .await;
    assert!(!added.stderr.contains("no type"), "{added:?}");
    arrivals(&relay, "/app", 1).await;
}

#[tokio::test]
async fn status_410_for_single_events_does_not_keep_the_others_from_arriving() {
    let relay = push_relay(SHOP).await;
    relay.receiver.respond_with("/app", |request| {
        Script::status(if request.body == b"unknown"[..] {
            410
        } else {
            200
        })
    });
    relay.add_subscription("shop", "app", &["--ordered"]).await;

    for _ in 0..2 {
        for body in ["unknown", "unknown", "unknown", "unknown", "known"] {
            store_event(&relay, "shop", &[], body.as_bytes()).await;
        }
    }

    let delivered = "select count(*) from deliveries where source = 'shop' and state = 'delivered'";
    relay.db.wait_for(delivered, "2").await;
    let health = "select state || ' ' || consecutive_failures from subscription_cursors";
    relay.db.wait_for(health, "active 0").await;
}

#[tokio::test]
async fn pub_sub_messages_get_advice_on_unwrapping_and_a_search_that_decodes() {
    let verifier = "{preset: google_pubsub, audience: a, service_account: a@example.com}";
    let relay = whole_relay(&format!("  mail: {{verifier: {verifier}}}\n{SHOP}")).await;
    let advice = "Enable payload unwrapping";
    // The data is {"to":"ada@example.com"}.
    let wrapped = r#"{"message": {"data": "eyJ0byI6ImFkYUBleGFtcGxlLmNvbSJ9"}}"#;
    let mail = NewEvent::of("mail");
    relay.db.append_bodies(&mail, &[wrapped]).await;

    for (source, is_encoded) in [("mail", true), ("shop", false)] {
        let listed = relay
            .ctl(&["events", "list", source, "ada@example.com"])
            .await;
        let path = format!("/events?source={source}&q=ada@example.com");
        let page = relay.get(ADMIN, &path).await.text();

        for text in [listed.stderr, page] {
            assert_eq!(text.contains(advice), is_encoded, "{text}");
            assert!(text.contains("--containing"), "{text}");
        }
    }

    let listed = relay
        .ctl(&["events", "list", "mail", "ada@example.com"])
        .await;
    let found = follow(&relay, &listed.stderr, "a text anywhere").await;
    assert!(found.stdout.contains("mail/1"), "{found:?}");

    let try_filter = async |filter: &str| {
        relay
            .ctl(&["filters", "try", "mail", "--where", filter])
            .await
    };
    for filter in ["to=ada@example.com", "message.data.to=ada@example.com"] {
        let tried = try_filter(filter).await.stderr;
        assert!(tried.contains(advice), "{tried}");
        assert!(!tried.contains("spelling"), "{tried}");
    }

    let unwrapped = r#"{"to": "ada@example.com"}"#;
    relay.db.append_bodies(&mail, &[unwrapped]).await;
    let tried = try_filter("to=ada@example.com").await;
    assert!(tried.stdout.starts_with("1 of"), "{tried:?}");
    assert_eq!(tried.stderr, "");
}

#[tokio::test]
async fn search_filter_and_form_suggest_the_same_field() {
    let relay = whole_relay(SHOP).await;
    let body = br#"{"method": "card", "data": {"kind": "card"}}"#;
    store_event(&relay, "shop", &JSON, body).await;

    for (name, field) in [("method", "body.method"), ("kind", "data.kind")] {
        let filter = format!("{name}=card");
        let tried = relay
            .ctl(&["filters", "try", "shop", "--where", &filter])
            .await;
        let advice = code(&tried.stderr, field);

        let listed = relay.ctl(&["events", "list", "shop", &filter]).await;
        let wrong = format!("wrong-{name}");
        let added = relay
            .add_subscription("shop", &wrong, &["--where", &filter])
            .await;
        for output in [listed, added] {
            assert_eq!(code(&output.stderr, field), advice);
        }

        let form = submit(
            &relay,
            "/subscriptions/new",
            &format!("source=shop&where={filter}"),
        )
        .await;
        let list = relay.get(ADMIN, &format!("/events?q={filter}")).await;
        for page in [form, list.text()] {
            assert!(page.contains(&format!("<code>{advice}</code>")), "{page}");
        }

        let better = format!("{}=card", advice.trim_end_matches("=card"));
        relay
            .add_subscription("shop", name, &["--where", &better, "--after", "0"])
            .await;
        arrivals(&relay, &format!("/{name}"), 1).await;
    }
}

#[tokio::test]
async fn page_of_a_provider_says_that_handlers_never_get_its_handshake() {
    let relay = push_relay(SHOP).await;
    let page = relay.get(ADMIN, "/help/reference/providers").await.text();
    let page = page.replace('\n', " ");
    for (provider, has_handshake) in [
        ("twitch-eventsub", true),
        ("amazon-sns", true),
        ("stripe", false),
    ] {
        let mut sections = page.split("<details>");
        let section = sections.find(|text| text.contains(&format!("id=\"{provider}\"")));
        assert_eq!(
            section.expect(provider).contains("never gets that request"),
            has_handshake,
            "{provider}"
        );
    }
}

#[tokio::test]
async fn preset_without_a_page_also_says_that_handlers_never_get_its_handshake() {
    let relay = push_relay(SHOP).await;

    let added = relay.ctl(&["sources", "add", "asana"]).await.stderr;
    let page = relay.get(ADMIN, "/sources/asana").await.text();

    for text in [added, page] {
        assert!(text.contains("never gets that request"), "{text}");
    }
}

#[tokio::test]
async fn removed_password_is_named_and_its_advice_delivers_the_event() {
    const PASSWORD: &str = "Basic YTpi";
    let relay = push_relay("  hub: {verifier: github, secret: KEY}").await;
    relay.receiver.respond_with("/app", |request| {
        let is_known = request.header("authorization") == Some(PASSWORD);
        Script::status(if is_known { 200 } else { 400 })
    });
    relay
        .add_subscription("hub", "app", &["--retry", "1h"])
        .await;

    let signed = sign::github(KEY, "1", "push", b"{}");
    let mut headers = sign::borrowed(&signed);
    headers.push(("Authorization", PASSWORD));
    relay.post("hub", &headers, b"{}").await;

    let problem = advice(&relay, "failing").await;
    assert!(problem.contains("application's own output"), "{problem}");

    // The problem's next step is this delivery, which shows that its event had a password.
    let delivery = relay.ctl(&["deliveries", "show", "hub/1"]).await.stdout;
    assert!(delivery.contains("--basic-auth"), "{delivery}");

    let update = ["subscriptions", "update", "app", "--basic-auth", "a:b"];
    relay.ctl(&update).await;
    relay.ctl(&["deliveries", "retry", "hub/1"]).await;
    expect_states(&relay, "delivered").await;
}

#[tokio::test]
async fn signing_is_advised_until_it_is_set_and_a_given_secret_is_not_printed() {
    let sources = "  twilio: {verifier: twilio, secret: KEY, public_url: 'https://r.example/in'}
  mailgun: {verifier: mailgun, secret: KEY}";
    let relay = push_relay(sources).await;
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), KEY).expect("a written secret");
    let path = file.path().to_str().expect("a path");

    for name in ["twilio", "mailgun"] {
        let option = format!("--signing {name}");
        let plain = relay
            .add_subscription(name, &format!("plain-{name}"), &[])
            .await;
        assert!(plain.stderr.contains(&option), "{plain:?}");

        let options = ["--signing", name, "--secret-file", path];
        let signed = relay.add_subscription(name, name, &options).await;
        assert_eq!(signed.stdout, "");
        for unwanted in [KEY, option.as_str(), "subscriptions test"] {
            assert!(!signed.stderr.contains(unwanted), "{signed:?}");
        }
    }

    relay.receiver.respond("/twilio", Script::status(403));
    let test = relay
        .try_ctl_with(&["subscriptions", "test", "twilio"], &[])
        .await;
    assert!(test.stdout.contains("A test request is JSON"), "{test:?}");
}

#[tokio::test]
async fn search_without_results_gets_the_same_hint_everywhere() {
    let relay = whole_relay(SHOP).await;
    let body = br#"{"data": {"object": {"currency": "jpy", "name": "Ada Lovelace"}}}"#;
    store_event(&relay, "shop", &JSON, body).await;

    for (search, better) in [
        ("currency=jpy", "data.object.currency=jpy"),
        (
            "data.object.name=Ada Lovelace",
            "data.object.name=\"Ada Lovelace\"",
        ),
    ] {
        let q = search.replace(' ', "+");
        let answer = relay.get(ADMIN, &format!("/api/events?q={q}")).await.json();
        assert_eq!(answer["items"], serde_json::json!([]));
        assert_eq!(answer["hints"][0]["search"], better);
        let hint = answer["hints"][0]["message"].as_str().expect("a text");

        let through_inspector = relay.ctl(&["events", "list", "shop", search]).await;
        assert!(
            through_inspector.stderr.contains(hint),
            "{through_inspector:?}"
        );
        assert_eq!(through_inspector.stdout, "");

        let hooksctl = relay.hooksctl(ADMIN).without(Program::Inspector);
        let through_subscribe = hooksctl.run(&["events", "list", "shop", search]).await;
        assert_eq!(through_subscribe.stderr, through_inspector.stderr);

        let found = relay
            .ctl(&["events", "list", "shop", better, "--json"])
            .await;
        assert_eq!(found.stdout.lines().count(), 1, "{found:?}");
    }
}
