//! One compose project: the repository's `docker-compose.yml` plus overlays from this directory.

use crate::engine::{docker, try_docker, until_slowly};
use crate::load;
use crate::psql::Psql;
use hooks_testkit::{TIMEOUT, port, process, until};
use parking_lot::Mutex;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::OnceCell;

/// The overlays whose scenarios must know the database's passwords beforehand. All other stacks
/// generate theirs.
const WITH_KNOWN_PASSWORDS: [&str; 3] = ["backup", "pgbouncer", "upgrade"];
const KNOWN_PASSWORDS: [(&str, &str); 6] = [
    ("POSTGRES_PASSWORD", "password-for-postgres"),
    ("HOOKS_INGEST_PASSWORD", "password-for-ingest"),
    ("HOOKS_SUBSCRIBE_PASSWORD", "password-for-subscribe"),
    ("HOOKS_PUSH_WORKER_PASSWORD", "password-for-push-worker"),
    ("HOOKS_INSPECTOR_PASSWORD", "password-for-inspector"),
    ("HOOKS_MAINTENANCE_PASSWORD", "password-for-maintenance"),
];

/// The compose command that runs `hooksctl`.
const RUN_HOOKSCTL: &[&str] = &["run", "--rm", "-T", "--no-deps", "hooksctl"];

/// A running or stopped stack. Dropping it removes its containers, networks and volumes.
#[derive(Debug)]
pub struct Stack {
    project: String,
    root: PathBuf,
    files: Vec<String>,
    env: Vec<(String, String)>,
    ingest: u16,
    subscribe: u16,
    inspector: u16,
    receiver: u16,
    /// The compose service in which `psql` runs.
    database: &'static str,
    /// The connection that the last query left open.
    connection: Mutex<Option<Psql>>,
    /// The first administrator's token, once it has been read.
    administrator: OnceCell<String>,
}

impl Stack {
    /// Describes a stack without starting it. `overlays` are names of files in this directory,
    /// without `.yml`.
    pub fn new(overlays: &[&str]) -> Self {
        let [ingest, subscribe, inspector, receiver] = std::array::from_fn(|_| port::free());

        let mut files = vec![
            "docker-compose.yml".to_owned(),
            "tests/containers/compose.yml".to_owned(),
        ];
        files.extend(
            overlays
                .iter()
                .map(|name| format!("tests/containers/{name}.yml")),
        );

        let number = |port: u16| port.to_string();
        let mut env = vec![
            ("INGEST_PORT", number(ingest)),
            ("SUBSCRIBE_PORT", number(subscribe)),
            ("INSPECTOR_PORT", number(inspector)),
            ("POSTGRES_PORT", number(port::free())),
            ("RECEIVER_PORT", number(receiver)),
            (
                "HOOKS_CONFIG_FILE",
                "./tests/containers/hooks.yaml".to_owned(),
            ),
            ("HOOKS_BINARIES", "prebuilt".to_owned()),
            ("HOOKS_TAG", tag()),
            ("DEMO_INTERVAL", "1".to_owned()),
            ("DEMO_WEBHOOK_SECRET", load::SECRET.to_owned()),
        ];
        if overlays
            .iter()
            .any(|name| WITH_KNOWN_PASSWORDS.contains(name))
        {
            env.extend(KNOWN_PASSWORDS.map(|(name, value)| (name, value.to_owned())));
        }

        Self {
            project: format!("hooks-it-{}-{ingest}", std::process::id()),
            root: repository(),
            files,
            env: env
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value))
                .collect(),
            ingest,
            subscribe,
            inspector,
            receiver,
            database: "postgres",
            connection: Mutex::default(),
            administrator: OnceCell::new(),
        }
    }

    /// Sets a variable for the compose files.
    pub fn set(mut self, name: &str, value: &str) -> Self {
        self.env.retain(|(known, _)| known != name);
        self.env.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Makes `psql` run in another compose service.
    pub fn database_is(mut self, service: &'static str) -> Self {
        self.database = service;
        self.connection = Mutex::default();
        self
    }

    /// The root of the repository.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the arguments of `docker` that run a compose command in this project.
    fn words<'a>(&'a self, args: &[&'a str]) -> Vec<&'a str> {
        let mut words = vec!["compose", "--progress", "quiet", "-p", &self.project];
        words.extend([
            "--project-directory",
            self.root.to_str().expect("a path in UTF-8"),
        ]);
        for file in &self.files {
            words.extend(["-f", file]);
        }
        words.extend(args);
        words
    }

    /// Runs `docker compose` with `args` in this project.
    pub async fn try_compose(&self, args: &[&str]) -> Result<String, String> {
        try_docker(&self.words(args), &self.env).await
    }

    /// Like [`Self::try_compose`], but panics if it fails.
    pub async fn compose(&self, args: &[&str]) -> String {
        self.try_compose(args)
            .await
            .unwrap_or_else(|error| panic!("{error}"))
    }

    /// Describes a `docker compose` with `args` that runs while the test goes on.
    pub fn launch_compose(&self, args: &[&str]) -> process::Launch {
        // Docker needs the user's environment to find its engine and its plugins.
        process::Launch::binary("/usr/bin/env")
            .arg("docker")
            .args(self.words(args))
            .dir(&self.root)
            .envs(std::env::vars())
            .envs(self.env.iter().cloned())
    }

    /// Starts `services` (all if empty) and waits until they are healthy.
    pub async fn up(&self, services: &[&str]) {
        let mut args = vec!["up", "-d", "--no-build", "--wait", "--wait-timeout", "120"];
        args.extend(services);
        self.compose(&args).await;
    }

    /// Starts or stops push workers. Those that stay keep their image.
    pub async fn scale_workers(&self, workers: usize) {
        let scale = format!("push-worker={workers}");
        self.compose(&[
            "up",
            "-d",
            "--no-build",
            "--no-recreate",
            "--no-deps",
            "--scale",
            &scale,
            "push-worker",
        ])
        .await;
    }

    /// The id of a service's only container.
    pub async fn container(&self, service: &str) -> String {
        let all = self.containers(service).await;
        assert_eq!(all.len(), 1, "one container of {service}");
        all.into_iter().next().expect("one container")
    }

    /// The ids of a service's running containers.
    pub async fn containers(&self, service: &str) -> Vec<String> {
        // `docker compose ps` would read all compose files first.
        let project = format!("--filter=label=com.docker.compose.project={}", self.project);
        let service = format!("--filter=label=com.docker.compose.service={service}");
        let ids = docker(&[
            "ps",
            "-q",
            "--filter=status=running",
            "--filter=label=com.docker.compose.oneoff=False",
            &project,
            &service,
        ])
        .await;
        ids.lines().map(str::to_owned).collect()
    }

    /// Runs a query and returns the result as `psql -At` prints it.
    ///
    /// Queries share one connection. After an error, the next query opens a new one.
    pub async fn try_psql(&self, sql: &str) -> Result<String, String> {
        // A cancelled query drops the connection, so the next query cannot read its rows.
        let open = self.connection.lock().take();
        let mut connection = match open {
            Some(connection) => connection,
            None => Psql::start(&self.container(self.database).await),
        };

        let Some(rows) = connection.query(sql).await else {
            return Err(connection.into_error().await);
        };
        *self.connection.lock() = Some(connection);
        Ok(rows)
    }

    /// Like [`Self::try_psql`], but panics if it fails.
    pub async fn psql(&self, sql: &str) -> String {
        tokio::time::timeout(TIMEOUT, self.try_psql(sql))
            .await
            .unwrap_or_else(|_| panic!("{sql}: still running after {TIMEOUT:?}"))
            .unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Waits until `sql` prints `expected`.
    pub async fn until_psql(&self, deadline: Duration, sql: &str, expected: &str) {
        until(deadline, sql, async || {
            let actual = self.try_psql(sql).await?;
            if actual == expected {
                Ok(())
            } else {
                Err(format!("{actual} instead of {expected}"))
            }
        })
        .await;
    }

    /// Runs `hooksctl` in a container that can reach the database.
    pub async fn hooksctl(&self, args: &[&str]) -> String {
        self.try_hooksctl(args)
            .await
            .unwrap_or_else(|error| panic!("{error}"))
    }

    pub async fn try_hooksctl(&self, args: &[&str]) -> Result<String, String> {
        self.try_compose(&[RUN_HOOKSCTL, args].concat()).await
    }

    /// The secret that the running stack uses for a variable.
    pub async fn secret(&self, variable: &str) -> String {
        let show = ["run", "--rm", "-T", "--no-deps", "secrets", "show"];
        let output = self.compose(&[&show[..], &[variable]].concat()).await;
        output.trim().to_owned()
    }

    /// Runs `hooksctl` on this machine as the first administrator. It connects to the inspector.
    pub async fn operate(&self, args: &[&str]) -> String {
        let inspector = format!("http://127.0.0.1:{}", self.inspector);
        let read_token = || self.secret("HOOKS_BOOTSTRAP_TOKEN");
        let token = self.administrator.get_or_init(read_token).await;
        let env = [
            ("HOOKS_INSPECTOR", inspector.as_str()),
            ("HOOKS_TOKEN", token.as_str()),
        ];
        let output = process::run("hooksctl", args, &env, b"").await;
        output.expect_success().stdout
    }

    /// Creates a listener token for the source `demo`.
    pub async fn token(&self) -> String {
        self.token_for("demo").await
    }

    pub async fn token_for(&self, source: &str) -> String {
        let output = self.hooksctl(&["tokens", "add", "--scope", source]).await;
        output
            .lines()
            .find(|line| line.starts_with("hk_"))
            .expect("a line with the token")
            .to_owned()
    }

    pub fn ingest(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.ingest).into()
    }

    pub fn subscribe(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.subscribe).into()
    }

    pub fn inspector(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.inspector).into()
    }

    /// The receiver's address on this machine. Push workers reach it as `receiver:8090`.
    pub fn receiver(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.receiver).into()
    }

    /// The address of a container in the stack's network.
    pub async fn address(&self, container: &str) -> String {
        let format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
        docker(&["inspect", "-f", format, container]).await
    }

    /// Whether the container's health check succeeds.
    pub async fn is_healthy(&self, container: &str) -> bool {
        docker(&["inspect", "-f", "{{.State.Health.Status}}", container]).await == "healthy"
    }

    /// Waits until every container of `service` is healthy.
    pub async fn until_healthy(&self, service: &str, deadline: Duration) {
        until_slowly(deadline, &format!("{service} to be healthy"), async || {
            let containers = self.containers(service).await;
            let mut healthy = !containers.is_empty();
            for container in containers {
                healthy &= self.is_healthy(&container).await;
            }
            healthy
        })
        .await;
    }

    /// Gets `/readyz` or another admin route of a service. These routes are reachable only in its
    /// network namespace.
    pub async fn admin(&self, service: &str, port: u16, path: &str) -> Result<String, String> {
        let container = self.container(service).await;
        let network = format!("container:{container}");
        let url = format!("http://127.0.0.1:{port}{path}");

        try_docker(
            &[
                "run",
                "--rm",
                "--network",
                &network,
                &tools(),
                "curl",
                "-sS",
                "--max-time",
                "5",
                &url,
            ],
            &[],
        )
        .await
    }
}

/// The tag of the images under test.
pub fn tag() -> String {
    std::env::var("HOOKS_TAG").unwrap_or_else(|_| "ci".to_owned())
}

/// The name of an image from tests/containers/Dockerfile.
pub fn image(target: &str) -> String {
    format!("hooks-test-{target}:{}", tag())
}

/// The image with iptables, curl and the receiver.
pub fn tools() -> String {
    image("tools")
}

/// The directory of docker-compose.yml.
pub fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .expect("the folder above tests/")
        .to_owned()
}

impl Drop for Stack {
    fn drop(&mut self) {
        let run = |args: &[&str]| {
            std::process::Command::new("docker")
                .args(self.words(args))
                .envs(self.env.iter().cloned())
                .output()
        };

        if std::thread::panicking() {
            for args in [&["ps", "-a"][..], &["logs", "--no-color", "--tail", "25"]] {
                if let Ok(output) = run(args) {
                    eprintln!("{}", String::from_utf8_lossy(&output.stdout));
                }
            }
        }

        let all = [
            "--profile",
            "*",
            "down",
            "--volumes",
            "--remove-orphans",
            "--timeout",
            "1",
        ];
        if std::env::var_os("HOOKS_KEEP_STACK").is_none() {
            let _ = run(&all);
        }
    }
}
