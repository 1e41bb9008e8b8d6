//! Replays get a renewed signature in the folder of `dev`, and nothing else does (ADR 20).

use crate::dev::{Project, START, stop};
use crate::managed_sources::{ctl, database, stored};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::{Launch, Service, Signal};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, sign, until};
use sha2::{Digest as _, Sha256};
use std::net::SocketAddr;
use url::Url;

const SECRET: &str = concat!("whsec_", "0123456789abcdef0123456789abcdef");
const OTHER_SECRET: &str = concat!("whsec_", "fedcba9876543210fedcba9876543210");

/// An age in seconds at which ingest still accepts a signature, and a replay renews it.
const OLD: i64 = 200;
const REMARK: &str = "newly signed";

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
    resign: false
";

/// An event that ingest has accepted.
struct Event {
    name: String,
    signature: String,
    body: Vec<u8>,
}

/// A running `dev` and a handler. Only `dev` has the variable with the secret of `stripe`.
struct Laptop {
    dev: Service,
    project: Project,
    handler: Receiver,
}

impl Laptop {
    async fn start(file_secret: &str) -> Self {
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
    async fn receive(&self, source: &str, secret: &str, age: i64) -> Event {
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
    fn command(&self, command: &str) -> Launch {
        let args: Vec<&str> = command.split_whitespace().collect();
        self.project
            .launch(&args)
            .arg("--to")
            .arg(self.handler.url("/"))
    }

    /// Runs `replay --to`, and returns its output.
    async fn replay(&self, event: &Event, options: &str) -> String {
        output_of(self.command(&format!("replay {} {options}", event.name))).await
    }

    async fn replay_to_listeners(&self, event: &Event) {
        self.run(&format!("replay {} --listeners", event.name))
            .await;
    }

    async fn run(&self, command: &str) -> String {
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

    async fn expect_unchanged(&self, event: &Event) {
        assert_eq!(self.next_signature(event).await, event.signature);
    }

    /// Whether the next request has a recent signature that only this secret has made.
    async fn is_newly_signed(&self, event: &Event, secret: &str) -> bool {
        let received = self.next_signature(event).await;
        let now = sign::now();
        (now - OLD / 2..=now).any(|at| signature(secret, at, &event.body) == received)
    }
}

fn signature(secret: &str, at: i64, body: &[u8]) -> String {
    let (_, value) = sign::stripe(secret, at, body).remove(0);
    value
}

async fn output_of(command: Launch) -> String {
    let process = command.start();
    process.wait_exit(TIMEOUT).await;
    process.logs()
}

#[tokio::test]
async fn forward_renews_only_replays_and_follows_changes_of_the_secret() {
    let laptop = Laptop::start(SECRET).await;
    laptop.run("sources add managed --verifier stripe").await;
    until(TIMEOUT, "the token to cover the new source", async || {
        let sql = "select from hooks_relay.tokens where 'managed' = any(scopes)";
        let rows = database(&laptop.project).await.query(sql, &[]).await;
        !rows.expect("the tokens").is_empty()
    })
    .await;

    for source in ["managed", "from-file"] {
        let forward = laptop.command(&format!("forward {source}")).start();
        forward.wait_log("Ctrl-C to stop", TIMEOUT).await;

        let mut events = Vec::new();
        for secret in [SECRET, OTHER_SECRET] {
            std::fs::write(laptop.project.path("secret"), secret).expect("write");
            laptop
                .run("sources set-secret managed --secret-file secret --now")
                .await;

            let event = laptop.receive(source, secret, OLD).await;
            laptop.expect_unchanged(&event).await;

            until(TIMEOUT, "a renewed signature", async || {
                laptop.replay_to_listeners(&event).await;
                laptop.is_newly_signed(&event, secret).await
            })
            .await;
            events.push(event);
        }
        forward.wait_log(REMARK, TIMEOUT).await;

        // Whoever knew the replaced secret may have forged this event.
        laptop.replay_to_listeners(&events[0]).await;
        laptop.expect_unchanged(&events[0]).await;
    }

    // The console advises `--sign-with` only for results without a new signature.
    let database = database(&laptop.project).await;
    until(TIMEOUT, "a report of a renewal", async || {
        let sql = "select bool_and(is_replay) from hooks_relay.forward_results where is_signed";
        let row = database.query_one(sql, &[]).await.expect("the results");
        row.get::<_, Option<bool>>(0) == Some(true)
    })
    .await;
    stop(laptop.dev).await;
}

#[tokio::test]
async fn replay_renews_a_stale_signature_unless_an_option_or_the_source_forbids_it() {
    let laptop = Laptop::start(SECRET).await;
    let event = laptop.receive("stripe", SECRET, OLD).await;

    laptop.handler.respond("/", Script::status(400));
    let output = laptop.replay(&event, "").await;
    assert!(laptop.is_newly_signed(&event, SECRET).await);
    assert!(output.contains(REMARK), "{output}");
    assert!(!output.contains("--sign-with"), "{output}");

    let fresh = laptop.receive("stripe", SECRET, 5).await;
    let output = laptop.replay(&fresh, "").await;
    laptop.expect_unchanged(&fresh).await;
    assert!(
        !output.contains(REMARK) && !output.contains("--sign-with"),
        "{output}"
    );

    let script = "function handler(webhook) { return webhook; }";
    std::fs::write(laptop.project.path("script.js"), script).expect("write");
    laptop.replay(&event, "--transform script.js").await;
    laptop.expect_unchanged(&event).await;

    // This scheme uses another header, so the provider's would show a renewal.
    laptop.replay(&event, "--sign-with github:@secret").await;
    laptop.expect_unchanged(&event).await;

    let forbidden = laptop.receive("unchanged", SECRET, OLD).await;
    let output = laptop.replay(&forbidden, "").await;
    laptop.expect_unchanged(&forbidden).await;
    assert!(output.contains("--sign-with"), "{output}");

    let exported = laptop.receive("from-file", SECRET, OLD).await;
    let export = laptop.run("events export from-file").await;
    std::fs::write(laptop.project.path("events.jsonl"), export).expect("write");
    output_of(laptop.command("replay --file events.jsonl")).await;
    laptop.expect_unchanged(&exported).await;

    let handover = laptop.project.read(".hooks/renewal").expect("the file");
    assert!(!handover.contains("whsec_"), "{handover}");

    stop(laptop.dev).await;
    assert_eq!(laptop.project.read(".hooks/renewal"), None);
}

#[tokio::test]
async fn signature_that_does_not_fit_the_body_is_not_renewed() {
    let laptop = Laptop::start(SECRET).await;
    let mut event = laptop.receive("stripe", SECRET, OLD).await;

    event.body.make_ascii_uppercase();
    let hash = Sha256::digest(&event.body).to_vec();
    let forge = "update hooks_relay.events set body = $1, body_sha256 = $2 where source = 'stripe'";
    let database = database(&laptop.project).await;
    database
        .execute(forge, &[&event.body, &hash])
        .await
        .expect("forged");

    laptop.replay(&event, "").await;
    laptop.expect_unchanged(&event).await;
    stop(laptop.dev).await;
}

#[tokio::test]
async fn events_of_another_relay_are_not_renewed_even_with_the_same_secret() {
    let laptop = Laptop::start(SECRET).await;
    let other = Laptop::start(OTHER_SECRET).await;
    let variables = [
        ("HOOKS_SERVER", stored(&other.project, "urls", "subscribe")),
        ("HOOKS_TOKEN", stored(&other.project, "tokens", "listener")),
    ];
    let from_other = |command: &str| laptop.command(command).envs(variables.clone());

    for (source, secret) in [("stripe", SECRET), ("from-file", OTHER_SECRET)] {
        let forward = from_other(&format!("forward {source}")).start();
        forward.wait_log("Ctrl-C to stop", TIMEOUT).await;
        let event = other.receive(source, secret, OLD).await;
        laptop.expect_unchanged(&event).await;

        other.replay_to_listeners(&event).await;
        laptop.expect_unchanged(&event).await;

        output_of(from_other(&format!("replay {}", event.name))).await;
        laptop.expect_unchanged(&event).await;
    }

    stop(other.dev).await;
    stop(laptop.dev).await;
}

/// Its addresses stay in the folder, although any relay may listen there by now.
#[tokio::test]
async fn nothing_is_renewed_after_dev_was_killed() {
    let laptop = Laptop::start(SECRET).await;
    let forward = laptop.command("forward stripe").start();
    forward.wait_log("Ctrl-C to stop", TIMEOUT).await;
    let event = laptop.receive("stripe", SECRET, OLD).await;
    laptop.expect_unchanged(&event).await;

    laptop.dev.signal(Signal::Kill);
    laptop.dev.wait_exit(TIMEOUT).await;

    laptop.replay_to_listeners(&event).await;
    laptop.expect_unchanged(&event).await;
}

#[tokio::test]
async fn catch_up_skips_an_expired_event_and_the_suggested_replay_renews_it() {
    let laptop = Laptop::start(SECRET).await;
    let expired = laptop.receive("stripe", SECRET, 290).await;
    let expires_at = sign::now() + 10;
    until(START, "the signature to expire", async || {
        sign::now() > expires_at
    })
    .await;
    let recent = laptop.receive("stripe", SECRET, OLD).await;

    let forward = laptop.command("forward stripe --after 0").start();
    laptop.expect_unchanged(&recent).await;

    let line = forward.wait_log("hooksctl replay stripe/1", TIMEOUT).await;
    assert!(!line.contains("--sign-with"), "{line}");

    let (_, command) = line.split_once("hooksctl ").expect("a command");
    laptop.run(command.trim()).await;
    assert!(laptop.is_newly_signed(&expired, SECRET).await);
    stop(laptop.dev).await;
}
