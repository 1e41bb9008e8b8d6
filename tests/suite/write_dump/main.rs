//! Fills a relay of this build, and stores it in `tests/dumps`, whose README has the command.

mod backlog;
mod settings;
#[path = "../support/stored_data.rs"]
mod stored_data;

use flate2::Compression;
use flate2::write::GzEncoder;
use hooks_testkit::dump::{Dump, WRITTEN_ON};
use hooks_testkit::process::{Output, Signal};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, pg};
use serde_json::{Value, json};
use std::io::Write as _;
use time::OffsetDateTime;

const YAML: &str = "push: {allow_destinations: [loopback]}\n";

#[tokio::test]
async fn write_dump() {
    let relay = Relay::builder(YAML).with_admin().start(&Program::ALL).await;
    let version = run(&relay, "--version").await.stdout;
    let dump = Dump::of(version.split_whitespace().nth(1).expect("a version"));
    assert!(!dump.folder().exists(), "never replace {dump:?}");

    settings::add(&relay).await;
    backlog::add(&relay).await;
    let credentials = add_credentials(&relay).await;
    let export = run(&relay, "events export shop").await.stdout;

    stop(&relay, Program::PushWorker).await;
    backlog::send_all(&relay, &stored_data::UNCLAIMED).await;
    stop(&relay, Program::Ingest).await;
    settings::add_recovering_source(&relay).await;
    relay.stop().await;

    let files = [
        (Dump::DATABASE, compressed_dump(&relay).await),
        ("credentials.json", format!("{credentials:#}\n").into()),
        ("export.jsonl", export.into()),
        ("hooks.yaml", YAML.into()),
    ];
    std::fs::create_dir(dump.folder()).expect("a new folder");
    for (name, contents) in files {
        std::fs::write(dump.folder().join(name), contents).expect(name);
    }
}

/// Runs hooksctl with the words of `command`, in the folder of `hooks.yaml`.
async fn run(relay: &Relay, command: &str) -> Output {
    let args: Vec<&str> = command.split_whitespace().collect();
    let hooksctl = relay.hooksctl(ADMIN).launch(&args).start();

    let output = Output {
        status: hooksctl.wait_exit(TIMEOUT).await,
        stdout: hooksctl.stdout(),
        stderr: hooksctl.logs(),
    };
    output.expect_success()
}

async fn stop(relay: &Relay, program: Program) {
    relay.service(program).signal(Signal::Term);
    relay.service(program).wait_exit(TIMEOUT).await;
}

/// Adds the user `ada`, and returns her session's cookie and a listener's token.
async fn add_credentials(relay: &Relay) -> Value {
    let hooksctl = relay.hooksctl(ADMIN);
    let add_invite = ["users", "invites", "add", "--role=admin"];
    let invite = hooksctl.json(&add_invite).await.remove(0);
    assert_eq!(relay.sign_up(&invite["code"], "ada").await, 303);
    let cookie = relay.sign_in("ada").await.cookies().remove(0);

    let output = run(relay, "tokens add --scope demo").await.stdout;
    let token = output.lines().find(|line| line.starts_with("hk_"));
    json!({"cookie": cookie, "token": token.expect("a token")})
}

/// The database as SQL that needs no psql, and so has neither `copy` nor backslash commands.
async fn compressed_dump(relay: &Relay) -> Vec<u8> {
    let output = tokio::process::Command::new(pg::bindir().join("pg_dump"))
        .args(["--rows-per-insert=1000", &relay.db.url()])
        .output()
        .await
        .expect("pg_dump starts");
    assert!(output.status.success(), "{output:?}");

    let sql = String::from_utf8(output.stdout).expect("text");
    assert!(
        sql.contains("Dumped by pg_dump version 15."),
        "use PostgreSQL 15, which can't load the dumps of later versions"
    );

    let mut file = GzEncoder::new(Vec::new(), Compression::best());
    let today = OffsetDateTime::now_utc().date();
    writeln!(file, "{WRITTEN_ON}{today}").expect("memory");
    for line in sql.lines().filter(|line| !line.starts_with('\\')) {
        writeln!(file, "{line}").expect("memory");
    }
    file.finish().expect("memory")
}
