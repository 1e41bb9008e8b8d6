//! A client that talks to `hooksctl mcp` as a coding agent does.

use super::relay::{as_listener, store_demo};
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::binary;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::{Value, json};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

/// A client that speaks the protocol itself.
pub struct Agent {
    _server: Child,
    input: ChildStdin,
    pub output: Lines<BufReader<ChildStdout>>,
    last_id: u64,
    _home: tempfile::TempDir,
}

impl Agent {
    pub async fn start(env: Vec<(&str, String)>, options: &[&str]) -> Self {
        let home = tempfile::tempdir().expect("a folder");
        let mut command = Command::new(binary("hooksctl"));
        command
            .arg("mcp")
            .args(options)
            .current_dir(&home)
            .env_clear()
            .env("HOME", home.path())
            .envs(env);

        let mut server = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // The log only repeats the errors in the responses.
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .expect("hooksctl");

        let input = server.stdin.take().expect("a pipe");
        let output = BufReader::new(server.stdout.take().expect("a pipe")).lines();
        let mut agent = Self {
            _server: server,
            input,
            output,
            last_id: 0,
            _home: home,
        };

        let client = json!({"name": "test", "version": "1"});
        let hello =
            json!({"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": client});
        assert_eq!(
            agent.request("initialize", hello).await["result"]["serverInfo"]["name"],
            "hooks"
        );

        agent
            .write(json!({"jsonrpc": "2.0", "method": "notifications/initialized"}))
            .await;
        agent
    }

    pub async fn as_admin(relay: &Relay, options: &[&str]) -> Self {
        let admin = vec![
            ("HOOKS_INSPECTOR", relay.url(Program::Inspector)),
            ("HOOKS_TOKEN", ADMIN.to_owned()),
        ];
        Self::start([as_listener(relay).env(), admin].concat(), options).await
    }

    pub async fn write(&mut self, message: Value) {
        self.input
            .write_all(format!("{message}\n").as_bytes())
            .await
            .expect("a running server");
    }

    /// Sends a request, and returns its id.
    pub async fn send(&mut self, method: &str, params: Value) -> u64 {
        self.last_id += 1;
        self.write(
            json!({"jsonrpc": "2.0", "id": self.last_id, "method": method, "params": params}),
        )
        .await;
        self.last_id
    }

    pub async fn next(&mut self) -> Value {
        let line = tokio::time::timeout(TIMEOUT, self.output.next_line())
            .await
            .expect("a response in time");
        serde_json::from_str(&line.expect("text").expect("a running server")).expect("JSON")
    }

    pub async fn request(&mut self, method: &str, params: Value) -> Value {
        let id = self.send(method, params).await;
        loop {
            let response = self.next().await;
            if response["id"] == id {
                return response;
            }
        }
    }

    /// The structured result of a tool, or the text of its error.
    pub async fn try_call(&mut self, tool: &str, arguments: Value) -> Result<Value, String> {
        let response = self
            .request("tools/call", json!({"name": tool, "arguments": arguments}))
            .await;
        match response["result"]["isError"].as_bool() {
            Some(false) => Ok(response["result"]["structuredContent"].clone()),
            Some(true) => Err(response["result"]["content"][0]["text"]
                .as_str()
                .expect("text")
                .to_owned()),
            None => panic!("not a tool's result: {response}"),
        }
    }

    pub async fn call(&mut self, tool: &str, arguments: Value) -> Value {
        self.try_call(tool, arguments).await.expect(tool)
    }

    pub async fn assert_fails(&mut self, tool: &str, arguments: Value, part: &str) {
        let error = self.try_call(tool, arguments).await.expect_err(part);
        assert!(
            error.contains(part) && error.len() < 2100,
            "no {part:?} in: {error}"
        );
    }

    /// Looks for the next event of `demo` without waiting. Returns its name and `truncated`.
    pub async fn event_after(&mut self, after: i64) -> Value {
        let arguments = json!({"source": "demo", "after": after, "timeout_seconds": 0});
        let result = self.call("wait_for_event", arguments).await;
        json!([result["event"]["event"], result["truncated"]])
    }
}

/// Stores events with the customers `cus_1`, `cus_2` and so on.
pub async fn store(relay: &Relay, count: usize) {
    for n in 1..=count {
        store_demo(
            relay,
            &format!("id-{n}"),
            format!(r#"{{"customer": "cus_{n}", "n": {n}}}"#).as_bytes(),
        )
        .await;
    }
}
