//! Rights are checked when they are used, by the same rules in every service.

use crate::support::token_rights::{SOURCES, create, plaintext, readable_sources};
use crate::support::whole_relay;
use hooks_testkit::relay::Program;
use serde_json::json;
use std::os::unix::fs::OpenOptionsExt as _;

#[tokio::test]
async fn one_login_serves_subscribe_and_the_inspector() {
    let relay = whole_relay(SOURCES).await;
    let (_, login) = relay.user("ada", "member", &["one"]).await;

    let folder = relay.config.dir().join("hooks");
    std::fs::create_dir(&folder).expect("a folder");
    let mut file = std::fs::File::options()
        .create_new(true)
        .write(true)
        .mode(0o600)
        .open(folder.join("profiles.json"));
    let inspector = relay.url(Program::Inspector);
    let subscribe = relay.url(Program::Subscribe);
    let profile = json!({
        "name": "a",
        "inspector": inspector,
        "subscribe": subscribe,
        "ingest": inspector,
        "token": login,
    });
    let line = json!({"profiles": [profile]}).to_string();
    std::io::Write::write_all(file.as_mut().expect("a file"), line.as_bytes()).expect("written");

    let home = relay.config.dir().display().to_string();
    let env = [("HOOKS_TOKEN", ""), ("XDG_CONFIG_HOME", home.as_str())];
    for command in [&["events", "export", "one"][..], &["deliveries", "list"]] {
        relay.try_ctl_with(command, &env).await.expect_success();
    }

    let elsewhere = relay
        .try_ctl_with(&["tail", "one", "--server", "https://other.example"], &env)
        .await;
    assert!(
        elsewhere
            .stderr
            .contains("no token for the subscribe service"),
        "{}",
        elsewhere.stderr
    );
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
