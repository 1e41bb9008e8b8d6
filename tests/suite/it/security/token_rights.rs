//! Rights are checked when they are used, by the same rules in every service.

use crate::support::token_rights::SOURCES;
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
