//! What users ask about events, and through which interface.

use super::log::{Log, SMALL_SOURCE};
use hooks_testkit::http::get;
use hooks_testkit::process::{binary, run};
use hooks_testkit::relay::ADMIN;
use serde_json::{Value, json};
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;

#[derive(Debug)]
pub struct Question {
    pub name: &'static str,
    interface: Interface,
}

#[derive(Debug)]
enum Interface {
    /// The arguments of hooksctl.
    Command(&'static str),
    /// The path of a page of the console.
    Page(&'static str),
    /// A search in the first call of MCP's `list_events`.
    Agent(&'static str),
}

pub fn all() -> Vec<Question> {
    use Interface::{Agent, Command, Page};

    let questions = [
        ("list", Command("events list --json")),
        ("list --asc", Command("events list --json --asc")),
        ("list by id", Command("events list s0 id=ord_1 --json")),
        ("export by id", Command("events export s0 id=ord_1")),
        ("MCP by id", Agent("id=ord_1")),
        (
            "replay by id",
            Command("replay s0 --search id=ord_1 --subscription billing --dry-run"),
        ),
        (
            "erase by id",
            Command("events erase --where id=ord_1 --dry-run --json"),
        ),
        (
            "list by surname",
            Command("events list --search müller --json"),
        ),
        (
            "list by comparison",
            Command("events list --search items.qty>99 --json"),
        ),
        (
            "list by prefix",
            Command("events list --search customer.email^=nobody --json"),
        ),
        (
            "list by state",
            Command("events list --state given-up --json"),
        ),
        ("export 1,000", Command("events export SMALL")),
        (
            "export 1,000 --containing",
            Command("events export SMALL --containing eur"),
        ),
        (
            "replay 1,000 --to",
            Command("replay SMALL --since 1d --to RECEIVER --yes --json"),
        ),
        ("page of the list", Page("/events")),
        ("page of a search", Page("/events?q=id%3Dord_1")),
        ("page of an old event", Page("/events/s0/2")),
    ];
    questions
        .map(|(name, interface)| Question { name, interface })
        .into()
}

impl Question {
    /// Returns the number of lines or events in the answer.
    pub async fn ask(&self, log: &Log) -> usize {
        let hooksctl = format!("{}hooksctl", log.relay.folder);
        let env = [
            ("HOOKS_INSPECTOR", &*log.inspector.url("").await),
            ("HOOKS_SERVER", &*log.subscribe.url("").await),
            ("HOOKS_TOKEN", ADMIN),
        ];

        match self.interface {
            Interface::Command(command) => {
                let command = command
                    .replace("SMALL", SMALL_SOURCE)
                    .replace("RECEIVER", &format!("http://{}/", log.receiver));
                let args: Vec<&str> = command.split(' ').collect();
                let output = run(&hooksctl, &args, &env, b"").await;
                output.expect_success().stdout.lines().count()
            }
            Interface::Page(path) => {
                let address = log.inspector.address().await;
                let (host, bearer) = (address.to_string(), format!("Bearer {ADMIN}"));
                let page = get(
                    address,
                    path,
                    &[("Host", &host), ("Authorization", &bearer)],
                )
                .await;
                assert_eq!(page.status, 200, "{path}");
                page.text().matches(" id=\"event-").count()
            }
            Interface::Agent(search) => ask_agent(&hooksctl, &env, search).await,
        }
    }
}

async fn ask_agent(hooksctl: &str, env: &[(&str, &str)], search: &str) -> usize {
    let mut server = Command::new(binary(hooksctl))
        .arg("mcp")
        .envs(env.iter().copied())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .expect("hooksctl");

    let client = json!({"name": "bench", "version": "1"});
    let hello = json!({"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": client});
    let call = json!({"name": "list_events", "arguments": {"source": "s0", "search": search}});
    let messages = [
        json!({"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": hello}),
        json!({"jsonrpc": "2.0", "method": "notifications/initialized"}),
        json!({"jsonrpc": "2.0", "id": 2, "method": "tools/call", "params": call}),
    ];
    let input = server.stdin.as_mut().expect("a pipe");
    let lines = messages.map(|message| format!("{message}\n")).concat();
    input.write_all(lines.as_bytes()).await.expect("written");

    let mut output = BufReader::new(server.stdout.take().expect("a pipe")).lines();
    loop {
        let line = output.next_line().await.expect("read").expect("a response");
        let response: Value = serde_json::from_str(&line).expect("JSON");
        if response["id"] == 2 {
            let events = response["result"]["structuredContent"]["events"].as_array();
            return events.expect(&line).len();
        }
    }
}
