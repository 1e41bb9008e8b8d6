//! Profiles, and where their tokens go if the inspector is hostile.

use crate::support::relay::assert_says;
use hooks_testkit::process::{Output, run};
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use serde_json::json;
use tempfile::TempDir;

struct User(TempDir);

impl User {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    async fn run(&self, command: &str, env: &[(&str, &str)]) -> Output {
        let home = self.0.path().display().to_string();
        let args = command.split(' ').collect::<Vec<_>>();
        run(
            "hooksctl",
            &args,
            &[env, &[("XDG_CONFIG_HOME", home.as_str())]].concat(),
            b"",
        )
        .await
    }
}

/// Lets a server act as an inspector that grants `token` at once.
fn offer(inspector: &Receiver, token: &str, subscribe: &str) {
    let codes = json!({
        "device_code": "d", "user_code": "u",
        "verification_uri": "", "verification_uri_complete": "",
        "interval": 1, "expires_in": 60, "subscribe_url": subscribe,
    });
    inspector.respond(
        "/api/auth/device/start",
        Script::status(200).body(codes.to_string()),
    );
    inspector.respond(
        "/api/auth/device/poll",
        Script::status(200).body(json!({"token": token}).to_string()),
    );
}

fn tokens(server: &Receiver) -> Vec<String> {
    let requests = server.requests();
    let mut all: Vec<_> = requests
        .iter()
        .filter_map(|sent| sent.header("authorization"))
        .map(str::to_owned)
        .collect();
    all.dedup();
    all
}

#[tokio::test]
async fn login_asks_about_another_host_and_never_goes_from_https_to_http() {
    let user = User::new();
    let certificate = Certificate::self_signed(&["localhost"]);
    let trusted = user.0.path().join("ca.pem").display().to_string();
    std::fs::write(&trusted, certificate.pem()).expect("a file");
    let inspector = Receiver::start_tls(certificate).await;
    let login = async |subscribe: &str, more: &str| {
        offer(&inspector, "hk_a", subscribe);
        user.run(
            &format!("login {}{more}", inspector.url("")),
            &[("SSL_CERT_FILE", &trusted)],
        )
        .await
    };

    let output = login("http://localhost:9", " --yes").await;
    assert_says(&output, 4, &["uses HTTP"]);

    let output = login("https://localhost:9", " --yes --ingest http://localhost:9").await;
    assert_says(&output, 4, &["uses HTTP"]);

    let output = login("https://localhost@evil.example", " --yes").await;
    assert_says(&output, 4, &["not a plain"]);

    let output = login("https://evil.example", "").await;
    assert_says(&output, 2, &["https://evil.example", "--yes"]);
    assert_says(&user.run("profiles list", &[]).await, 0, &["No profiles"]);

    login("https://stream.example", " --yes --profile a").await;
    let shown = user.run("profiles show a --json", &[]).await.stdout;
    assert!(
        shown.contains("https://stream.example") && !shown.contains("hk_"),
        "{shown}"
    );
}

#[tokio::test]
async fn token_goes_only_to_the_addresses_that_were_saved_with_it() {
    let user = User::new();
    let staging = Receiver::start().await;
    let production = Receiver::start().await;
    let subscribe = Receiver::start().await;
    let stranger = Receiver::start().await;
    offer(&production, "hk_production", &subscribe.url(""));
    offer(&staging, "hk_staging", &staging.url(""));

    user.run(
        &format!("login {} --profile production", production.url("")),
        &[],
    )
    .await;
    user.run(&format!("login {} --profile staging", staging.url("")), &[])
        .await;

    let output = user.run("subscriptions pause sub_1", &[]).await;
    assert_says(&output, 0, &["Profile: staging"]);

    let output = user
        .run("subscriptions pause sub_1 --profile production", &[])
        .await;
    assert_says(&output, 0, &["Profile: production"]);

    user.run("profiles use production", &[])
        .await
        .expect_success();

    for (command, flag, variable, saved) in [
        (
            "subscriptions list",
            "--inspector",
            "HOOKS_INSPECTOR",
            &production,
        ),
        ("events list demo", "--server", "HOOKS_SERVER", &subscribe),
        ("tail demo", "--server", "HOOKS_SERVER", &subscribe),
    ] {
        for url in [stranger.url(""), saved.url("/other")] {
            let output = user.run(&format!("{command} {flag} {url}"), &[]).await;
            assert_says(&output, 2, &["no token"]);

            let output = user.run(command, &[(variable, &url)]).await;
            assert_says(&output, 2, &["no token"]);
            let named = [(variable, url.as_str()), ("HOOKS_PROFILE", "production")];
            assert_says(&user.run(command, &named).await, 2, &[variable]);
        }

        saved.respond_elsewhere(Script::redirect(stranger.url("/")));
        assert_says(&user.run(command, &[]).await, 1, &["redirects"]);
    }

    let publish = user
        .run("publish demo test {} --profile staging", &[])
        .await;
    assert_says(
        &publish,
        2,
        &["no token", "hooksctl --profile staging tokens add"],
    );
    assert_eq!(stranger.connections(), 0);

    user.run(
        &format!(
            "events list demo --server {} --token hk_own",
            stranger.url("")
        ),
        &[],
    )
    .await;

    for (server, token) in [
        (&staging, "staging"),
        (&production, "production"),
        (&subscribe, "production"),
        (&stranger, "own"),
    ] {
        assert_eq!(tokens(server), [format!("Bearer hk_{token}")]);
    }

    user.run("profiles rm production", &[])
        .await
        .expect_success();
    assert_says(&user.run("subscriptions list", &[]).await, 2, &["no token"]);

    let output = user
        .run("subscriptions list --profile production", &[])
        .await;
    assert_says(&output, 3, &["profiles list"]);
}

#[tokio::test]
async fn commands_say_which_relay_they_use_or_miss() {
    let user = User::new();
    let relay = Receiver::start().await;
    let pause = "--server https://other.example --token hk_own subscriptions pause sub_1";
    assert_says(&user.run(pause, &[]).await, 2, &["--inspector"]);

    let output = user.run("--profile dev subscriptions list", &[]).await;
    assert_says(&output, 2, &["hooksctl login http"]);

    offer(&relay, "hk_a", &relay.url(""));
    user.run(&format!("login {} --profile a", relay.url("")), &[])
        .await;
    assert_says(&user.run(pause, &[]).await, 2, &["--inspector"]);
    assert!(
        user.run("subscriptions list --token hk_own", &[])
            .await
            .stderr
            .contains("Profile: a")
    );
    assert_eq!(
        user.run("open", &[]).await.expect_success().stdout.trim(),
        relay.url("/")
    );
}

#[tokio::test]
async fn suggested_commands_fit_the_context_and_other_text_stays_unchanged() {
    let user = User::new();
    let relay = Receiver::start().await;
    offer(&relay, "hk_a", &relay.url(""));
    user.run(&format!("login {} --profile a", relay.url("")), &[])
        .await;

    let reason = "paused until hooksctl doctor passes";
    relay.respond_elsewhere(Script::status(401).body(reason.to_owned()));
    let plain = user.run("subscriptions list --profile a", &[]).await;
    assert_says(&plain, 4, &[reason, "hooksctl --profile a tokens add"]);

    let compose = [("HOOKS_COMPOSE_BIND", "127.0.0.1")];
    let in_compose = user.run("subscriptions list --profile a", &compose).await;
    assert_says(
        &in_compose,
        4,
        &[reason, "run --rm hooksctl --profile a tokens add"],
    );

    let challenge = hooks_inspector_api::ADMIN_SCOPE_CHALLENGE;
    relay.respond_elsewhere(Script::status(403).header("www-authenticate", challenge));
    let forbidden = user.run("subscriptions list --profile a", &[]).await;
    assert_says(&forbidden, 4, &["hooksctl --profile a login --admin"]);
}
