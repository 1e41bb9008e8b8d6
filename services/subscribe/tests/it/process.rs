//! The real process: command line, signals and exit codes.

use crate::support::{Writer, fresh_event, mint, sequences};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::{self, Launch, Service, Signal};
use hooks_testkit::sse::{Stream, StreamEnd};
use hooks_testkit::{TIMEOUT, http, until};

const YAML: &str = "sources:\n  render: {verifier: render, secret: \"${NOT_SET_HERE}\"}\n";

fn launch(db: &TestDb, config: &ConfigFile) -> Launch {
    let (variable, url) = db.env_for("subscribe");
    Launch::service("hooks-subscribe")
        .config(config.path())
        .env(variable, url)
}

async fn start(db: &TestDb, config: &ConfigFile) -> Service {
    launch(db, config).start_ready(TIMEOUT).await
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_cuts_streams_and_ends_the_process() {
    let db = TestDb::create().await;
    let token = mint(&db, "listener", &["render"]).await;
    let writer = Writer::new(&db).await;
    writer.append_quietly(&fresh_event()).await;

    // This service does not need the provider's secret, so the variable may be unset.
    let config = ConfigFile::write(YAML);
    let service = launch(&db, &config)
        .env("HOOKS_LOG_LEVEL", "debug")
        .start_ready(TIMEOUT)
        .await;
    let mut stream = Stream::open(service.address().await, "/subscribe/render", &token).await;
    assert_eq!(sequences(&mut stream, 1).await, [1]);

    service.signal(Signal::Term);

    assert_eq!(stream.to_end(TIMEOUT).await.1, StreamEnd::Cut);
    // The server's shutdown timeout would also end the stream, but later, and without this line.
    let cut = service.wait_log("stream cut", TIMEOUT).await;
    assert!(cut.contains("shutdown"), "{cut}");
    assert!(service.wait_exit(TIMEOUT).await.success());
    assert!(!service.logs().contains(&token));
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_applies_changed_sources_unless_they_are_invalid() {
    let db = TestDb::create().await;
    let token = mint(&db, "listener", &["render", "github"]).await;
    let config = ConfigFile::write(YAML);
    let service = start(&db, &config).await;
    let address = service.address().await;

    config.rewrite("sources: {render: {verifier: nonsense}}\n");
    service.signal(Signal::Hup);
    service
        .wait_log("the changed configuration is not used", TIMEOUT)
        .await;

    // `hooksctl doctor` compares this hash.
    let hash = "select coalesce(max(config_hash), '') from service_instances";
    let current_hash = async || db.query_one(hash, &[]).await.get::<_, String>(0);
    until(TIMEOUT, "the instance", async || {
        if current_hash().await.is_empty() {
            Err("none")
        } else {
            Ok(())
        }
    })
    .await;
    let before = current_hash().await;

    config.rewrite(&format!(
        "{YAML}  github: {{verifier: github, secret: x}}\n"
    ));
    service.signal(Signal::Hup);

    let bearer = format!("Bearer {token}");
    until(TIMEOUT, "the new source", async || {
        let response = http::get(
            address,
            "/subscribe/github/events",
            &[("Authorization", &bearer)],
        )
        .await;
        if response.status == 200 {
            Ok(())
        } else {
            Err(response.text())
        }
    })
    .await;
    until(TIMEOUT, "the new hash", async || {
        if current_hash().await == before {
            Err(())
        } else {
            Ok(())
        }
    })
    .await;
}

/// Runs the service until it exits. Returns its exit code and all of its output.
async fn run(args: &[&str], env: &[(&str, &str)]) -> (i32, String) {
    let output = process::run("hooks-subscribe", args, env, b"").await;
    (output.code(), output.stderr + &output.stdout)
}

#[tokio::test(flavor = "multi_thread")]
async fn startup_errors_name_the_cause_and_the_setting() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = taken.local_addr().expect("an address").to_string();
    let config = ConfigFile::write(YAML);
    let path = config.path().display().to_string();
    let url = ("HOOKS_DATABASE_URL", "postgres://nobody@127.0.0.1:1/none");

    let (code, output) = run(&["--config", &path, "--listen", &address], &[url]).await;
    assert!(
        code == 1
            && output.contains("--listen")
            && output.contains("another process has this port"),
        "{output}"
    );

    let (code, output) = run(&["--config", &path], &[]).await;
    assert!(
        code == 1 && output.contains("HOOKS_SUBSCRIBE_DATABASE_URL"),
        "{output}"
    );

    let bad = ("HOOKS_DATABASE_URL", "not a url");
    let (code, output) = run(&["--config", &path], &[bad]).await;
    assert!(code == 1 && output.contains("postgres://"), "{output}");

    let (code, output) = run(&["--config", &path, "--check-config"], &[url]).await;
    assert!(
        code == 0 && output.contains("is valid (1 source)"),
        "{output}"
    );

    let unknown = ConfigFile::write("sources:\n  x: {verifier: no_such_preset, secret: y}\n");
    let (code, output) = run(&["--config", &unknown.path().display().to_string()], &[url]).await;
    assert!(
        code == 1 && output.contains("sources.x.verifier") && output.contains("no_such_preset"),
        "{output}"
    );

    let (code, output) = run(&["--version"], &[]).await;
    assert!(
        code == 0 && output.starts_with("hooks-subscribe "),
        "{output}"
    );
}
