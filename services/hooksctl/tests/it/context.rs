//! A relay with an inspector and a push-worker, and hooksctl with an administrator's token.

use hooks_testkit::process::{Launch, Output, Service, run};
use hooks_testkit::until;
use serde_json::Value;

use crate::support::{Relay, SECRET, TIMEOUT};

pub const ADMIN: &str = "hk_admin_of_the_tests_00000000000000000000000";
pub const KEYS: &str = "k1:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

/// The services that operators use.
pub struct TestContext {
    pub relay: Relay,
    pub inspector: Service,
    pub inspector_url: String,
    _worker: Service,
}

impl TestContext {
    /// `push` is added below `push:` in `hooks.yaml`, after the line that allows loopback.
    pub async fn start(push: &str) -> Self {
        Self::configured(&yaml(push), &[]).await
    }

    /// With a whole `hooks.yaml`, and variables for the inspector and the push-worker.
    pub async fn configured(yaml: &str, env: &[(&str, &str)]) -> Self {
        let relay = Relay::configured(yaml).await;
        relay.make_token(ADMIN, "pat", &["admin"]).await;
        let start = async |binary: &str, role: &str| {
            let (name, value) = relay.db.env_for(role);
            let launch = Launch::service(binary)
                .config(relay.config.path())
                .env(name, value);
            launch
                .envs(env.iter().copied())
                .env("HOOKS_SECRET_KEYS", KEYS)
                .start_ready(TIMEOUT)
                .await
        };
        let inspector = start("hooks-inspector", "inspector").await;
        let worker = start("hooks-push-worker", "push_worker").await;
        let inspector_url = inspector.url("").await;
        Self {
            relay,
            inspector,
            inspector_url,
            _worker: worker,
        }
    }

    /// Runs hooksctl as an administrator and waits for its end.
    pub async fn run(&self, args: &[&str]) -> Output {
        self.run_with(args, &[]).await
    }

    /// hooksctl as an administrator, in the folder of the configuration.
    pub fn ctl(&self, args: &[&str]) -> Launch {
        self.relay
            .ctl(args)
            .env("HOOKS_INSPECTOR", &self.inspector_url)
            .env("HOOKS_TOKEN", ADMIN)
    }

    pub async fn run_with(&self, args: &[&str], more: &[(&str, &str)]) -> Output {
        let config = self.relay.config.path().display().to_string();
        let env = [
            ("HOOKS_INSPECTOR", self.inspector_url.as_str()),
            ("HOOKS_TOKEN", ADMIN),
            ("HOOKS_CONFIG", config.as_str()),
        ];
        run("hooksctl", args, &[&env[..], more].concat(), b"").await
    }

    /// The objects that a command prints with `--json`.
    pub async fn json(&self, args: &[&str]) -> Vec<Value> {
        let output = self
            .run(&[args, &["--json"]].concat())
            .await
            .expect_success();
        output
            .stdout
            .lines()
            .map(|line| serde_json::from_str(line).expect(line))
            .collect()
    }

    /// Subscribes a URL from the beginning of the log. Returns the signing secret.
    pub async fn add(&self, name: &str, url: &str, more: &[&str]) -> String {
        let args = [
            &["push", "add", "demo", url, "--name", name, "--after", "0"][..],
            more,
        ]
        .concat();
        self.run(&args)
            .await
            .expect_success()
            .stdout
            .trim()
            .to_owned()
    }

    /// Waits until a subscription has `count` deliveries in a state, each with at least `attempts` attempts. Returns
    /// their ids.
    pub async fn wait_for(
        &self,
        name: &str,
        state: &str,
        count: usize,
        attempts: i64,
    ) -> Vec<String> {
        until(
            TIMEOUT,
            &format!("{count} of {name} to be {state}"),
            async || {
                let all = self.json(&["deliveries", "list", "-s", name]).await;
                let there = all
                    .iter()
                    .filter(|delivery| {
                        delivery["state"] == state
                            && delivery["attempts"].as_i64() >= Some(attempts)
                    })
                    .map(|delivery| delivery["id"].as_str().expect("an id").to_owned());
                let there: Vec<String> = there.collect();
                if there.len() == count {
                    Ok(there)
                } else {
                    Err(format!("{all:?}"))
                }
            },
        )
        .await
    }

    /// The output of `deliveries show`.
    pub async fn why(&self, id: &str) -> String {
        self.run(&["deliveries", "show", id])
            .await
            .expect_success()
            .stdout
    }
}

/// `hooks.yaml` with one source.
pub fn yaml(push: &str) -> String {
    format!(
        "sources:\n  demo:\n    verifier: standard_webhooks\n    secret: {SECRET}\n\
         push:\n  allow_destinations: [loopback]\n{push}"
    )
}
