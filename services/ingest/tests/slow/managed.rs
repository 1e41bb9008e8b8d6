//! Managed sources. The tests write their rows as the inspector does, and wait for the reported
//! revision.

use crate::support::managed::{
    MANAGED_SECRET, NEXT_SECRET, assert_retry_later, create, create_github, keys, send, set_secret,
    start, start_on, wait_for, wait_until_applied,
};
use crate::support::{SECRET, event_count, hub, post};
use hooks_core::ExposeSecret as _;
use hooks_core::secrets::sealed::SecretLocation;
use hooks_core::sources::{SecretBinding, SecretField, fingerprint};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, sign, until};
use hooks_verify::{Verifier, VerifierSettings, presets};
use serde_json::json;
use std::time::{Duration, Instant};

async fn problem(db: &TestDb, name: &str) -> Option<String> {
    db.query_one("select problem from sources where name = $1", &[&name])
        .await
        .get(0)
}

#[tokio::test]
async fn copied_secret_changed_verifier_and_invalid_settings_disable_only_their_source() {
    let relay = start().await;
    let db = &relay.db;
    for name in ["good", "copy", "edited", "broken"] {
        create_github(db, name, json!({"retention": "7d"})).await;
    }
    create(db, "unknown", json!("nonsense"), json!({})).await;
    wait_until_applied(db).await;

    for change in [
        "update source_secrets
         set signing = (select signing from source_secrets where source = 'good')
         where source = 'copy'",
        r#"update sources set verifier = '"gitea"' where name = 'edited'"#,
        r#"update sources set settings = '{"retention": "soon"}' where name = 'broken'"#,
    ] {
        db.execute(change, &[]).await;
    }
    wait_until_applied(db).await;

    for (name, reason) in [
        ("copy", "decrypt"),
        ("edited", "decrypt"),
        ("broken", "retention"),
        ("unknown", "nonsense"),
    ] {
        assert_retry_later(&send(&relay, name, MANAGED_SECRET).await, "misconfigured");
        assert_eq!(event_count(&relay, name).await, 0);
        let problem = problem(db, name).await.expect("a reason");
        assert!(
            problem.contains(reason) && !problem.contains(MANAGED_SECRET),
            "{name}: {problem}"
        );
    }

    assert_eq!(
        db.query("select from sources where retention = '7 days'", &[])
            .await
            .len(),
        4
    );
    assert_eq!(send(&relay, "good", MANAGED_SECRET).await.status, 200);
    assert_eq!(problem(db, "good").await, None);
    assert_eq!(send(&relay, "hub", SECRET).await.status, 200);

    set_secret(db, "copy", NEXT_SECRET, 0.0).await;
    wait_until_applied(db).await;
    assert_eq!(send(&relay, "copy", NEXT_SECRET).await.status, 200);
    assert_eq!(problem(db, "copy").await, None);
}

#[tokio::test]
async fn unknown_names_get_503_until_the_first_load_and_an_outage_keeps_the_snapshot() {
    let db = TestDb::create().await;
    create_github(&db, "repo", json!({})).await;
    let proxy = Proxy::to_database(&db.url_for("ingest")).await;
    proxy.refuse().await;
    let url = proxy.url(&db.url_for("ingest"));
    let relay = start_on(db, &url).await;

    for name in ["repo", "nobody"] {
        assert_retry_later(&send(&relay, name, MANAGED_SECRET).await, "not loaded");
    }
    assert_eq!(
        send(&relay, "hub", "wrong").await.status,
        401,
        "sources of the file need no load"
    );

    relay
        .ingest()
        .wait_log("cannot read the managed sources", TIMEOUT)
        .await;
    proxy.pass().await;
    relay.ingest().wait_ready(TIMEOUT).await;
    assert_eq!(send(&relay, "repo", MANAGED_SECRET).await.status, 200);

    proxy.refuse().await;
    proxy.cut().await;
    let failures = || {
        relay
            .ingest()
            .logs()
            .matches("cannot read the managed sources")
            .count()
    };
    until(TIMEOUT, "a second failed poll", async || failures() >= 2).await;

    relay.ingest().signal(Signal::Hup);
    relay
        .ingest()
        .wait_log("configuration read again", TIMEOUT)
        .await;
    assert_eq!(send(&relay, "repo", "wrong").await.status, 401);
    assert_eq!(send(&relay, "nobody", MANAGED_SECRET).await.status, 404);

    proxy.pass().await;
    until(TIMEOUT, "an event to be stored", async || {
        send(&relay, "repo", MANAGED_SECRET).await.status == 200
    })
    .await;
}

#[tokio::test]
async fn change_does_not_hide_the_problem_of_an_ingest_with_other_keys() {
    let relay = start().await;
    let db = &relay.db;
    wait_until_applied(db).await;

    let reported = r#"insert into sources (name, verifier, problem)
        values ('repo', '"github"', 'other keys')"#;
    db.execute(reported, &[]).await;
    wait_until_applied(db).await;
    assert_eq!(problem(db, "repo").await.as_deref(), Some("other keys"));

    relay.ingest().signal(Signal::Hup);
    wait_for(
        db,
        "select from sources where name = 'repo' and problem is null",
    )
    .await;
}

#[tokio::test]
async fn variables_in_settings_are_not_expanded() {
    let relay = start().await;
    let ack = json!({"ack": {"status": 200, "content_type": "text/plain", "body": "${HOME}"}});
    create_github(&relay.db, "repo", ack).await;
    wait_until_applied(&relay.db).await;

    let response = send(&relay, "repo", MANAGED_SECRET).await;
    assert_eq!((response.status, response.text()), (200, "${HOME}".into()));
}

#[tokio::test]
async fn explanations_do_not_mix_managed_secrets_with_others() {
    let relay = start().await;
    let db = &relay.db;
    create_github(db, "first", json!({})).await;
    create(db, "second", json!("github"), json!({})).await;
    set_secret(db, "second", NEXT_SECRET, 0.0).await;
    wait_until_applied(db).await;

    let cases = [
        ("first", SECRET, "hub"),
        ("second", MANAGED_SECRET, "first"),
        ("hub", MANAGED_SECRET, "first"),
    ];
    for (source, secret, owner) in cases {
        assert_eq!(send(&relay, source, secret).await.status, 401);

        let (certain, reasons) = until(TIMEOUT, "the explanation", async || {
            let sql = "select certain, array_to_string(reasons, ' ') from rejected_requests
                 where source = $1";
            db.query(sql, &[&source])
                .await
                .first()
                .map(|row| (row.get::<_, bool>(0), row.get::<_, String>(1)))
        })
        .await;
        assert!(
            !certain && !reasons.contains(&format!("`{owner}`")),
            "{source}: {reasons}"
        );
    }

    wait_for(
        db,
        "select from source_rejections where source = 'first' and last_reason = 'bad_signature'",
    )
    .await;
}

/// Returns the decrypted secrets of `billing` that ingest has stored for renewing signatures.
async fn renewal_secrets(db: &TestDb) -> Option<String> {
    let sql = "select for_renewal from source_secrets
        where source = 'billing' and for_renewal is not null";
    let sealed: Vec<u8> = db.query(sql, &[]).await.first()?.get(0);

    let secrets = keys()
        .open(&sealed, SecretLocation::for_renewal("billing"))
        .ok()?;
    Some(secrets.expose_secret().to_owned())
}

#[tokio::test]
async fn secrets_for_renewal_follow_a_rotation_and_end_with_the_source() {
    let relay = start().await;
    let db = &relay.db;
    create(db, "billing", json!("stripe"), json!({})).await;
    set_secret(db, "billing", MANAGED_SECRET, 0.0).await;
    wait_until_applied(db).await;

    let subscribe = "insert into subscriptions (id, name, source, url, secret, created_by)
        values ('sub_1', 'shop', 'billing', 'https://example.com/', '', 'test')";
    db.execute(subscribe, &[]).await;

    until(TIMEOUT, "the secret", async || {
        renewal_secrets(db)
            .await
            .is_some_and(|text| text.contains(MANAGED_SECRET))
    })
    .await;

    set_secret(db, "billing", NEXT_SECRET, 0.0).await;
    let is_rotated = |text: String| text.contains(NEXT_SECRET) && !text.contains(MANAGED_SECRET);
    until(TIMEOUT, "the new secret", async || {
        renewal_secrets(db).await.is_some_and(is_rotated)
    })
    .await;

    db.execute(
        "update sources set deleted_at = now() where name = 'billing'",
        &[],
    )
    .await;
    wait_until_applied(db).await;
    until(TIMEOUT, "no secret", async || {
        renewal_secrets(db).await.is_none()
    })
    .await;
}

#[tokio::test]
async fn change_compiles_only_its_source() {
    let relay = start().await;

    // Each compilation logs the source's warnings.
    let weak = json!({"type": "token", "from": "header:X-Pass"});
    for name in ["first", "second", "third"] {
        create(&relay.db, name, weak.clone(), json!({})).await;
        relay
            .ingest()
            .wait_log(&format!("sources.{name}:"), TIMEOUT)
            .await;
    }

    let count = |name: &str| {
        relay
            .ingest()
            .logs()
            .matches(&format!("sources.{name}:"))
            .count()
    };
    assert_eq!(count("first"), count("second"));
}

#[test]
fn every_preset_compiles_without_a_secret() {
    for preset in presets() {
        let settings = VerifierSettings {
            verifier: json!(preset.name),
            ..VerifierSettings::default()
        };
        let is_complete = Verifier::compile(&settings).is_ok();

        match Verifier::compile(&VerifierSettings {
            secret_is_optional: true,
            ..settings
        }) {
            Ok(compiled) => assert_eq!(
                compiled.verifier.needs_secret(),
                !is_complete,
                "{}",
                preset.name
            ),
            Err(errors) => {
                assert!(
                    errors.iter().all(|error| !error.key.starts_with("secret")),
                    "{}",
                    preset.name
                )
            }
        }
    }
}

/// Ingest is cut off when the changes happen, so it learns of them together with the database's
/// return.
#[tokio::test]
async fn held_webhooks_are_dropped_if_their_source_is_deleted_or_their_secret_withdrawn() {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let sources = ["deleted", "withdrawn", "rotated"];
    for name in sources {
        create_github(&db, name, json!({})).await;
    }
    let proxy = Proxy::to_database(&url).await;
    let relay = start_on(db, &proxy.url(&url)).await;
    relay.ingest().wait_ready(TIMEOUT).await;

    proxy.refuse().await;
    proxy.cut().await;
    let responses =
        futures_util::future::join_all(sources.map(|source| send(&relay, source, MANAGED_SECRET)))
            .await;
    for response in &responses {
        assert_retry_later(response, "not known to be stored");
    }

    relay
        .db
        .execute(
            "update sources set deleted_at = now() where name = 'deleted'",
            &[],
        )
        .await;
    set_secret(&relay.db, "withdrawn", NEXT_SECRET, 0.0).await;
    set_secret(&relay.db, "rotated", NEXT_SECRET, 3600.0).await;
    proxy.pass().await;

    let report = crate::support::holding::report(&relay.db).await;
    assert_eq!(report["data"]["stored"], json!(1));
    assert_eq!(report["data"]["dropped"], json!(2));
    assert_eq!(
        futures_util::future::join_all(sources.map(|source| event_count(&relay, source))).await,
        [0, 0, 1]
    );
}

/// The inspector has the encryption key, so it can store any key for a source's settings.
#[tokio::test]
async fn swapped_key_stops_recovery_but_not_webhooks() {
    let relay = start().await;
    let token = fingerprint(&"own".into());
    let recover = json!({"with": "github", "organization": "a", "hook": 1, "token": token});
    let binding = SecretBinding::new("repo", r#""github""#).with_recover(Some(&recover));
    create(
        &relay.db,
        "repo",
        json!("github"),
        json!({"recover": recover}),
    )
    .await;

    for (sql, field, value) in [
        (
            "select set_recover_key('repo', $1)",
            SecretField::RecoverKey,
            "swapped",
        ),
        (
            "select add_source_secret('repo', $1, 0)",
            SecretField::Secret,
            MANAGED_SECRET,
        ),
    ] {
        relay
            .db
            .execute(sql, &[&binding.seal(&keys(), field, &value.into())])
            .await;
    }

    wait_for(
        &relay.db,
        "select from recoveries where problem like '%set `recover` again'",
    )
    .await;
    assert_eq!(send(&relay, "repo", MANAGED_SECRET).await.sequence(), 1);
}

#[tokio::test]
async fn webhook_waits_for_the_first_load() {
    let db = TestDb::create().await;
    create_github(&db, "repo", json!({})).await;
    let proxy = Proxy::to_database(&db.url_for("ingest")).await;
    proxy.delay_by(Duration::from_millis(20));
    let url = proxy.url(&db.url_for("ingest"));

    let began = Instant::now();
    let relay = start_on(db, &url).await;
    let response = send(&relay, "repo", MANAGED_SECRET).await;

    // On an overloaded machine, the load can outlast the wait.
    let has_waited_in_full = began.elapsed() >= Duration::from_secs(3);
    assert!(
        response.status == 200 || has_waited_in_full,
        "{}",
        response.text()
    );
}

#[tokio::test]
async fn secret_without_an_overlap_revokes_the_one_from_a_handshake() {
    let relay = start().await;
    create(&relay.db, "task", json!("asana"), json!({})).await;
    wait_until_applied(&relay.db).await;

    let handshake = async || {
        relay
            .post_signed(
                "task",
                &vec![("X-Hook-Secret".into(), MANAGED_SECRET.into())],
                b"",
            )
            .await
            .status
    };
    let signed_with = async |secret: &str| {
        let signature = hex::encode(sign::hmac_sha256(secret.as_bytes(), b"{}"));
        relay
            .post_signed("task", &vec![("X-Hook-Signature".into(), signature)], b"{}")
            .await
            .status
    };

    assert_eq!(handshake().await, 204);

    set_secret(&relay.db, "task", NEXT_SECRET, 0.0).await;
    wait_until_applied(&relay.db).await;
    until(TIMEOUT, "the captured secret to be rejected", async || {
        signed_with(MANAGED_SECRET).await == 401
    })
    .await;
    assert_eq!(handshake().await, 401);
    assert_eq!(signed_with(NEXT_SECRET).await, 200);
}

#[tokio::test]
async fn events_are_published_and_credential_locations_are_recorded() {
    let relay = start().await;
    let db = &relay.db;
    create(db, "app", json!("publish"), json!({})).await;
    create(
        db,
        "key",
        json!({"type": "token", "from": "header:X-Pass"}),
        json!({}),
    )
    .await;
    let token = "hk_publisher_of_the_tests_0000000000000000000";
    db.add_token(token, "publish", &["app"]).await;
    wait_until_applied(db).await;

    let bearer = format!("Bearer {token}");
    let event = request(
        "POST",
        "/publish/app",
        &[("Authorization", &bearer)],
        br#"{"type": "a", "data": 1}"#,
    );
    let response = exchange(relay.address(Program::Ingest), &event).await;
    assert_eq!(response.status, 200);

    let webhook = post("app", &hub("d", b"1"), b"1");
    let response = exchange(relay.address(Program::Ingest), &webhook).await;
    assert_ne!(response.status / 100, 2);

    assert_eq!(event_count(&relay, "app").await, 1);
    let with_location = "select from sources where credentials = '{header:X-Pass}'";
    assert_eq!(db.query(with_location, &[]).await.len(), 1);
}
