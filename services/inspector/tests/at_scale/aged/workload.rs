//! An aged database with real processes, and the steps of `workload.txt`.

use super::read;
use crate::load::SECRET;
use crate::walk::{self, Places};
use crate::{evaluate_once, load, places};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::process::run;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sse::Stream;
use hooks_testkit::{sign, until};
use serde_json::json;
use std::time::Duration;
use tokio_postgres::Client;
use uuid::Uuid;

/// Longer than any step takes on a busy machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);

pub struct Workload {
    /// A connection whose statements are not counted.
    pub observer: Client,
    relay: Relay,
    streams: Vec<Stream>,

    places: Places,
    /// Failed requests and commands. The workload continues, so that the costs are still printed.
    faults: Vec<String>,
    _receiver: Receiver,
}

impl Workload {
    pub async fn load(days: u32) -> Self {
        let options = ClusterOptions::default()
            .with("shared_preload_libraries", "pg_stat_statements")
            .with("autovacuum", "off");
        let db = TestDb::on(&Cluster::start(options).await).await;
        let receiver = Receiver::start().await;
        receiver.respond("/sub_down", Script::status(500));

        let begin = read("begin.sql")
            .replace("{days}", &days.to_string())
            .replace("{token}", ADMIN)
            .replace("{receiver}", &receiver.url("/"))
            .replace("{secret}", SECRET);
        load::run(&db, &begin).await;
        load::store_signing_secrets(&db).await;

        let log = read("log.sql");
        let deliveries = read("deliveries.sql");
        tokio::join!(load::run(&db, &log), load::run(&db, &deliveries));
        load::run(&db, load::LAPTOPS).await;
        load::run(&db, "vacuum (analyze)").await;

        let yaml: String = db.query_one("table fixture.config", &[]).await.get(0);
        let places = places(&db, "(date_trunc('hour', now()) - interval '1 day')").await;
        let observer = db.client().await;
        let reset =
            "set pg_stat_statements.track = 'none'; select fixture.pg_stat_statements_reset()";
        observer.batch_execute(reset).await.expect(reset);

        let relay = Relay::builder(&yaml).database(db).start(&[]).await;
        Self {
            observer,
            relay,
            streams: Vec::new(),
            places,
            faults: Vec::new(),
            _receiver: receiver,
        }
    }

    /// Runs one line of `workload.txt`.
    pub async fn step(&mut self, verb: &str, rest: &str) {
        match verb {
            "start" => self.relay.start(&[program(rest)]).await,
            "run" => self.run(rest).await,
            "until" => self.until(rest).await,
            "evaluate" => evaluate_once(&self.observer).await,
            "pages" => self.pages(rest).await,
            "webhooks" => self.webhooks(rest).await,
            "listen" => {
                let mut stream =
                    Stream::open(self.relay.address(Program::Subscribe), rest, ADMIN).await;
                stream.next_message(STEP_TIMEOUT).await;
                self.streams.push(stream);
            }
            service => {
                let (method, rest) = rest.split_once(' ').expect("a method and a path");
                let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
                self.call(service, method, path, body).await;
            }
        }
    }

    /// Returns the faults. A statement that times out is one, because `pg_stat_statements` does not
    /// count it.
    pub fn finish(mut self) -> Vec<String> {
        let log = self.relay.db.cluster().log();
        for after in log.split("due to statement timeout").skip(1) {
            self.faults
                .push(format!("a statement timed out: {after:.300}"));
        }
        self.faults
    }

    async fn run(&mut self, command: &str) {
        let mut env = self.relay.hooksctl(ADMIN).env();
        env.push(("HOOKS_DATABASE_URL", self.relay.db.url()));
        env.push((
            "HOOKS_MAINTENANCE_DATABASE_URL",
            self.relay.db.url_for("maintenance"),
        ));
        let env: Vec<_> = env
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();

        let words: Vec<_> = command.split(' ').collect();
        let output = run(words[0], &words[1..], &env, b"").await;
        // This database has failing subscriptions, which `doctor` must report.
        let expected_code = i32::from(command == "hooksctl doctor");
        if output.code() != expected_code {
            self.faults.push(format!(
                "{command}: {:.3000}{}",
                output.stdout, output.stderr
            ));
        }
    }

    async fn until(&self, condition: &str) {
        let sql = format!("select {condition}");
        let what = format!("{condition} (faults: {:?})", self.faults);
        until(STEP_TIMEOUT, &what, async || {
            self.observer
                .query_one(&sql, &[])
                .await
                .expect(condition)
                .get::<_, bool>(0)
        })
        .await;
    }

    /// Sends a webhook to each source.
    ///
    /// Each webhook is pushed before the next one is sent, so that batches do not depend on the
    /// machine's speed.
    async fn webhooks(&mut self, sources: &str) {
        for source in sources.split(' ') {
            let id = Uuid::new_v4().to_string();
            let body = json!({"data": {"id": id}}).to_string();
            let path = format!("/ingest/{source}");
            let headers = sign::github(SECRET, &id, "push", body.as_bytes());

            let response = self
                .send("ingest", "POST", &path, &sign::borrowed(&headers), &body)
                .await;
            assert!(response.status < 300, "{path}: {}", response.text());
            self.until(&format!("fixture.is_pushed('{source}')")).await;
        }
    }

    /// Signs up a user with this role, who then requests every page.
    async fn pages(&mut self, role: &str) {
        let is_admin = role == "admin";
        let sources = if is_admin { vec![] } else { vec!["alpha"] };
        let input = json!({"role": role, "sources": sources});
        let invite = self
            .call("inspector", "POST", "/api/invites", &input.to_string())
            .await
            .json();

        assert_eq!(self.relay.sign_up(&invite["code"], role).await, 303);
        let cookie = self.relay.sign_in(role).await.cookies().remove(0);

        if is_admin {
            self.observer
                .batch_execute(load::ASSIGN_LAPTOP)
                .await
                .expect("a laptop");
        }

        for (path, _) in walk::paths(&self.places)
            .iter()
            .filter(|(_, is_for_members)| is_admin || *is_for_members)
        {
            let response = self
                .send("inspector", "GET", path, &[("Cookie", &cookie)], "")
                .await;
            if !crate::is_expected(path, response.status) {
                self.faults
                    .push(format!("GET {path} as {role}: {}", response.status));
            }
        }
    }

    async fn call(&mut self, service: &str, method: &str, path: &str, body: &str) -> RawResponse {
        let token = format!("Bearer {ADMIN}");
        let headers = [
            ("Authorization", token.as_str()),
            ("Content-Type", "application/json"),
        ];
        let response = self.send(service, method, path, &headers, body).await;
        if response.status >= 300 {
            self.faults.push(format!(
                "{method} {path}: {} {:.300}",
                response.status,
                response.text()
            ));
        }
        response
    }

    async fn send(
        &self,
        service: &str,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> RawResponse {
        exchange(
            self.relay.address(program(service)),
            &request(method, path, headers, body.as_bytes()),
        )
        .await
    }
}

fn program(name: &str) -> Program {
    let found = Program::ALL
        .into_iter()
        .find(|program| program.name() == name);
    found.unwrap_or_else(|| panic!("{name} is neither a step nor a service"))
}
