//! Creating and changing sources through the API.

use crate::support::managed_sources::{Admin, SECRET};
use crate::support::test_app::{As, Stored};
use serde_json::{Value, json};

#[tokio::test]
async fn restored_source_of_the_file_keeps_its_retention_unless_the_request_has_one() {
    let admin = Admin::open("").await;
    let removed = "insert into sources (name, retention)
        values ('archive', null), ('short', '90 minutes'), ('usual', '30 days'), ('reset', null)";
    admin.app.db.execute(removed, &[]).await;

    for (name, retention) in [
        ("archive", json!("forever")),
        ("short", json!("5400s")),
        ("usual", Value::Null),
    ] {
        let restore = json!({"name": name, "verifier": "github", "restore": true});
        assert_eq!(
            admin.ok("POST", "sources", restore).await["settings"]["retention"],
            retention,
            "{name}"
        );
    }

    let reset = json!({"name": "reset", "verifier": "github", "restore": true, "retention": null});
    assert_eq!(
        admin.ok("POST", "sources", reset).await["settings"],
        json!({"verifier": "github"})
    );
}

#[tokio::test]
async fn conflicts_and_limits_get_409() {
    let admin = Admin::open("").await;
    admin.create("own").await;

    for name in ["own", "alpha"] {
        let new = json!({"name": name, "verifier": "github", "restore": true});
        admin
            .assert_conflict("POST", "sources", new, "name_taken")
            .await;
    }

    admin
        .assert_conflict(
            "PATCH",
            "sources/alpha",
            json!({"paused": true}),
            "managed_by_file",
        )
        .await;
    admin
        .assert_conflict(
            "POST",
            "sources/alpha/secret",
            json!({"secret": "x"}),
            "managed_by_file",
        )
        .await;
    admin
        .assert_conflict("DELETE", "sources/alpha", Value::Null, "managed_by_file")
        .await;

    admin
        .assert_conflict(
            "PATCH",
            "sources/own",
            json!({"verifier": "publish"}),
            "source_kind_fixed",
        )
        .await;

    // A source that was removed from hooks.yaml has left its events.
    admin
        .app
        .store("former", "1 minute", &[Stored::default()])
        .await;
    let former = json!({"name": "former", "verifier": "github"});
    admin
        .assert_conflict("POST", "sources", former, "source_deleted")
        .await;

    let generate = json!({"generate_secret": true});
    for _ in 1..10 {
        admin
            .ok("POST", "sources/own/secret", generate.clone())
            .await;
    }
    admin
        .assert_conflict("POST", "sources/own/secret", generate, "too_many_secrets")
        .await;

    admin
        .ok(
            "POST",
            "sources/own/secret",
            json!({"generate_secret": true, "overlap_seconds": 0}),
        )
        .await;

    let copies = "insert into sources
         select (jsonb_populate_record(s, jsonb_build_object('name', 'copy' || n))).*
        from sources s, generate_series(1, 998) n where s.name = 'own'";
    admin.app.db.execute(copies, &[]).await;
    admin.create("last").await;

    let more = json!({"name": "more", "verifier": "github"});
    admin
        .assert_conflict("POST", "sources", more.clone(), "too_many_sources")
        .await;

    admin.ok("DELETE", "sources/last", Value::Null).await;
    admin.ok("POST", "sources", more.clone()).await;

    let off = Admin::open("managed_sources: false").await;
    off.assert_conflict("POST", "sources", more, "managed_sources_off")
        .await;
}

#[tokio::test]
async fn secret_that_cannot_be_right_is_refused_and_a_doubtful_one_gets_a_warning() {
    let admin = Admin::open("").await;

    let api_key = format!("sk_live_{SECRET}");
    let new = json!({"name": "billing", "verifier": "stripe", "secret": api_key});
    admin
        .assert_invalid("POST", "sources", new, "secret", "looks like an API key")
        .await;

    let quoted = format!("'{SECRET}'");
    for (name, verifier, words) in [
        ("billing", "stripe", "saved without that"),
        ("code", "github", "unless the sender's copy has it too"),
    ] {
        let new = json!({"name": name, "verifier": verifier, "secret": quoted});
        let warnings = admin.ok("POST", "sources", new).await["warnings"].to_string();
        assert!(warnings.contains(words), "{warnings}");
    }

    // A new verifier comes with a new secret.
    let change = json!({"verifier": "stripe", "secret": api_key});
    admin
        .assert_invalid("PATCH", "sources/code", change, "secret", "an API key")
        .await;

    let right = admin
        .ok(
            "POST",
            "sources/billing/secret",
            json!({"secret": "whsec_long_enough_for_no_warning"}),
        )
        .await;
    assert_eq!(right["warnings"], json!([]));
}

#[tokio::test]
async fn tokens_members_and_subscriptions_can_name_a_new_source_at_once() {
    let admin = Admin::open("push: {allow_destinations: [loopback]}").await;
    let verifier = json!({"type": "token", "from": "header:X-Pass"});
    admin
        .ok(
            "POST",
            "sources",
            json!({"name": "door", "verifier": verifier, "secret": SECRET}),
        )
        .await;

    admin
        .ok(
            "POST",
            "subscriptions",
            json!({"source": "door", "url": "http://127.0.0.1:9/"}),
        )
        .await;
    admin
        .ok(
            "POST",
            "tokens",
            json!({"name": "ci", "kind": "listener", "scopes": ["door"]}),
        )
        .await;

    let member = admin.app.user("member", "mem@example.com", &["door"]).await;
    let seen = admin
        .app
        .get(As::Browser(&member), "/api/sources/door")
        .await
        .json();
    assert_eq!(seen["status"], "active");
    assert!(seen["settings"].is_null());

    // The credential stays masked although the source no longer uses that header.
    let event = Stored {
        headers: &[("X-Pass", SECRET)],
        ..Stored::default()
    };
    admin.app.store("door", "1 minute", &[event]).await;
    admin.ok("GET", "events/door/1", Value::Null).await;

    admin
        .ok(
            "PATCH",
            "sources/door",
            json!({"verifier": "github", "erase_secrets": true}),
        )
        .await;
    assert!(
        admin
            .ok("GET", "events/door/1", Value::Null)
            .await
            .to_string()
            .contains("X-Pass")
    );
}

#[tokio::test]
async fn change_is_not_applied_until_every_running_service_has_it() {
    let admin = Admin::open("").await;
    let stuck = "insert into service_instances (id, service, version, config_hash, started_at,
             seen_at, revision)
        values (gen_random_uuid(), 'ingest', 'stuck', '', now(), now() + interval '1 hour', 0)";
    admin.app.db.execute(stuck, &[]).await;

    assert_eq!(admin.create("first").await["applied"], false);

    let dead = "update service_instances set seen_at = now() - interval '1 minute'
        where version = 'stuck'";
    admin.app.db.execute(dead, &[]).await;
    assert_eq!(admin.create("second").await["applied"], true);
}

#[tokio::test]
async fn change_is_not_applied_if_an_ingest_cannot_use_it() {
    let admin = Admin::open("").await;
    admin
        .app
        .db
        .execute(
            "alter table sources alter problem set default 'other keys'",
            &[],
        )
        .await;

    let created = admin
        .ok(
            "POST",
            "sources",
            json!({"name": "repo", "verifier": "github"}),
        )
        .await;

    assert_eq!(created["status"], "invalid");
    assert_eq!(created["applied"], false);
}

#[tokio::test]
async fn recover_needs_the_secret_again_and_its_key_ends_with_it() {
    let admin = Admin::open("").await;
    let recover =
        |hook: u8| json!({"with": "github", "organization": "acme", "hook": hook, "token": SECRET});
    let recovery_rows =
        "select count(recover_key) + (select count(*) from recoveries) from source_secrets";

    let new =
        json!({"name": "repo", "verifier": "github", "secret": SECRET, "recover": recover(1)});
    let shown = json!({"with": "github", "organization": "acme", "hook": 1});
    assert_eq!(
        admin.ok("POST", "sources", new).await["settings"]["recover"],
        shown
    );

    let mut other_key = recover(1);
    other_key["token"] = "other".into();
    for change in [recover(2), other_key, Value::Null] {
        admin
            .assert_invalid(
                "PATCH",
                "sources/repo",
                json!({"recover": change}),
                "secret",
                "again",
            )
            .await;
    }
    admin
        .assert_invalid(
            "PATCH",
            "sources/repo",
            json!({"secret": SECRET}),
            "secret",
            "not a setting",
        )
        .await;

    for (method, body) in [
        ("PATCH", json!({"recover": null, "secret": SECRET})),
        (
            "PATCH",
            json!({"verifier": {"preset": "github"}, "erase_secrets": true}),
        ),
        ("DELETE", Value::Null),
    ] {
        admin
            .ok(
                "PATCH",
                "sources/repo",
                json!({"recover": recover(2), "secret": SECRET}),
            )
            .await;

        let id = admin.ok("POST", "sources/repo/recover", json!({})).await["request_id"].take();
        assert_eq!(
            admin.ok("GET", "sources/repo", Value::Null).await["recovery"]["request_id"],
            id
        );
        assert_eq!(admin.text(recovery_rows).await, "2");
        assert!(
            !admin
                .text("select json_agg(sources) from sources")
                .await
                .contains(SECRET)
        );

        assert!(admin.ok(method, "sources/repo", body).await["settings"]["recover"].is_null());
        assert_eq!(admin.text(recovery_rows).await, "0");
        admin
            .assert_conflict("POST", "sources/repo/recover", json!({}), "no_recovery")
            .await;
    }

    let audit = admin.text("select json_agg(audit) from audit").await;
    assert!(
        audit.contains("source.recover")
            && audit.contains(r#""recover": false"#)
            && !audit.contains(SECRET)
    );
}

/// Settings with a combined verifier whose inner verifier has the secret under this key.
fn nested(key: &str) -> Value {
    json!({"verifier": {"combine": "any", "of": [{"preset": "github", key: SECRET}]}})
}

/// Changes that make a new source invalid, each with the field and the advice that its error names.
fn invalid_changes() -> Vec<(Value, &'static str, &'static str)> {
    vec![
        (json!({"name": "Big"}), "name", "lower-case"),
        (
            json!({"name": "hooks.system"}),
            "name",
            "belong to the relay",
        ),
        (json!({"name": "admin"}), "name", "reserved"),
        (json!({"name": null}), "name", "required"),
        (json!({"verifier": null}), "verifier", "missing"),
        (json!({"verifier": "gihub"}), "verifier", "github"),
        (json!({"retension": "7d"}), "retension", "retention"),
        (json!({"retention": "7"}), "retention", "duration"),
        (json!({"paused": SECRET}), "paused", "true or false"),
        (json!({"ack": {"body": "a\0"}}), "ack.body", "U+0000"),
        (
            json!({"ack": {"body": "a".repeat(17_000)}}),
            "ack",
            "too long",
        ),
        (
            json!({"secret_file": "/etc/passwd"}),
            "secret_file",
            "use hooks.yaml",
        ),
        (json!({"secrets": [SECRET]}), "secrets", "use hooks.yaml"),
        (
            json!({"recover": {"api_url": "https://a.example"}}),
            "recover.api_url",
            "use hooks.yaml",
        ),
        (
            json!({"recover": {"with": "stripe"}}),
            "recover.key",
            "missing",
        ),
        (
            json!({"recover": {"with": "stripe", "key": SECRET}}),
            "recover",
            "verifier: stripe",
        ),
        (nested("secret"), "verifier.of[0].secret", "use hooks.yaml"),
        (
            nested("secrets"),
            "verifier.of[0].secrets",
            "use hooks.yaml",
        ),
        (
            nested("key_api"),
            "verifier.of[0].key_api",
            "use hooks.yaml",
        ),
        (
            nested("key_set_url"),
            "verifier.of[0].key_set_url",
            "use hooks.yaml",
        ),
        (json!({"secret": ""}), "secret", "empty"),
        (json!({"secret": format!("{SECRET}\0")}), "secret", "U+0000"),
        (json!({"secret": SECRET.repeat(400)}), "secret", "8 KiB"),
        (
            json!({"verifier": "discord", "secret": SECRET}),
            "secret",
            "",
        ),
        (
            json!({"verifier": "publish", "secret": SECRET}),
            "secret",
            "no secret",
        ),
        (
            json!({"verifier": "discord", "generate_secret": true}),
            "generate_secret",
            "public key",
        ),
        (
            json!({"secret": SECRET, "generate_secret": true}),
            "generate_secret",
            "only one",
        ),
    ]
}

#[tokio::test]
async fn invalid_input_names_the_field_and_stores_nothing() {
    let admin = Admin::open("").await;

    for (change, field, advice) in invalid_changes() {
        let mut body = json!({"name": "new", "verifier": "github"});
        body.as_object_mut()
            .expect("an object")
            .extend(change.as_object().expect("an object").clone());
        admin
            .assert_invalid("POST", "sources", body, field, advice)
            .await;
    }
    assert_eq!(admin.text("select count(*) from sources").await, "0");

    admin.create("new").await;
    admin
        .assert_invalid(
            "PATCH",
            "sources/new",
            json!({"name": "other"}),
            "name",
            "cannot be changed",
        )
        .await;
    admin
        .assert_invalid(
            "PATCH",
            "sources/new",
            json!({"verifier": null}),
            "verifier",
            "missing",
        )
        .await;
    admin
        .assert_invalid(
            "POST",
            "sources/new/secret",
            json!({}),
            "secret",
            "required",
        )
        .await;
    let long = json!({"secret": SECRET, "overlap_seconds": 31 * 86_400});
    admin
        .assert_invalid(
            "POST",
            "sources/new/secret",
            long,
            "overlap_seconds",
            "30 days",
        )
        .await;

    for name in ["unknown", "a%00b"] {
        let response = admin
            .call("DELETE", &format!("sources/{name}"), Value::Null)
            .await;
        assert_eq!(response.status, 404);
    }
}

#[tokio::test]
async fn generated_secret_fits_the_scheme_and_is_shown_once() {
    let admin = Admin::open("").await;

    for verifier in [
        "github",
        "standard_webhooks",
        "bearer",
        "generic_basic",
        "adyen",
    ] {
        let new = json!({"name": verifier, "verifier": verifier, "generate_secret": true});
        let created = admin.ok("POST", "sources", new).await;

        assert_eq!(created["status"], "active");
        let secret = created["secret"].as_str().expect("a secret");
        let response = admin
            .call("GET", &format!("sources/{verifier}"), Value::Null)
            .await;
        assert!(!response.text().contains(secret));
    }
}
