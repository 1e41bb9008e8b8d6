//! `dev`: from an empty folder to a running relay, with crashes and changes on the way.

use std::fs::Permissions;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::support::assert_says;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::Cluster;
use hooks_testkit::process::{Launch, Output, Service, Signal, binary, is_running};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use tempfile::TempDir;

/// The first start creates a database and starts four services.
pub const START: Duration = Duration::from_secs(90);
const RUNNING: &str = "Ctrl-C stops everything";

/// A project's folder. If `dev` runs as root, its data is elsewhere and is removed with the folder.
pub struct Project(TempDir);

impl Project {
    pub fn new() -> Self {
        Self(tempfile::tempdir().expect("make a folder"))
    }

    pub fn launch(&self, args: &[&str]) -> Launch {
        Launch::binary("hooksctl")
            .args(args.iter().copied())
            .dir(self.0.path())
            .with_postgresql()
    }

    fn dev(&self) -> Service {
        self.launch(&["dev", "--ports", "0"]).start()
    }

    /// Starts `dev` and waits until it runs.
    pub async fn start(&self, more: &[&str]) -> Service {
        let dev = self
            .launch(&[&["dev", "--ports", "0"], more].concat())
            .start();
        dev.wait_log("Ctrl-C stops", START).await;
        dev
    }

    pub async fn run(&self, args: &[&str]) -> Output {
        let service = self.launch(args).start();
        let status = service.wait_exit(TIMEOUT).await;
        Output {
            status,
            stdout: service.stdout(),
            stderr: service.logs(),
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn read(&self, name: &str) -> Option<String> {
        std::fs::read_to_string(self.0.path().join(name)).ok()
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        // A failed test may leave processes running, because a killed `dev` does not stop them.
        let hooks = self.0.path().join(".hooks");
        let read = |file| std::fs::read_to_string(hooks.join(file)).unwrap_or_default();
        kill_listed(read("processes").lines());
        kill_listed(read("pg/postmaster.pid").lines().take(1));

        // For root, the data is the target of a link, outside the folder.
        if let Ok(data) = std::fs::read_link(self.0.path().join(".hooks/pg"))
            && let Some(base) = data
                .parent()
                .filter(|base| base.starts_with("/var/lib/hooks-dev"))
        {
            let _ = std::fs::remove_dir_all(base);
        }
    }
}

/// Kills the processes whose ids begin these lines.
fn kill_listed<'a>(lines: impl Iterator<Item = &'a str>) {
    for pid in lines.filter_map(|line| line.split(' ').next()?.parse().ok()) {
        kill(pid);
    }
}

/// The process id of a running service.
fn service_pid(project: &Project, service: &str) -> Option<u32> {
    let running = project.read(".hooks/processes")?;
    let program = format!(" hooks-{service} ");
    running
        .lines()
        .find(|line| line.contains(&program))?
        .split(' ')
        .next()?
        .parse()
        .ok()
}

/// Stops `dev` and returns all its output.
pub async fn stop(dev: Service) -> String {
    dev.signal(Signal::Int);
    let status = dev.wait_exit(TIMEOUT).await;
    assert_eq!(status.code(), Some(0), "{}", dev.logs());
    dev.logs()
}

#[tokio::test]
async fn dev_starts_a_relay_in_an_empty_folder_and_stops_it() {
    let project = Project::new();
    let dev = project.dev();
    dev.wait_log(RUNNING, START).await;

    let logs = dev.logs();
    for secret in ["passwords", "demo_secret", "secret_keys", "tokens"] {
        let text = project.read(&format!(".hooks/{secret}")).expect(secret);
        for word in text.split_whitespace().filter(|word| word.len() > 20) {
            assert!(!logs.contains(word), "{secret} shows in the output");
        }
    }

    assert!(
        project
            .read("hooks.yaml")
            .expect("the file")
            .contains("\n  record_error_responses: true\n")
    );

    // The other commands find services, token and database automatically.
    let sent = project.run(&["send", "demo"]).await.expect_success();
    assert!(sent.stdout.contains("demo/1 accepted"), "{}", sent.stdout);

    let tail = project
        .run(&["tail", "demo", "-n", "1"])
        .await
        .expect_success();
    assert!(tail.stdout.contains("  demo/1  "), "{}", tail.stdout);

    project
        .run(&["admin", "check-bodies"])
        .await
        .expect_success();
    project
        .run(&["admin", "check-bodies"])
        .await
        .expect_success();
    check_cursor_file(&project).await;

    // The keys come from the folder, too.
    let output = project.run(&["admin", "reencrypt"]).await;
    assert_says(&output, 0, &["0 encrypted again"]);

    check_tokens_of_the_inspector(&project).await;

    let second = project.run(&["dev", "--ports", "0"]).await;
    assert_eq!(second.code(), 4, "{second:?}");
    assert!(
        second
            .stderr
            .contains("another `hooksctl dev` runs in this folder"),
        "{}",
        second.stderr
    );

    let services: Vec<u32> = ["ingest", "subscribe", "inspector", "push-worker"]
        .iter()
        .filter_map(|s| service_pid(&project, s))
        .collect();
    assert_eq!(services.len(), 4);

    stop(dev).await;
    assert!(services.iter().all(|pid| !is_running(*pid)));

    // The data and the tokens stay.
    let dev = project.dev();
    dev.wait_log(RUNNING, START).await;
    let list = project
        .run(&["events", "list", "demo", "--json"])
        .await
        .expect_success();
    assert_eq!(list.stdout.lines().count(), 1);

    stop(dev).await;

    // Without the folder, as in a new clone, it starts afresh. The other project removes the old
    // data.
    let old = Project::new();
    std::fs::rename(project.path(".hooks"), old.path(".hooks")).expect("move the folder");
    let dev = project.start(&[]).await;
    assert_eq!(
        project
            .run(&["events", "list", "demo", "--json"])
            .await
            .expect_success()
            .stdout,
        ""
    );
    stop(dev).await;
}

#[tokio::test]
async fn feed_shows_waiting_and_replaced_deliveries() {
    let project = Project::new();
    let dev = project.start(&[]).await;
    let url = "http://127.0.0.1:9/";
    let add = ["push", "add", "demo", url, "--latest-only", "1h"];
    project.run(&add).await.expect_success();

    for line in ["for newer events", "replaced by demo/2"] {
        project.run(&["send", "demo"]).await.expect_success();
        dev.wait_log(line, TIMEOUT).await;
    }
    stop(dev).await;
}

/// Copies one of our programs into `folder`, in place of an earlier copy.
fn install(name: &str, folder: &Path) -> PathBuf {
    let path = folder.join(name);
    let _ = std::fs::remove_file(&path);

    // If this process wrote the file, another test's child could inherit it, and starting it would
    // fail.
    let copied = std::process::Command::new("cp")
        .arg(binary(name))
        .arg(&path)
        .status();
    assert!(copied.expect("run cp").success());
    path
}

/// Starts `dev` from a folder in which the test can replace programs.
async fn start_installed(project: &Project, programs: &Path) -> Service {
    for service in ["ingest", "subscribe", "inspector", "push-worker"] {
        let name = format!("hooks-{service}");
        std::os::unix::fs::symlink(binary(&name), programs.join(name)).expect("link a program");
    }

    let hooksctl = install("hooksctl", programs).display().to_string();
    let dev = Launch::binary(&hooksctl)
        .args(["dev", "--ports", "0", "--verbose"])
        .dir(project.0.path())
        .with_postgresql()
        .start();
    dev.wait_log("The relay is running", START).await;
    dev
}

#[tokio::test]
async fn program_of_another_release_is_never_started() {
    let programs = tempfile::tempdir().expect("a folder for the programs");
    let project = Project::new();
    let dev = start_installed(&project, programs.path()).await;
    let ingest = service_pid(&project, "ingest").expect("a process");

    let program = programs.path().join("hooks-ingest");
    let script = "#!/bin/sh\n[ \"$1\" = --version ] || : > started\necho hooks-ingest 99.0.0\n";
    std::fs::remove_file(&program).expect("remove the old program");
    std::fs::write(&program, script).expect("write the new one");
    std::fs::set_permissions(&program, Permissions::from_mode(0o755)).expect("let it run");

    dev.wait_log("version 99.0.0 was installed", TIMEOUT).await;
    project.run(&["send", "demo"]).await.expect_success();

    let config = project.read("hooks.yaml").expect("a configuration");
    let changed = format!("{config}\ningest: {{byte_budget: 300MiB}}\n");
    std::fs::write(project.path("hooks.yaml"), changed).expect("write");
    dev.wait_log("ingest keeps its old configuration", TIMEOUT)
        .await;
    assert_eq!(service_pid(&project, "ingest"), Some(ingest));

    kill(ingest);
    dev.wait_log("ingest stays down", TIMEOUT).await;
    stop(dev).await;
    assert_eq!(project.read("started"), None);
}

#[tokio::test]
async fn rebuilt_service_is_restarted() {
    let programs = tempfile::tempdir().expect("a folder for the programs");
    let project = Project::new();
    let dev = start_installed(&project, programs.path()).await;
    let before = ["ingest", "subscribe"].map(|name| service_pid(&project, name));

    install("hooks-subscribe", programs.path());
    dev.wait_log("subscribe was rebuilt", TIMEOUT).await;

    let restarted = async || match service_pid(&project, "subscribe") {
        pid if pid.is_some() && pid != before[1] => Ok(()),
        pid => Err(pid),
    };
    until(TIMEOUT, "another process", restarted).await;
    assert_eq!(
        service_pid(&project, "ingest"),
        before[0],
        "the others go on"
    );
    stop(dev).await;
}

/// Checks that the cursor is saved in the project's folder. Another folder's relay has the same
/// address but other events.
async fn check_cursor_file(project: &Project) {
    let receiver = Receiver::start().await;
    let forward = project
        .launch(&[
            "forward",
            "demo",
            "--to",
            &receiver.url("/"),
            "--after",
            "0",
            "--name",
            "app",
        ])
        .start();
    receiver.wait_for(1, TIMEOUT).await;

    until(TIMEOUT, "the cursor", async || {
        match project.read(".hooks/cursor-demo@app").as_deref() {
            Some("1\n") => Ok(()),
            Some(_) => Err("elsewhere"),
            None => Err("there is none"),
        }
    })
    .await;

    forward.signal(Signal::Int);
    assert_eq!(forward.wait_exit(TIMEOUT).await.code(), Some(130));
}

/// Without HOOKS_DATABASE_URL, the inspector manages tokens. The request uses the token in
/// `.hooks/tokens`.
async fn check_tokens_of_the_inspector(project: &Project) {
    let add = [
        "tokens",
        "add",
        "--scope",
        "demo",
        "--name",
        "guest",
        "--expires-in",
        "1h",
        "--json",
    ];
    let output = project.run(&add).await.expect_success();
    let created: serde_json::Value = serde_json::from_str(output.stdout.trim()).expect("JSON");
    assert!(
        created["plaintext"]
            .as_str()
            .is_some_and(|token| token.starts_with("hk_")),
        "{created}"
    );

    let id = created["id"].as_str().expect("an id").to_owned();
    let list = project.run(&["tokens", "list"]).await.expect_success();
    let guest = list
        .stdout
        .lines()
        .find(|line| line.contains("guest"))
        .expect("in the list")
        .to_owned();
    assert!(
        guest.contains(&id) && guest.contains("  20") && guest.ends_with('Z'),
        "{guest}"
    );
    assert!(
        project
            .run(&["tokens", "show", &id])
            .await
            .expect_success()
            .stdout
            .contains("guest")
    );

    project
        .run(&["tokens", "revoke", &id])
        .await
        .expect_success();
    let list = project.run(&["tokens", "list"]).await.expect_success();
    assert!(!list.stdout.contains("guest"), "{}", list.stdout);

    let sources = project
        .run(&["sources", "list", "--json"])
        .await
        .expect_success();
    assert!(sources.stdout.contains("\"demo\""), "{}", sources.stdout);

    // Invites and tokens for an unknown source are created, with a warning.
    for command in [
        &["users", "invites", "add", "--scope", "demo,dmeo"][..],
        &["tokens", "add", "--name", "t", "--scope", "dmeo"],
    ] {
        let created = project.run(command).await.expect_success();
        assert!(
            created.stderr.contains("no source named dmeo;"),
            "{}",
            created.stderr
        );
    }
}

#[tokio::test]
async fn crashed_service_restarts_on_the_same_port() {
    let project = Project::new();
    let dev = project.dev();
    dev.wait_log(RUNNING, START).await;
    let before = project.read(".hooks/urls").expect("the addresses");
    let pid = service_pid(&project, "ingest").expect("a process");

    kill(pid);
    dev.wait_log("ingest ended (signal: 9", TIMEOUT).await;
    until(TIMEOUT, "another ingest", async || {
        service_pid(&project, "ingest").is_some_and(|now| now != pid)
    })
    .await;

    until(TIMEOUT, "ingest to take events", async || {
        let sent = project.run(&["send", "demo"]).await;
        if sent.status.success() {
            Ok(())
        } else {
            Err(sent.stderr)
        }
    })
    .await;
    assert_eq!(project.read(".hooks/urls").expect("the addresses"), before);
    stop(dev).await;
}

#[tokio::test]
async fn next_dev_after_a_kill_adopts_the_database_and_stops_old_services() {
    let project = Project::new();
    let dev = project.dev();
    dev.wait_log(RUNNING, START).await;
    project.run(&["send", "demo"]).await.expect_success();
    let orphans: Vec<u32> = ["ingest", "subscribe", "inspector", "push-worker"]
        .iter()
        .filter_map(|s| service_pid(&project, s))
        .collect();

    dev.signal(Signal::Kill);
    dev.wait_exit(TIMEOUT).await;
    assert!(
        orphans.iter().all(|pid| is_running(*pid)),
        "services outlive a killed dev"
    );

    let next = project.start(&["--verbose"]).await;
    next.wait_log("took over PostgreSQL", START).await;
    assert!(
        orphans.iter().all(|pid| !is_running(*pid)),
        "{}",
        next.logs()
    );

    let list = project
        .run(&["events", "list", "demo", "--json"])
        .await
        .expect_success();
    assert_eq!(list.stdout.lines().count(), 1);

    stop(next).await;
    let data = project.0.path().join(".hooks/pg");
    assert!(
        !data.join("postmaster.pid").exists(),
        "the database that was taken over is stopped too"
    );
}

#[tokio::test]
async fn changed_configuration_is_applied_and_an_invalid_one_is_reported() {
    let project = Project::new();
    let dev = project.dev();
    dev.wait_log(RUNNING, START).await;
    let path = project.0.path().join("hooks.yaml");
    let first = project.read("hooks.yaml").expect("written by dev");

    std::fs::write(&path, format!("{first}\nnonsense: 1\n")).expect("write");
    dev.wait_log("nonsense", TIMEOUT).await;

    let more = "\n  more:\n    verifier: github\n    secret: a-secret-of-the-tests\n";
    std::fs::write(&path, format!("{first}{more}")).expect("write");
    dev.wait_log("has changed", TIMEOUT).await;
    until(TIMEOUT, "the new source to take events", async || {
        let sent = project.run(&["send", "more"]).await;
        if sent.status.success() {
            Ok(())
        } else {
            Err(sent.stderr)
        }
    })
    .await;
    project
        .run(&["tail", "more", "-n", "1"])
        .await
        .expect_success();

    let api_key = hooks_testkit::sign::stripe_api_key("0123456789abcdef");
    let mistaken = format!("\n  more:\n    verifier: stripe\n    secret: {api_key}\n");
    std::fs::write(&path, format!("{first}{mistaken}")).expect("write");
    dev.wait_log("sources.more.secret: looks like an API key", TIMEOUT)
        .await;

    std::fs::write(&path, first).expect("write");
    dev.wait_log("source more is no longer configured", TIMEOUT)
        .await;

    stop(dev).await;
}

#[tokio::test]
async fn missing_postgresql_taken_port_and_invalid_configuration_fail_early() {
    let project = Project::new();
    let none = project
        .launch(&["dev", "--ports", "0"])
        .env("HOOKS_PG_BINDIR", "/nowhere")
        .start();
    assert_eq!(none.wait_exit(TIMEOUT).await.code(), Some(1));
    let message = none.logs();
    assert!(
        message.contains("is not installed")
            && message.contains("install")
            && message.contains("HOOKS_DATABASE_URL"),
        "{message}"
    );

    let (base, _taken) = taken_port();
    let port = base + 1;
    let output = project.run(&["dev", "--ports", &base.to_string()]).await;
    assert_eq!(output.code(), 1, "{output:?}");
    assert!(
        output.stderr.contains(&port.to_string()) && output.stderr.contains("--ports"),
        "{}",
        output.stderr
    );

    std::fs::write(
        project.0.path().join("hooks.yaml"),
        "sources:\n  a: {verifier: nosuch, secret: x}\n",
    )
    .expect("write");
    let output = project.run(&["dev", "--ports", "0"]).await;
    assert_eq!(output.code(), 1, "{output:?}");
    assert!(output.stderr.contains("sources.a"), "{}", output.stderr);
    assert!(
        !output.stderr.contains("started (process"),
        "{}",
        output.stderr
    );
}

/// Another relay may use the default ports.
#[tokio::test]
async fn commands_wait_for_a_starting_dev_and_fail_without_one() {
    let project = Project::new();
    let dev = project.dev();
    until(TIMEOUT, "the lock", async || {
        project
            .read(".hooks/lock")
            .filter(|pid| !pid.is_empty())
            .ok_or("not held")
    })
    .await;

    let send = project.launch(&["send", "demo"]).start();
    assert_eq!(
        send.wait_exit(START).await.code(),
        Some(0),
        "{}",
        send.logs()
    );
    assert!(
        send.logs().contains("Waiting for `hooksctl dev`"),
        "{}",
        send.logs()
    );

    stop(dev).await;

    for command in [
        &["send", "demo"][..],
        &["tail", "demo"],
        &["push", "list"],
        &["admin", "check-bodies"],
    ] {
        let output = project.run(command).await;
        assert_says(
            &output,
            5,
            &[
                "error: the relay is not running\n  start it:          hooksctl dev\n  \
                 or use another:    ",
            ],
        );
    }
    let doctor = project.run(&["doctor"]).await;
    assert_eq!(doctor.code(), 5, "{doctor:?}");
    let expected = "\
✓ Configuration   hooks.yaml, 2 sources
✕ Services        not running
                    hooksctl dev
1 problem";
    assert_eq!(doctor.stdout, expected);
}

#[tokio::test]
async fn existing_database_is_used_and_left_running() {
    let project = Project::new();
    let db = TestDb::empty_on(&Cluster::shared().await).await;
    let dev = project
        .launch(&["dev", "--ports", "0"])
        .env("HOOKS_DATABASE_URL", db.url())
        .env("HOOKS_ROLE_PREFIX", "of_dev")
        .start();
    dev.wait_log(RUNNING, START).await;

    project.run(&["send", "demo"]).await.expect_success();
    let row = db
        .query_one("select count(*) from events where source = 'demo'", &[])
        .await;
    assert_eq!(row.get::<_, i64>(0), 1);
    assert!(!project.0.path().join(".hooks/pg").exists());

    stop(dev).await;
    db.query_one("select count(*) from events", &[]).await;
}

#[tokio::test]
async fn errors_of_cargo_dev_suggest_cargo_dev() {
    let project = Project::new();
    let (base, _taken) = taken_port();

    for (ports, hint) in [(base, "cargo dev --ports 0"), (0, "postgres://… cargo dev")] {
        let dev = project
            .launch(&["dev", "--build", "--ports", &ports.to_string()])
            .env("CARGO", "true")
            .env("CARGO_MANIFEST_DIR", env!("CARGO_MANIFEST_DIR"))
            .env("HOOKS_PG_BINDIR", "/nonexistent")
            .start();

        assert!(!dev.wait_exit(TIMEOUT).await.success());
        let output = dev.logs();
        assert!(
            output.contains(hint) && !output.contains("hooksctl"),
            "{output}"
        );
    }
}

#[tokio::test]
async fn missing_programs_are_listed_with_the_build_command() {
    let project = Project::new();
    let elsewhere = tempfile::tempdir().expect("a folder");
    let alone = install("hooksctl", elsewhere.path());

    let output = tokio::process::Command::new(alone)
        .arg("dev")
        .current_dir(project.0.path())
        .output()
        .await;
    let output = output.expect("run it");

    let message = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(
        message.contains("hooks-ingest") && message.contains("cargo build"),
        "{message}"
    );
}

fn kill(pid: u32) {
    let pid = rustix::process::Pid::from_raw(pid as i32).expect("a process id");
    let _ = rustix::process::kill_process(pid, Signal::Kill.into());
}

/// A free port, and a listener that occupies the port after it.
fn taken_port() -> (u16, TcpListener) {
    for _ in 0..100 {
        let base = hooks_testkit::port::free();
        let bind = |port: u16| TcpListener::bind(("127.0.0.1", port));
        if let (Ok(_), Ok(taken)) = (bind(base), bind(base + 1)) {
            return (base, taken);
        }
    }
    panic!("no two free ports in a row");
}

#[tokio::test]
async fn verbose_and_the_level_debug_each_show_skipped_events() {
    let project = Project::new();
    for launch in [
        project.launch(&["dev", "--ports", "0", "--verbose"]),
        project
            .launch(&["dev", "--ports", "0"])
            .env("HOOKS_LOG_LEVEL", "debug"),
    ] {
        let dev = launch.start();
        dev.wait_log("Ctrl-C stops", START).await;
        project.run(&["send", "demo"]).await.expect_success();
        let age = "update hooks_relay.events set provider_timestamp = now() - interval '1 day'";
        let database = crate::managed_sources::database(&project).await;
        database.batch_execute(age).await.expect("the events age");

        let _forward = project
            .launch(&[
                "forward",
                "demo",
                "--after",
                "0",
                "--to",
                "http://127.0.0.1:9/",
            ])
            .start();

        let line = dev.wait_log("skipping a stale event", TIMEOUT).await;
        assert!(line.contains("seq=1"), "{line}");

        dev.signal(Signal::Int);
        dev.wait_exit(START).await;
    }
}
