//! hooksctl, pointed at a relay.

use std::path::PathBuf;

use serde_json::Value;

use super::{ADMIN, Program, Relay};
use crate::process::{self, Launch, Output};

/// The environment in which a user runs hooksctl.
#[derive(Debug, Clone)]
pub struct Hooksctl {
    env: Vec<(&'static str, String)>,
    /// The folder of `hooks.yaml`.
    folder: PathBuf,
}

impl Hooksctl {
    /// Removes the address of a service, to show that a command does not need it.
    pub fn without(mut self, program: Program) -> Self {
        self.env
            .retain(|(name, _)| Some(*name) != program.address_variable());
        self
    }

    /// The environment variables.
    pub fn env(&self) -> Vec<(&'static str, String)> {
        self.env.clone()
    }

    /// Prepares a command that keeps running. The folder of `hooks.yaml` is its home and its
    /// working directory, so later commands find what it saves.
    pub fn launch(&self, args: &[&str]) -> Launch {
        Launch::binary("hooksctl")
            .args(args.iter().copied())
            .dir(&self.folder)
            .home(&self.folder)
            .envs(self.env())
    }

    /// Runs a command in an empty home directory, and waits for its end.
    pub async fn run(&self, args: &[&str]) -> Output {
        self.run_with(args, &[]).await
    }

    /// As [`Self::run`]. `extra_env` adds or replaces variables.
    pub async fn run_with(&self, args: &[&str], extra_env: &[(&str, &str)]) -> Output {
        let mut env: Vec<(&str, &str)> = self
            .env
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();
        env.extend_from_slice(extra_env);

        process::run("hooksctl", args, &env, b"").await
    }

    /// The objects that a command prints with `--json`. Panics if it fails.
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
}

impl Relay {
    /// Prepares hooksctl with this token, the relay's `hooks.yaml`, and its services' addresses.
    pub fn hooksctl(&self, token: &str) -> Hooksctl {
        let mut env = vec![
            ("HOOKS_TOKEN", token.to_owned()),
            ("HOOKS_CONFIG", self.config.path().display().to_string()),
        ];
        for program in self.processes.keys() {
            if let Some(variable) = program.address_variable() {
                env.push((variable, self.url(*program)));
            }
        }

        Hooksctl {
            env,
            folder: self.config.dir().to_owned(),
        }
    }

    /// Runs hooksctl as [`ADMIN`]. Panics if it fails.
    pub async fn ctl(&self, args: &[&str]) -> Output {
        self.try_ctl_with(args, &[]).await.expect_success()
    }

    /// Runs hooksctl as [`ADMIN`]. `extra_env` adds or replaces variables. The command may fail.
    pub async fn try_ctl_with(&self, args: &[&str], extra_env: &[(&str, &str)]) -> Output {
        self.hooksctl(ADMIN).run_with(args, extra_env).await
    }

    /// Runs hooksctl with access to the database, too. The command may fail.
    pub async fn try_ctl_on_database(&self, args: &[&str]) -> Output {
        self.try_ctl_with(args, &[("HOOKS_DATABASE_URL", &self.db.url())])
            .await
    }

    /// Subscribes the receiver's path `/<name>` to a source.
    pub async fn add_subscription(&self, source: &str, name: &str, options: &[&str]) -> Output {
        let url = self.receiver.url(&format!("/{name}"));
        self.ctl(
            &[
                &["subscriptions", "add", source, &url, "--name", name],
                options,
            ]
            .concat(),
        )
        .await
    }
}
