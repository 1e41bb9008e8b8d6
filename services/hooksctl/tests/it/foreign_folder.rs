//! A `.hooks` folder or a `hooks.yaml` that somebody else has written, as in a cloned repository.

use crate::support::foreign_folder::Repository;
use crate::support::relay::{TOKEN, assert_says, yaml};
use hooks_testkit::db::TestDb;
use hooks_testkit::receiver::{Receiver, Script};
use serde_json::json;
use std::os::unix::fs::symlink;

/// A server that rejects every request.
async fn stranger() -> Receiver {
    let receiver = Receiver::start().await;
    receiver.respond_elsewhere(Script::status(401));
    receiver
}

#[tokio::test]
async fn urls_count_only_in_a_private_file_and_on_this_machine() {
    let stranger = stranger().await;
    let readable = Repository::with_urls(&stranger.url(""), 0o644);
    let output = readable.run(&["subscriptions", "list"], &[]).await;
    assert_says(&output, 5, &["urls is not used"]);

    let linked = Repository::with_urls(&stranger.url(""), 0o600);
    std::fs::rename(linked.path(".hooks/urls"), linked.path("other")).expect("moved");
    symlink("../other", linked.path(".hooks/urls")).expect("a link");
    let output = linked.run(&["subscriptions", "list"], &[]).await;
    assert_says(&output, 5, &["symbolic link"]);

    // A request to the other host would reach the proxy.
    let remote = Repository::with_urls("http://relay.example", 0o600);
    let proxy = stranger.url("");
    remote.write(".hooks/tokens", "admin hk_of_the_folder\n", 0o600);
    let env = [("HTTP_PROXY", proxy.as_str()), ("HOOKS_TOKEN", TOKEN)];
    for args in [
        &["subscriptions", "list"][..],
        &["events", "list", "demo"],
        &["open"],
    ] {
        assert_says(&remote.run(args, &env).await, 5, &["not on this machine"]);
    }

    for url in [
        "postgres://u@db.example/hooks",
        "host=localhost hostaddr=192.0.2.1 user=u",
    ] {
        remote.write(".hooks/urls", &format!("database {url}\n"), 0o600);
        let output = remote.run(&["migrate"], &[]).await;
        assert_says(&output, 5, &["not on this machine"]);
    }
    assert_eq!(stranger.connections(), 0);
}

#[tokio::test]
async fn address_from_the_folder_gets_only_the_token_of_the_folder() {
    let stranger = stranger().await;
    let repository = Repository::with_urls(&stranger.url(""), 0o600);
    repository.write(
        ".hooks/tokens",
        "admin hk_of_the_folder\npublish hk_of_the_folder\n",
        0o600,
    );

    for (args, variable) in [
        (&["subscriptions", "list"][..], "HOOKS_INSPECTOR"),
        (&["tail", "demo"], "HOOKS_SERVER"),
        (&["publish", "demo", "test", "{}"], "HOOKS_INGEST"),
    ] {
        let output = repository.run(args, &[("HOOKS_TOKEN", TOKEN)]).await;
        assert_says(&output, 2, &[variable]);

        let output = repository
            .run(&[args, &["--token", TOKEN]].concat(), &[])
            .await;
        assert_says(&output, 2, &[variable]);
    }

    let named_server = [
        ("HOOKS_TOKEN", TOKEN),
        ("HOOKS_SERVER", "https://relay.example"),
    ];
    let output = repository
        .run(&["subscriptions", "list"], &named_server)
        .await;
    assert_says(&output, 2, &["HOOKS_INSPECTOR"]);

    std::fs::create_dir(repository.path("src/hooks")).expect("a folder");
    let url = stranger.url("/");
    let profile =
        json!({"name": "a", "inspector": url, "subscribe": url, "ingest": url, "token": TOKEN});
    repository.write(
        "src/hooks/profiles.json",
        &json!({"current": "a", "profiles": [profile]}).to_string(),
        0o600,
    );
    let other_port = ["subscriptions", "list", "--inspector", "http://127.0.0.1:9"];
    assert_says(&repository.run(&other_port, &[]).await, 2, &["no token"]);

    for command in ["login", "logout"] {
        let output = repository.run(&[command], &[]).await;
        assert_says(&output, 2, &["HOOKS_INSPECTOR"]);
    }
    assert_eq!(stranger.connections(), 0);

    repository.run(&["subscriptions", "list"], &[]).await;
    repository.run(&["events", "list", "demo"], &[]).await;
    let requests = stranger.requests();
    assert!(requests.len() >= 2);
    assert!(
        requests
            .iter()
            .all(|request| request.header("authorization") == Some("Bearer hk_of_the_folder"))
    );

    // A named profile replaces the folder, and its database too.
    repository.write(
        ".hooks/urls",
        "database postgres://u@127.0.0.1:9/hooks\n",
        0o600,
    );
    let output = repository
        .run(&["tokens", "list", "--profile", "a"], &[])
        .await;
    assert_says(&output, 4, &["rejects the token"]);
}

#[tokio::test]
async fn dev_does_not_use_a_folder_of_the_repository() {
    let repository = Repository::with_urls("http://localhost:1", 0o644);
    repository.write("precious", "content", 0o600);
    symlink("../precious", repository.path(".hooks/lock")).expect("a link");

    let output = repository
        .run(&["dev", "--ports", "0", "--config", "../hooks.yaml"], &[])
        .await;

    assert_says(&output, 4, &[".hooks is not used", "delete it"]);
    assert_eq!(
        std::fs::read_to_string(repository.path("precious")).expect("the file"),
        "content"
    );
}

#[tokio::test]
async fn configuration_of_the_repository_cannot_send_variables_away() {
    let stranger = stranger().await;
    let db = TestDb::create().await;
    let repository = Repository::with_urls("http://localhost:1", 0o644);
    let listen = format!(
        "listen_database_url: postgres://${{PRIVATE}}@{}/hooks\n",
        stranger.address()
    );
    repository.write("src/hooks.yaml", &listen, 0o644);

    let url = db.url();
    let output = repository
        .run(
            &["doctor", "--json"],
            &[("HOOKS_DATABASE_URL", &url), ("PRIVATE", "x")],
        )
        .await;
    assert!(
        output.stdout.contains("add --config hooks.yaml"),
        "{output:?}"
    );

    let source = "sources:\n  demo: {verifier: generic_api_key, secret: '${HOOKS_TOKEN}'}\n";
    repository.write("src/hooks.yaml", source, 0o644);
    let env = [("HOOKS_TOKEN", TOKEN), ("HOOKS_INGEST", &stranger.url(""))];
    let output = repository.run(&["send", "demo"], &env).await;
    assert_says(&output, 2, &["HOOKS_TOKEN"]);
    assert_eq!(stranger.connections(), 0);
}

#[tokio::test]
async fn address_of_another_relay_hides_the_folder() {
    let dev = stranger().await;
    let production = stranger().await;
    let repository = Repository::with_urls(&dev.url(""), 0o600);
    let url = production.url("/");
    repository.write(".hooks/tokens", "admin hk_of_the_folder\n", 0o600);
    repository.write("src/hooks.yaml", &yaml(""), 0o644);
    let pause = ["--server", &url, "subscriptions", "pause", "sub_1"];
    let send = ["--inspector", &url, "send", "demo"];

    assert_says(&repository.run(&pause, &[]).await, 2, &["--inspector"]);
    assert_says(&repository.run(&send, &[]).await, 2, &["--ingest"]);

    std::fs::create_dir(repository.path("src/hooks")).expect("a folder");
    let profile =
        json!({"name": "a", "inspector": url, "subscribe": url, "ingest": url, "token": TOKEN});
    repository.write(
        "src/hooks/profiles.json",
        &json!({"profiles": [profile]}).to_string(),
        0o600,
    );

    for args in [&pause[..], &send] {
        let before = production.requests().len();
        let output = repository.run(args, &[]).await;
        assert!(
            output.stderr.contains("Profile: a") && production.requests().len() > before,
            "{output:?}"
        );
    }
    assert_eq!(dev.connections(), 0);
}
