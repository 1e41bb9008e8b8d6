//! Tasks of operators: reverse proxies, monitoring, backup and restore.

use crate::engine::{docker, until_slowly};
use crate::ledger;
use crate::load;
use crate::report::say;
use crate::stack::Stack;
use hooks_testkit::sse::Stream;
use hooks_testkit::{http, until};
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
/// Shorter than nginx's `proxy_read_timeout`, which ends a silent stream and could flush a buffer.
const EVENT_TIMEOUT: Duration = Duration::from_secs(30);

/// Each shipped proxy configuration serves all paths on one host and does not buffer streams.
pub async fn proxies_do_not_buffer_streams() {
    let [caddy, nginx] = std::array::from_fn(|_| hooks_testkit::port::free());
    let stack = Stack::new(&["proxy"])
        .set("HOOKS_CONFIG_FILE", "./tests/containers/hooks-proxied.yaml")
        .set("CADDY_PORT", &caddy.to_string())
        .set("NGINX_PORT", &nginx.to_string());
    stack.up(&["ingest", "subscribe", "inspector"]).await;
    stack
        .compose(&["up", "-d", "--no-build", "caddy", "nginx"])
        .await;
    let token = stack.token().await;

    for (name, port) in [("caddy", caddy), ("nginx", nginx)] {
        let proxy: SocketAddr = (Ipv4Addr::LOCALHOST, port).into();
        let accepted = async || load::send_once(proxy, &format!("{name}-warm")).await / 100 == 2;
        until(
            20 * SECOND,
            &format!("{name} to forward webhooks"),
            accepted,
        )
        .await;

        // Nothing follows an event until it has arrived, so a buffer would keep it.
        say(format_args!("streaming through {name}"));
        let mut stream = Stream::open(proxy, "/subscribe/demo?since=latest", &token).await;
        for number in 0..5 {
            let status = load::send_once(proxy, &format!("{name}-{number}")).await;
            assert_eq!(status, 202, "{name}");
            stream.next_message(EVENT_TIMEOUT).await;
        }

        for path in ["/metrics", "/readyz", "/healthz"] {
            assert_eq!(
                http::get(proxy, path, &[("Connection", "close")])
                    .await
                    .status,
                404,
                "{name} {path}"
            );
        }

        let unknown = http::get(proxy, "/subscribe/nobody", &[("Connection", "close")]).await;
        assert_eq!(unknown.status, 404, "{name}");
        assert_eq!(unknown.text().trim(), "unknown source", "{name}");
    }
}

/// The services export every `hooks_` metric that the alerts, the dashboard and the autoscaler use.
/// The reference lists every exported metric.
pub async fn alerts_and_dashboard_use_existing_metrics() {
    let stack = Stack::new(&[]);
    stack.up(&[]).await;

    // Metrics with labels appear only after they have counted something, so send some events first.
    let token = stack.token().await;
    let mut stream = Stream::open(stack.subscribe(), "/subscribe/demo", &token).await;
    load::send(stack.ingest(), "counted", 3, 1).await;
    stream.collect_until(3, 20 * SECOND).await;

    // The inspector counts problems only after its first evaluation, which takes half a minute.
    until_slowly(120 * SECOND, "the first evaluation", async || {
        let metrics = stack.admin("inspector", 9082, "/metrics").await;
        metrics.is_ok_and(|text| text.contains("hooks_inspector_problems{"))
    })
    .await;

    let rare = [
        "hooks_subscribe_cuts_total",
        "hooks_push_failing_seconds",
        "hooks_push_lag_seconds",
        "hooks_push_lagging",
    ];

    let mut exposition = String::new();
    for (service, port) in [
        ("ingest", 9080),
        ("subscribe", 9081),
        ("inspector", 9082),
        ("push-worker", 9083),
    ] {
        exposition += &stack
            .admin(service, port, "/metrics")
            .await
            .expect("metrics");
    }
    let exported: BTreeSet<&str> = exposition
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next())
        .collect();

    let suffixes = ["_total", "_bucket", "_sum", "_count", ""];
    let is_known = |name: &str| {
        suffixes.iter().any(|suffix| {
            name.strip_suffix(suffix)
                .is_some_and(|n| exported.contains(n))
        })
    };

    for file in [
        "deploy/prometheus/rules.yml",
        "deploy/grafana/dashboard.json",
        "deploy/helm/templates/autoscaler.yaml",
    ] {
        let text = std::fs::read_to_string(stack.root().join(file)).expect(file);
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        // `hooks_pg_…` comes from the PostgreSQL exporter (postgres-queries.yaml). Names of alerts
        // are not lower case.
        let ours: BTreeSet<&str> = words
            .filter(|word| word.starts_with("hooks_") && !word.starts_with("hooks_pg_"))
            .collect();
        let unknown: Vec<_> = ours
            .iter()
            .filter(|word| !is_known(word) && !rare.contains(word))
            .collect();
        assert!(
            !ours.is_empty() && unknown.is_empty(),
            "{file} uses metrics that no service exports: {unknown:?}"
        );
    }

    let page = "docs/reference/metrics.md";
    let listed = std::fs::read_to_string(stack.root().join(page)).expect(page);
    let is_listed = |name: &str| {
        ["", "_total"]
            .iter()
            .any(|end| listed.contains(&format!("`{name}{end}`")))
    };
    let missing: Vec<_> = exported.iter().filter(|name| !is_listed(name)).collect();
    assert!(missing.is_empty(), "{page} does not list {missing:?}");
    say(format_args!("{} metrics", exported.len()));
}

/// Restores a dump and a base backup, each into a new server. New sequence numbers must be higher
/// than all numbers that were assigned after the backup, and pending deliveries must be delivered.
pub async fn numbers_and_deliveries_continue_after_a_restore() {
    let stack = Stack::new(&["backup"]);
    stack
        .up(&["ingest", "push-worker", "inspector", "receiver"])
        .await;
    ledger::push_to_receiver(&stack, 20).await;
    load::send(stack.ingest(), "kept", 100, 8).await;
    ledger::until_delivered(&stack, 100, 60 * SECOND).await;

    ledger::set_receiver_response(&stack, Duration::ZERO, 503).await;
    load::send(stack.ingest(), "backlog", 50, 8).await;
    stack
        .until_psql(30 * SECOND, "select count(*) from deliveries", "150")
        .await;

    let postgres = stack.container("postgres").await;
    docker(&[
        "exec", "-u", "root", &postgres, "chown", "postgres", "/backups",
    ])
    .await;
    run_recipe(&postgres, &["/recipes/backup.sh", "/backups/dump"]).await;
    run_recipe(&postgres, &["/recipes/base-backup.sh", "/backups/base"]).await;

    load::send(stack.ingest(), "lost", 30, 8).await;
    stack
        .compose(&["stop", "ingest", "push-worker", "postgres"])
        .await;

    let mut stack = stack;
    for server in ["restored", "restored-base"] {
        stack
            .compose(&[
                "--profile",
                "restored",
                "up",
                "-d",
                "--no-build",
                "--wait",
                server,
            ])
            .await;
        stack = stack.set("DATABASE_HOST", server).database_is(server);
        if server == "restored" {
            run_recipe(
                &stack.container(server).await,
                &["/recipes/restore.sh", "/backups/dump"],
            )
            .await;
        }

        stack.hooksctl(&["migrate"]).await;
        stack.hooksctl(&["admin", "after-restore", "--real"]).await;

        ledger::set_receiver_response(&stack, Duration::ZERO, 200).await;
        stack
            .compose(&[
                "up",
                "-d",
                "--no-build",
                "--no-deps",
                "--wait",
                "ingest",
                "push-worker",
            ])
            .await;

        let new = load::send(stack.ingest(), server, 20, 4).await;
        ledger::assert_stored_once(&stack, server, &new).await;
        ledger::until_delivered(&stack, 170, 60 * SECOND).await;

        let reused = format!(
            "select count(*) from events \
             where source = 'demo' and provider_id like '{server}-%' and sequence <= 180"
        );
        assert_eq!(
            stack.psql(&reused).await,
            "0",
            "sequence numbers that were already used before the restore"
        );
        stack.hooksctl(&["admin", "check-bodies"]).await;

        stack.compose(&["stop", "ingest", "push-worker"]).await;
        ledger::set_receiver_response(&stack, Duration::ZERO, 503).await;
    }
}

/// Runs a backup or restore script in a PostgreSQL container, and prints its last line.
async fn run_recipe(container: &str, words: &[&str]) {
    let mut args = vec!["exec", "-u", "postgres", "-e", "PGUSER=hooks", container];
    args.extend(words);
    say(docker(&args).await.lines().last().unwrap_or_default());
}
