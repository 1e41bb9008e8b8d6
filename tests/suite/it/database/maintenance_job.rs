//! In production, maintenance is a job of its own, and the push-workers never get its role.

use crate::support::maintenance_job::{OLD_AUDIT_ROW, OLD_AUDIT_ROWS, URL, start_job};
use crate::support::{store_event, whole_relay};
use hooks_testkit::http::get;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

fn read(path: &str) -> String {
    std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).expect(path)
}

fn yaml(path: &str) -> Value {
    let mut value: serde_yaml::Value = serde_yaml::from_str(&read(path)).expect(path);
    value.apply_merge().expect(path);
    serde_json::to_value(value).expect(path)
}

/// Whether the text names the role of maintenance, its variables, or the owner of the database.
fn names_privileged_role(text: &str) -> bool {
    let text = text.to_lowercase();
    [
        "maintenance",
        "administrator",
        "postgres_password",
        "hooks_database_url",
    ]
    .iter()
    .any(|word| text.contains(word))
}

#[test]
fn production_compose_keeps_the_role_from_the_workers() {
    let base = yaml("docker-compose.yml");
    let overlay = yaml("deploy/docker-compose.production.yml");

    let mut variables = serde_json::Map::new();
    for file in [&base, &overlay] {
        let mut worker = file["services"]["push-worker"]
            .as_object()
            .expect("the service")
            .clone();
        let environment = worker.remove("environment").expect("variables");
        variables.extend(environment.as_object().expect("a mapping").clone());

        for key in [
            "env_file",
            "secrets",
            "volumes_from",
            "extends",
            "pid",
            "user",
        ] {
            assert!(!worker.contains_key(key), "{key}");
        }

        // Only development uses the script, and stores secrets in the volume `links`.
        let harmless = [
            "/hooks.yaml:ro,z",
            "/compose-secrets.sh:ro,z",
            "links:/var/lib/hooks/dev:ro",
        ];
        for volume in worker["volumes"].as_array().expect("volumes") {
            let volume = volume.as_str().expect("a text");
            assert!(harmless.iter().any(|end| volume.ends_with(end)), "{volume}");
        }
    }

    for (name, value) in variables {
        assert!(
            value == "" || !names_privileged_role(&format!("{name}={value}")),
            "{name}"
        );
    }

    let entrypoint = &overlay["services"]["push-worker"]["entrypoint"];
    assert_eq!(entrypoint, &json!(["hooks-push-worker"]));

    let job = &overlay["services"]["maintenance"];
    assert_eq!(job["command"], json!(["--maintain"]));
    assert_eq!(job["user"], json!("10002:10002"));
    assert!(
        job["environment"][URL].is_string() && job["environment"]["HOOKS_SECRET_KEYS"].is_null(),
        "{job}"
    );
}

/// The values of the lines in a systemd unit that begin with `key`.
fn unit_values<'a>(unit: &'a str, key: &str) -> Vec<&'a str> {
    unit.lines()
        .filter_map(|line| line.strip_prefix(key))
        .collect()
}

#[test]
fn systemd_keeps_the_role_from_the_workers() {
    let unit = |name: &str| read(&format!("deploy/systemd/hooks-{name}.service"));

    // The check includes comments, because they say what belongs in the file of variables.
    assert!(!names_privileged_role(&unit("push-worker")));
    assert!(unit("maintenance").contains("ExecStart=/usr/bin/hooks-push-worker --maintain\n"));

    for name in ["push-worker", "maintenance"] {
        let text = unit(name);
        assert_eq!(
            unit_values(&text, "EnvironmentFile="),
            [format!("/etc/hooks/{name}.env")]
        );
        // Without `User=`, each unit gets a user of its own.
        assert_eq!(unit_values(&text, "DynamicUser="), ["yes"], "{name}");
        assert!(unit_values(&text, "User=").is_empty(), "{name}");
    }
}

/// What `status` prints.
async fn status(relay: &Relay) -> String {
    relay.try_ctl_with(&["status"], &[]).await.stdout
}

/// The worker's metrics: when maintenance has last completed, and when it is late.
async fn times(worker: &Service) -> [i64; 2] {
    until(TIMEOUT, "the first measurement", async || {
        let text = get(worker.admin().await, "/metrics", &[]).await.text();
        let [completed, deadline] = ["completed", "deadline"].map(|which| {
            let name = format!("hooks_push_maintenance_{which}_timestamp_seconds ");
            text.lines()
                .find_map(|line| line.strip_prefix(&name)?.parse::<i64>().ok())
        });

        match (completed, deadline) {
            (Some(completed), Some(deadline)) => Ok([completed, deadline]),
            _ => Err("no metric"),
        }
    })
    .await
}

#[tokio::test]
async fn relay_works_with_the_job_and_reports_when_it_is_missing_or_late() {
    let relay = whole_relay("  door: {verifier: generic_api_key, secret: KEY}").await;
    relay.db.execute(OLD_AUDIT_ROW, &[]).await;

    relay
        .worker()
        .wait_log("leaves maintenance to", TIMEOUT)
        .await;
    let readiness = get(relay.worker().admin().await, "/readyz", &[]).await;
    assert_eq!(readiness.text(), "ready\n");

    relay.add_subscription("door", "app", &[]).await;
    store_event(&relay, "door", &[], b"1").await;
    relay.receiver.wait_for(1, TIMEOUT).await;

    let installed = "update schema_versions set completed_at = now() - interval '2 hours'";
    relay.db.execute(installed, &[]).await;
    let result = status(&relay).await;
    assert!(result.contains("It has never completed"), "{result}");
    assert_eq!(times(relay.worker()).await, [0, 0]);

    let job = start_job(&relay.db, &relay.config);
    relay
        .db
        .wait_for(
            "select (late_at - completed_at)::text from last_maintenance",
            "03:00:00",
        )
        .await;
    relay.db.wait_for(OLD_AUDIT_ROWS, "0").await;
    let result = status(&relay).await;
    assert!(!result.contains("Maintenance"), "{result}");

    job.signal(Signal::Term);
    assert!(job.wait_exit(TIMEOUT).await.success(), "{}", job.logs());

    let age = "update last_maintenance
        set completed_at = to_timestamp(1000), late_at = to_timestamp(2000)";
    relay.db.execute(age, &[]).await;
    let result = status(&relay).await;
    assert!(result.contains("It has not completed for"), "{result}");

    // A new worker reads the times at once.
    let worker = relay.launch(Program::PushWorker).start_ready(TIMEOUT).await;
    until(TIMEOUT, "the metrics", async || {
        times(&worker).await == [1000, 2000]
    })
    .await;
}
