//! `dev`: from an empty folder to a running relay, with crashes and changes on the way.

use crate::support::dev::{Project, RUNNING, START, install, kill, service_pid, stop};
use crate::support::relay::assert_says;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::Cluster;
use hooks_testkit::process::{Launch, Service, Signal, binary, is_running};
use hooks_testkit::{TIMEOUT, until};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

#[tokio::test]
async fn feed_shows_waiting_and_replaced_deliveries() {
    let project = Project::new();
    let dev = project.start(&[]).await;
    let url = "http://127.0.0.1:9/";
    let add = ["subscriptions", "add", "demo", url, "--debounce", "1h"];
    project.run(&add).await.expect_success();

    for line in ["for newer events", "replaced by demo/2"] {
        project.run(&["send", "demo"]).await.expect_success();
        dev.wait_log(line, TIMEOUT).await;
    }
    stop(dev).await;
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
    dev.wait_log(RUNNING, START).await;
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

    // A plain write empties the file first, and `dev` could apply that too.
    let save = |text: String| {
        let draft = path.with_extension("new");
        std::fs::write(&draft, text).expect("write");
        std::fs::rename(&draft, &path).expect("rename");
    };

    save(format!("{first}\nnonsense: 1\n"));
    dev.wait_log("nonsense", TIMEOUT).await;

    let more = "\n  more:\n    verifier: github\n    secret: a-secret-of-the-tests\n";
    save(format!("{first}{more}"));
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
    save(format!("{first}{mistaken}"));
    dev.wait_log("sources.more.secret: looks like an API key", TIMEOUT)
        .await;

    save(first);
    dev.wait_log("source more is no longer configured", TIMEOUT)
        .await;

    stop(dev).await;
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
        &["subscriptions", "list"],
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
✓ Configuration   hooks.yaml, 1 source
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
        let database = crate::support::managed_sources::database(&project).await;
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
