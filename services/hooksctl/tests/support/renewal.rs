//! A running `dev` with events whose signatures have expired.

use super::dev::{Project, START};
use super::managed_sources::{ctl, stored};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::{Launch, Service};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, sign, until};
use std::net::SocketAddr;
use url::Url;

pub const SECRET: &str = concat!("whsec_", "0123456789abcdef0123456789abcdef");

/// An age in seconds at which ingest still accepts a signature, and a replay renews it.
pub const OLD: i64 = 200;
pub const REMARK: &str = "newly signed";

const CONFIG: &str = "\
sources:
  stripe:
    verifier: stripe
    secret: ${SECRET_OF_DEV}
  from-file:
    verifier: stripe
    secret_file: secret
  unchanged:
    verifier: stripe
    secret_file: secret
    renew_signatures: false
";

/// An event that ingest has accepted.
pub struct Event {
    pub name: String,
    signature: String,
    pub body: Vec<u8>,
}

/// A running `dev` and a handler. Only `dev` has the variable with the secret of `stripe`.
pub struct DevSetup {
    pub dev: Service,
    pub project: Project,
    pub handler: Receiver,
}

impl DevSetup {
    pub async fn start(file_secret: &str) -> Self {
        let project = Project::new();
        std::fs::write(project.path("hooks.yaml"), CONFIG).expect("write");
        std::fs::write(project.path("secret"), file_secret).expect("write");

        let launch = project.launch(&["dev", "--ports", "0"]);
        let dev = launch.env("SECRET_OF_DEV", SECRET).start();
        dev.wait_log("Ctrl-C stops", START).await;

        let handler = Receiver::start().await;
        Self {
            dev,
            project,
            handler,
        }
    }

    /// Sends an event that was signed `age` seconds ago, until ingest knows the secret.
    pub async fn receive(&self, source: &str, secret: &str, age: i64) -> Event {
        let url = Url::parse(&stored(&self.project, "urls", "ingest")).expect("a URL");
        let ingest = SocketAddr::from(([127, 0, 0, 1], url.port().expect("a port")));
        let path = format!("/ingest/{source}");
        let id: u64 = rand::random();

        until(TIMEOUT, "ingest to accept the event", async || {
            let body = format!(r#"{{"id": "evt_{id}", "type": "invoice.paid"}}"#).into_bytes();
            let signature = signature(secret, sign::now() - age, &body);
            let headers = [("Stripe-Signature", signature.as_str())];
            let response = exchange(ingest, &request("POST", &path, &headers, &body)).await;
            if response.status >= 300 {
                return Err(response.status);
            }

            let name = format!("{source}/{}", response.sequence());
            Ok(Event {
                name,
                signature,
                body,
            })
        })
        .await
    }

    /// A command that sends to the handler. Its arguments contain no spaces.
    pub fn command(&self, command: &str) -> Launch {
        let args: Vec<&str> = command.split_whitespace().collect();
        self.project
            .launch(&args)
            .arg("--to")
            .arg(self.handler.url("/"))
    }

    /// Runs `replay --to`, and returns its output.
    pub async fn replay(&self, event: &Event, options: &str) -> String {
        output_of(self.command(&format!("replay {} {options}", event.name))).await
    }

    pub async fn replay_to_listeners(&self, event: &Event) {
        self.run(&format!("replay {} --listeners", event.name))
            .await;
    }

    pub async fn run(&self, command: &str) -> String {
        ctl(&self.project, command).await.expect_success().stdout
    }

    /// Returns the signature of the handler's next request, which must have the event's body.
    async fn next_signature(&self, event: &Event) -> String {
        let request = self.handler.wait_for(1, TIMEOUT).await.remove(0);
        self.handler.clear();

        assert_eq!(request.body, event.body);
        request
            .header("stripe-signature")
            .expect("a signature")
            .to_owned()
    }

    pub async fn expect_unchanged(&self, event: &Event) {
        assert_eq!(self.next_signature(event).await, event.signature);
    }

    /// Whether the next request has a recent signature that only this secret has made.
    pub async fn is_newly_signed(&self, event: &Event, secret: &str) -> bool {
        let received = self.next_signature(event).await;
        let now = sign::now();
        (now - OLD / 2..=now).any(|at| signature(secret, at, &event.body) == received)
    }
}

fn signature(secret: &str, at: i64, body: &[u8]) -> String {
    let (_, value) = sign::stripe(secret, at, body).remove(0);
    value
}

pub async fn output_of(command: Launch) -> String {
    let process = command.start();
    process.wait_exit(TIMEOUT).await;
    process.logs()
}
