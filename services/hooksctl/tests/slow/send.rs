//! `send`: sends test events without a provider.

use crate::support::relay::{SECRET, as_listener, assert_says, stream_relay, stream_relay_from};
use crate::support::send::{OTHERS, config_with};
use hooks_verify::presets;
use serde_json::Value;
use std::collections::BTreeMap;

/// The preset and the event type of each file in `samples`, and of the presets that share a file.
fn sample_types() -> BTreeMap<String, String> {
    let mut types = BTreeMap::new();
    for file in
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/samples")).expect("the folder")
    {
        let path = file.expect("a file").path();
        let sample: Value =
            serde_json::from_slice(&std::fs::read(&path).expect("readable")).expect("JSON");
        let preset = path
            .file_stem()
            .expect("a name")
            .to_string_lossy()
            .replace("generic", "standard_webhooks");
        types.insert(preset, sample["type"].as_str().expect("a type").to_owned());
    }

    for (preset, file) in [
        ("forgejo", "gitea"),
        ("gitlab_signing_token", "gitlab"),
        ("hubspot_legacy", "hubspot"),
        ("paystack_legacy", "paystack"),
        ("polar_legacy", "polar"),
    ] {
        types.insert(preset.to_owned(), types[file].clone());
    }
    types
}

#[tokio::test]
async fn each_sample_sent_twice_is_two_events_of_its_type() {
    let types = sample_types();
    let presets: Vec<&str> = types.keys().map(String::as_str).collect();
    assert!(presets.len() > 30, "{presets:?}");

    let relay = stream_relay_from(&config_with(&presets)).await;

    for (preset, event_type) in &types {
        let sent = as_listener(&relay)
            .run(&["send", preset, "--count", "2"])
            .await
            .expect_success();
        assert!(
            !sent.stderr.contains("no sample"),
            "{preset}: {}",
            sent.stderr
        );

        let rows = relay
            .db
            .query(
                "select event_type, body from events where source = $1",
                &[preset],
            )
            .await;
        let stored: Vec<Option<&str>> = rows.iter().map(|row| row.get("event_type")).collect();
        assert_eq!(stored, [Some(event_type.as_str()); 2], "{preset}");
        let [first, second] = [0, 1].map(|at| String::from_utf8_lossy(rows[at].get("body")));
        assert_ne!(first, second, "{preset}");
        assert!(
            !first.contains("{{") && !first.contains("%7B"),
            "an unknown placeholder: {first}"
        );
    }
}

#[tokio::test]
async fn missing_sample_and_missing_key_are_explained() {
    let paypal = "  paypal: {verifier: {preset: paypal, webhook_id: WH1}}\n";
    let mail = "  mail: {verifier: {preset: google_pubsub, audience: a, service_account: b}}\n";
    let relay = stream_relay_from(&(config_with(&["dropbox"]) + paypal + mail)).await;

    let output = as_listener(&relay).run(&["send", "dropbox"]).await;
    assert_says(&output, 0, &["no sample for Dropbox", "--data"]);

    let own = as_listener(&relay)
        .run(&["send", "dropbox", "--data", "{}"])
        .await
        .expect_success();
    assert!(!own.stderr.contains("no sample"), "{}", own.stderr);

    let output = as_listener(&relay).run(&["send", "paypal"]).await;
    assert_says(
        &output,
        2,
        &["cannot sign for `paypal`", "hooksctl tail paypal"],
    );

    let output = as_listener(&relay).run(&["send", "mail"]).await;
    assert_says(
        &output,
        2,
        &["cannot sign for `mail`", "gcloud pubsub topics publish"],
    );
}

/// Every preset with a shared secret. For the others, only the provider can sign.
#[tokio::test]
async fn sample_of_every_preset_with_a_shared_secret_is_accepted() {
    let presets: Vec<&str> = presets()
        .filter(|preset| match preset.verifier["type"].as_str() {
            Some("ed25519" | "ecdsa_p256_sha256" | "app_store" | "sns" | "paypal" | "ip") => false,
            Some("jws") => preset.verifier["algorithm"] == "HS256",
            _ => true,
        })
        .map(|preset| preset.name)
        .collect();
    assert!(presets.len() > 50, "{presets:?}");

    let relay = stream_relay_from(&config_with(&presets)).await;

    for preset in &presets {
        let sent = as_listener(&relay)
            .run(&["send", preset, "--json"])
            .await
            .expect_success();
        let sent: Value = serde_json::from_str(sent.stdout.trim()).expect("JSON");
        assert_eq!(sent["sequence"], 1, "{preset}");
    }

    let stored: i64 = relay
        .db
        .query_one("select count(*) from events", &[])
        .await
        .get(0);
    assert_eq!(
        stored,
        i64::try_from(presets.len()).expect("a small number")
    );
}

/// The URL in the verifier takes precedence over all others, and its query is part of each request.
#[tokio::test]
async fn signed_url_is_that_of_the_verifier() {
    let source = |preset: &str, url: &str, own: &str| {
        format!(
            "  {preset}: {{verifier: {{preset: {preset}, url: '{url}'}}, \
             secret: 'a-secret-of-the-tests'{own}}}\n"
        )
    };
    let sources = [
        source("square", "https://pub.example/in/square", ""),
        source("twilio", "https://pub.example/in/twilio?account=1", ""),
        source(
            "hubspot",
            "https://pub.example/in/hubspot",
            ", public_url: 'https://other.example/in'",
        ),
    ];
    let relay = stream_relay_from(&format!("sources:\n{}", sources.concat())).await;

    for preset in ["square", "twilio", "hubspot"] {
        as_listener(&relay)
            .run(&["send", preset])
            .await
            .expect_success();
    }
}

#[tokio::test]
async fn wrong_secret_is_explained_whatever_status_the_source_rejects_with() {
    let relay = stream_relay_from(&config_with(&["clickup"])).await;
    let yaml = "sources: {clickup: {verifier: clickup, secret: another-secret-of-the-tests}}";
    let other = relay.config.add_file("other.yaml", yaml);
    let other = other.display().to_string();

    let output = as_listener(&relay)
        .run(&["send", "clickup", "--config", &other])
        .await;

    assert_says(&output, 4, &["bad_signature", "sources explain clickup"]);
}

#[tokio::test]
async fn errors_of_another_source_do_not_prevent_sending() {
    let relay = stream_relay("").await;
    let yaml = format!(
        "sources:\n  demo:\n    verifier: standard_webhooks\n    secret: {SECRET}\n  other:\n    \
         verifier: github\n    \
         secret: ${{HOOKS_TEST_NOT_SET_HERE}}\n"
    );
    let file = relay
        .config
        .add_file("partial.yaml", yaml)
        .display()
        .to_string();

    as_listener(&relay)
        .run(&["send", "demo", "--config", &file])
        .await
        .expect_success();

    let output = as_listener(&relay)
        .run(&["send", "other", "--config", &file])
        .await;
    assert_says(
        &output,
        2,
        &["sources.other.secret", "HOOKS_TEST_NOT_SET_HERE"],
    );
}

#[tokio::test]
async fn printed_type_of_an_own_body_is_the_stored_one() {
    let relay = stream_relay(OTHERS).await;
    let body = r#"{"id":"evt_1","type":"invoice.paid"}"#;

    let send = ["send", "stripe", "-d", body, "--type", "payout.paid"];
    let output = as_listener(&relay).run(&send).await;

    assert_says(&output, 0, &["--type has no effect"]);
    assert!(output.stdout.contains("invoice.paid, "), "{output:?}");
    relay
        .db
        .wait_for("select event_type from events", "invoice.paid")
        .await;
}

#[tokio::test]
async fn ingest_rejects_the_sha1_signature_of_a_sample_alone() {
    let relay = stream_relay(OTHERS).await;
    let send = "send github --sign-with github:github-secret-of-the-tests --to";
    let to = relay.receiver.url("/hook");
    let args: Vec<&str> = send.split(' ').chain([to.as_str()]).collect();
    as_listener(&relay).run(&args).await.expect_success();
    let request = relay.receiver.requests().remove(0);

    for (name, status) in [("X-Hub-Signature", 401), ("X-Hub-Signature-256", 200)] {
        let signature = request.header(name).expect(name);
        let headers = vec![(name.into(), signature.into())];
        let response = relay.post_signed("github", &headers, &request.body).await;
        assert_eq!(response.status, status, "{name}");
    }
}

#[tokio::test]
async fn options_set_body_type_and_id_and_duplicates_are_stored_once() {
    let relay = stream_relay(OTHERS).await;
    let file = relay
        .config
        .add_file("body.json", "{\"from\":\"a file\"}\n");
    let data = format!("@{}", file.display());
    let send = async |args: &[&str]| {
        as_listener(&relay)
            .run(&[&["send", "github"], args].concat())
            .await
            .expect_success()
    };

    let first = send(&["--data", &data, "--type", "issues", "--id", "d-1"]).await;
    assert!(
        first.stdout.contains("github/1 accepted"),
        "{}",
        first.stdout
    );

    let again = send(&["--data", &data, "--type", "issues", "--id", "d-1"]).await;
    assert!(
        again.stdout.contains("github/1 was already there"),
        "{}",
        again.stdout
    );

    let row = relay.db.query_one(
        "select event_type, provider_id, body from events where source = 'github'",
        &[],
    );
    let row = row.await;
    assert_eq!(row.get::<_, &str>("event_type"), "issues");
    assert_eq!(row.get::<_, &str>("provider_id"), "d-1");
    assert_eq!(row.get::<_, &[u8]>("body"), b"{\"from\":\"a file\"}\n");

    let many = send(&["--count", "3"]).await;
    assert_eq!(many.stdout.lines().count(), 3);
}
