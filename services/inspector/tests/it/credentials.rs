//! Tests how credentials, certificates and scripts of subscriptions are saved and shown.

use crate::test_app::{As, Browser, Stored, TestApp};
use base64::Engine as _;
use hooks_core::ExposeSecret as _;
use hooks_core::secrets::sealed::Keyring;
use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::RawResponse;
use hooks_testkit::process::{Service, run};
use hooks_testkit::relay::{KEYS, Program};
use serde_json::{Value, json};

const URL: &str = "https://127.0.0.1:9/in";
const SUBSCRIPTIONS: &str = "/api/push-subscriptions";
const SCRIPT: &str = "function handler(webhook) { /* script-marker */ return webhook; }";

/// The inspector as a process, so that it runs scripts and has a log, and an administrator's token.
struct InspectorProcess {
    app: TestApp,
    inspector: Service,
    token: String,
    _config: ConfigFile,
}

impl InspectorProcess {
    async fn start() -> Self {
        let mut app = TestApp::open().await;
        app.store("alpha", "1 hour", &[Stored::default()]).await;

        let config = ConfigFile::write(&format!(
            "database_url: {}\npush: {{allow_destinations: [loopback]}}\n\
             sources:\n  alpha: {{verifier: github}}\n",
            app.db.url_for("inspector")
        ));
        let launch = Program::Inspector.launch(&config);
        // At this level, the driver logs the parameters of every statement.
        let launch = launch.env("HOOKS_LOG_LEVEL", "trace,tokio_postgres::query=debug");
        let inspector = launch.start_ready(TIMEOUT).await;
        app.running.skeleton.address = inspector.address().await;

        let token = app.admin_token().await;
        Self {
            app,
            inspector,
            token,
            _config: config,
        }
    }

    async fn call(&self, method: &str, path: &str, body: Value) -> RawResponse {
        self.app
            .call(As::Token(&self.token), method, path, body)
            .await
    }

    /// Creates a subscription and returns its path.
    async fn create(&self, settings: Value) -> String {
        let created = self
            .call("POST", SUBSCRIPTIONS, new_subscription(settings))
            .await;
        assert_eq!(created.status, 201, "{}", created.text());
        format!(
            "{SUBSCRIPTIONS}/{}",
            created.json()["id"].as_str().expect("an id")
        )
    }

    /// Sends a change and returns the names of the settings that differ.
    async fn patch(&self, path: &str, changes: Value) -> Value {
        let response = self.call("PATCH", path, changes).await;
        assert_eq!(response.status, 200, "{}", response.text());
        response.json()["changed"].clone()
    }

    /// The settings of the only subscription, decrypted.
    async fn stored(&self, key: &str) -> Value {
        let row = self
            .app
            .db
            .query_one("select id, encrypted_settings from push_subscriptions", &[])
            .await;
        let keyring = Keyring::parse(&key.into()).expect("a key");
        json!(
            hooks_push_api::encrypted_settings::open(&keyring, row.get(0), row.get(1))
                .expect("settings")
        )
    }
}

/// Completes settings to the body that creates a subscription of `alpha`.
fn new_subscription(mut settings: Value) -> Value {
    settings["source"] = "alpha".into();
    settings
        .as_object_mut()
        .expect("an object")
        .entry("url")
        .or_insert(URL.into());
    settings
}

fn oauth2(token_url: &str, secret: &str) -> Value {
    json!({"token_url": token_url, "client_id": "relay", "client_secret": secret})
}

/// A certificate and its key.
fn identity() -> (String, String) {
    let created = rcgen::generate_simple_self_signed(["client".to_owned()]).expect("a certificate");
    (created.cert.pem(), created.signing_key.serialize_pem())
}

#[track_caller]
fn assert_rejected(response: &RawResponse, status: u16, parts: &[&str]) {
    let text = response.text();
    assert!(
        response.status == status && parts.iter().all(|part| text.contains(part)),
        "{parts:?}: {text}"
    );
    assert!(!text.contains("hunter2"), "{text}");
}

/// Every row of every table, as a dump has it: `bytea` is hex.
async fn dump(db: &TestDb) -> String {
    let mut dump = String::new();
    let tables = "select format('%I.%I', schemaname, tablename) from pg_tables
        where schemaname like 'hooks%'";
    for table in db.query(tables, &[]).await {
        let rows = db
            .query(
                &format!("select t::text from {} t", table.get::<_, &str>(0)),
                &[],
            )
            .await;
        dump.extend(rows.iter().map(|row| row.get::<_, &str>(0)));
    }
    dump
}

/// Whether `text` has the value as text, in hex, or as the list of bytes that the driver logs.
fn reveals(text: &str, value: &str) -> bool {
    let bytes = format!("{:?}", value.as_bytes());
    [value, &hex::encode(value), bytes.trim_matches(['[', ']'])]
        .iter()
        .any(|form| text.contains(form))
}

/// Returns all that an administrator is shown about a subscription, and asserts that the same
/// pages show no encrypted setting to a member.
async fn visit_pages(app: &TestApp, admin: &Browser, member: &Browser, id: &str) -> String {
    let mut responses = String::new();
    for page in [
        SUBSCRIPTIONS,
        &format!("{SUBSCRIPTIONS}/{id}"),
        "/",
        "/push",
        &format!("/push/{id}"),
        &format!("/push/{id}/settings"),
        "/audit",
        "/api/audit",
    ] {
        let response = app.get(As::Browser(admin), page).await;
        assert_eq!(response.status, 200, "{page}");
        responses += &response.text();

        let text = app.get(As::Browser(member), page).await.text();
        for hidden in [
            "X-Api-Key",
            "127.0.0.1:8",
            "script-marker",
            "CERTIFICATE",
            "hunter2",
        ] {
            assert!(!text.contains(hidden), "{page} shows {hidden} to a member");
        }
    }
    responses
}

/// Asserts that secrets appear nowhere, and that other encrypted settings appear only in responses.
fn assert_nothing_leaked(tables: &str, logs: &str, responses: &str, private_key: &str) {
    // The search finds values that are not encrypted, also in hex.
    assert!(reveals(tables, "plain-body") && !tables.contains("plain-body"));
    for text in [tables, logs, responses] {
        assert!(reveals(text, "plain-name"));
    }

    let basic = base64::engine::general_purpose::STANDARD.encode("user-marker:hunter2-password");
    let key_line = private_key.lines().nth(2).expect("a line");
    for secret in ["hunter2", key_line, &basic] {
        for (place, text) in [("tables", tables), ("logs", logs), ("responses", responses)] {
            assert!(!reveals(text, secret), "{secret} is in the {place}");
        }
    }

    for encrypted in ["user-marker", "script-marker", "X-Api-Key"] {
        assert!(
            !reveals(tables, encrypted) && !reveals(logs, encrypted),
            "{encrypted}"
        );
    }
}

#[tokio::test]
async fn secrets_appear_in_no_response_page_log_or_table() {
    let process = InspectorProcess::start().await;
    let app = &process.app;
    let (cert, key) = identity();
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "1 minute", &[Stored::with_body(b"plain-body")])
        .await;

    let body = new_subscription(json!({
        "name": "plain-name", "headers": {"X-Api-Key": "hunter2-header"}, "transform": SCRIPT,
        "basic_auth": {"username": "user-marker", "password": "hunter2-password"},
        "tls": {"cert": cert, "key": key},
    }));
    let headers = [
        ("Content-Type", "application/json"),
        ("Idempotency-Key", "once"),
    ];
    let create = async || {
        app.send(
            As::Token(&process.token),
            "POST",
            SUBSCRIPTIONS,
            &headers,
            body.to_string().as_bytes(),
        )
        .await
    };

    let created = create().await;
    let repeated = create().await;

    assert_eq!(created.status, 201);
    assert_eq!(created.text(), repeated.text());
    let shown = created.json();
    assert_eq!(shown["headers"], json!({"X-Api-Key": "***"}));
    assert_eq!(
        shown["basic_auth"],
        json!({"username": "user-marker", "password": "***"})
    );
    assert_eq!(
        shown["tls"],
        json!({"ca": null, "cert": cert, "key": "***"})
    );
    assert_eq!(shown["transform"], SCRIPT);

    let mut tables = dump(&app.db).await;

    let id = shown["id"].as_str().expect("an id");
    let path = format!("{SUBSCRIPTIONS}/{id}");
    let mut client = oauth2("https://127.0.0.1:8/token", "hunter2-client");
    client["params"] = json!({"assertion": "hunter2-parameter"});
    let change = json!({"basic_auth": null, "oauth2": client, "tls": {"cert": cert, "key": key}});
    let changed = process.call("PATCH", &path, change).await;
    assert_eq!(changed.json()["oauth2"]["client_secret"], "***");

    let rotated = process
        .call("POST", &format!("{path}/rotate-secret"), json!({}))
        .await;
    assert_eq!(rotated.json()["headers"], shown["headers"]);

    let mut responses = [created, changed, rotated]
        .map(|response| response.text())
        .concat();
    responses += &visit_pages(app, &ada, &member, id).await;

    let seen = app.get(As::Browser(&member), &path).await.json();
    assert_eq!(
        seen["encrypted_names"],
        json!(["headers", "oauth2", "tls", "transform"])
    );

    let response = app
        .call(
            As::Browser(&member),
            "PATCH",
            &path,
            json!({"transform": SCRIPT}),
        )
        .await;
    assert_eq!(response.status, 403);

    let audited = app
        .db
        .query_one(
            "select details::text from audit where action = 'push.update'",
            &[],
        )
        .await;
    assert_eq!(
        audited.get::<_, &str>(0),
        r#"{"oauth2": "***", "basic_auth": null}"#
    );

    tables += &dump(&app.db).await;
    hooks_testkit::until(TIMEOUT, "the name in the log", async || {
        reveals(&process.inspector.logs(), "plain-name")
    })
    .await;
    let logs = process.inspector.logs();
    assert_nothing_leaked(&tables, &logs, &responses, &key);
}

#[tokio::test]
async fn mask_keeps_a_secret_unless_it_would_go_to_a_new_origin() {
    let process = InspectorProcess::start().await;
    let token_url = "https://127.0.0.1:8/token";
    let path = process
        .create(json!({"headers": {"X-Key": "hunter2"}, "oauth2": oauth2(token_url, "hunter2")}))
        .await;

    let kept = json!({
        "url": format!("{URL}/2"),
        "headers": {"x-key": "***", "B": "b"},
        "oauth2": oauth2(token_url, "***"),
    });
    assert_eq!(process.patch(&path, kept).await, json!(["headers", "url"]));
    let stored = process.stored(KEYS).await;
    assert_eq!(stored["headers"], json!({"B": "b", "x-key": "hunter2"}));
    assert_eq!(stored["oauth2"]["client_secret"], "hunter2");

    let moved = "https://127.0.0.1:7/in";
    for (changes, parts) in [
        (
            json!({"url": moved}),
            ["headers.x-key", "oauth2.client_secret", "new origin"],
        ),
        (
            json!({"url": "http://127.0.0.1:9/in", "headers": {"B": "***"}}),
            ["headers.B", "`url`", "new origin"],
        ),
        (
            json!({"oauth2": oauth2(moved, "***")}),
            ["oauth2.client_secret", "`token_url`", "new origin"],
        ),
        (
            json!({"headers": {"C": "***"}}),
            ["headers.C", "***", "none is stored"],
        ),
    ] {
        assert_rejected(&process.call("PATCH", &path, changes).await, 400, &parts);
    }

    // The database also rejects a new URL with the same credentials.
    let client = process.app.db.client_for("inspector").await;
    let error = client
        .execute(
            "update hooks_relay.push_subscriptions set url = $1",
            &[&moved],
        )
        .await;
    assert!(
        format!("{error:?}").contains("has encrypted settings"),
        "{error:?}"
    );
    assert_eq!(process.stored(KEYS).await, stored);

    process
        .patch(
            &path,
            json!({"url": moved, "headers": {"X-Key": "new"}, "oauth2": null}),
        )
        .await;
    assert_eq!(
        process.stored(KEYS).await["headers"],
        json!({"X-Key": "new"})
    );
}

/// OAuth 2 settings whose token URL has this port.
fn oauth2_at(port: u16, params: Value) -> Value {
    let mut client = oauth2(&format!("https://127.0.0.1:{port}/token"), "chosen");
    client["params"] = params;
    client
}

#[tokio::test]
async fn new_token_url_gets_no_stored_key_or_parameter() {
    let process = InspectorProcess::start().await;
    let (cert, key) = identity();
    let tls = json!({"cert": cert, "key": key});
    let path = process.create(json!({"tls": tls})).await;
    let params = json!({"A": "hunter2-upper", "a": "hunter2-lower"});
    let masks = json!({"A": "***", "a": "***"});

    let first = process
        .call("PATCH", &path, json!({"oauth2": oauth2_at(8, json!({}))}))
        .await;
    assert_rejected(&first, 400, &["tls.key", "`token_url`", "new origin"]);

    process
        .patch(
            &path,
            json!({"oauth2": oauth2_at(8, params.clone()), "tls": tls}),
        )
        .await;
    assert_eq!(
        process
            .patch(&path, json!({"oauth2": oauth2_at(8, masks.clone())}))
            .await,
        json!([])
    );

    let moved = process
        .call("PATCH", &path, json!({"oauth2": oauth2_at(7, masks)}))
        .await;
    assert_rejected(&moved, 400, &["tls.key", "oauth2.params.a", "`token_url`"]);
    assert_eq!(process.stored(KEYS).await["oauth2"]["params"], params);
}

#[tokio::test]
async fn edit_cannot_send_the_signing_secret_to_a_new_recipient() {
    let process = InspectorProcess::start().await;
    let path = process.create(json!({"signing": "gitlab"})).await;
    let moved = "https://127.0.0.1:7/in";

    assert_eq!(
        process
            .patch(&path, json!({"url": format!("{URL}/2")}))
            .await,
        json!(["url"])
    );

    assert_rejected(
        &process.call("PATCH", &path, json!({"url": moved})).await,
        400,
        &["signing secret itself"],
    );

    process
        .patch(&path, json!({"url": moved, "signing": "hooks"}))
        .await;
    let back = process
        .call("PATCH", &path, json!({"signing": "gitlab"}))
        .await;
    assert_rejected(&back, 400, &["signing secret itself"]);
}

#[tokio::test]
async fn dry_run_compares_secrets_and_saves_nothing() {
    let process = InspectorProcess::start().await;
    let path = process
        .create(json!({"headers": {"X-Key": "hunter2"}}))
        .await
        + "?dry_run=1";
    let state = "select concat(s, (select count(*) from audit)) from push_subscriptions s";
    let before: String = process.app.db.query_one(state, &[]).await.get(0);

    let same = json!({"url": URL, "headers": {"X-Key": "hunter2"}, "tls": {}, "transform": null});
    assert_eq!(process.patch(&path, same).await, json!([]));

    let other = json!({"headers": {"X-Key": "other"}, "where": "type=a", "preserve_path": true});
    assert_eq!(
        process.patch(&path, other).await,
        json!(["headers", "preserve_path", "where"])
    );

    assert_rejected(
        &process
            .call("PATCH", &path, json!({"transform": "("}))
            .await,
        400,
        &["transform"],
    );

    let after: String = process.app.db.query_one(state, &[]).await.get(0);
    assert_eq!(after, before);
}

#[tokio::test]
async fn invalid_settings_are_rejected_when_created_and_when_edited() {
    let process = InspectorProcess::start().await;
    let path = process.create(json!({})).await;
    let (cert, _) = identity();
    let (_, other_key) = identity();

    for (settings, part) in [
        (
            json!({"url": "https://u:hunter2@example.com/"}),
            "--basic-auth",
        ),
        (
            json!({"basic_auth": "u:hunter2"}),
            "basic_auth: must be a mapping",
        ),
        (
            json!({"basic_auth": {"username": "u", "password": "***"}}),
            "basic_auth.password",
        ),
        (json!({"headers": {"Host": "hunter2"}}), "headers.Host"),
        (
            json!({"oauth2": oauth2("http://169.254.169.254/", "hunter2")}),
            "oauth2.token_url: 169.254",
        ),
        (json!({"tls": {"ca": "hunter2"}}), "tls.ca"),
        (json!({"tls": {"cert": cert, "key": "hunter2"}}), "tls.key"),
        (json!({"tls": {"cert": cert, "key": other_key}}), "tls.key"),
        (
            json!({"transform": "\nfunction handler( {"}),
            "transform: line 2",
        ),
        (json!({"transform": "const a = 1;"}), "handler"),
        (json!({"transform": " ".repeat(65_537)}), "64 KiB"),
    ] {
        assert_rejected(
            &process
                .call("POST", SUBSCRIPTIONS, new_subscription(settings.clone()))
                .await,
            400,
            &[part],
        );
        assert_rejected(&process.call("PATCH", &path, settings).await, 400, &[part]);
    }
}

#[tokio::test]
async fn deleted_subscription_keeps_no_credentials() {
    let process = InspectorProcess::start().await;
    let path = process
        .create(json!({"headers": {"X-Key": "hunter2"}}))
        .await;

    assert_eq!(process.call("DELETE", &path, Value::Null).await.status, 204);

    let left = process
        .app
        .db
        .query(
            "select from push_subscriptions where encrypted_settings is not null",
            &[],
        )
        .await;
    assert!(left.is_empty());
}

#[tokio::test]
async fn settings_that_cannot_be_decrypted_hide_nothing_and_can_be_replaced() {
    let process = InspectorProcess::start().await;
    let broken = process
        .create(json!({"name": "a", "headers": {"A": "a"}, "transform": SCRIPT}))
        .await;
    process
        .create(json!({"name": "b", "headers": {"B": "b"}}))
        .await;
    let copy = "update push_subscriptions
        set encrypted_settings = (select encrypted_settings from push_subscriptions
            where name = 'b')";
    process.app.db.execute(copy, &[]).await;

    let listed = process.call("GET", SUBSCRIPTIONS, Value::Null).await.json();
    let headers: Vec<_> = listed["items"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|one| &one["headers"])
        .collect();
    assert_eq!(headers, [&Value::Null, &json!({"B": "***"})]);

    let response = process.call("GET", &broken, Value::Null).await;
    assert!(response.text().contains("cannot decrypt"));

    assert_rejected(
        &process
            .call("PATCH", &broken, json!({"headers": null}))
            .await,
        409,
        &["headers, transform"],
    );

    let replaced = process
        .patch(&broken, json!({"headers": {"A": "new"}, "transform": null}))
        .await;
    assert_eq!(replaced, json!(["headers", "transform"]));
    assert_eq!(
        process.call("GET", &broken, Value::Null).await.json()["headers"],
        json!({"A": "***"})
    );
}

#[tokio::test]
async fn reencrypt_covers_the_settings() {
    let process = InspectorProcess::start().await;
    process
        .create(json!({"headers": {"X-Key": "hunter2"}}))
        .await;

    let new_key = Keyring::mint("k2").expose_secret().to_owned();
    let url = process.app.db.url();
    let both = format!("{new_key},{}", KEYS);
    let env = [
        ("HOOKS_DATABASE_URL", url.as_str()),
        ("HOOKS_SECRET_KEYS", &both),
    ];
    run("hooksctl", &["admin", "reencrypt"], &env, b"")
        .await
        .expect_success();

    assert_eq!(
        process.stored(&new_key).await["headers"],
        json!({"X-Key": "hunter2"})
    );
}
