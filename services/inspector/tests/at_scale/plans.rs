//! Parses the plans in the server's log and assigns them to requests.

use hooks_postgres::{number_parameters, with_name};
use hooks_testkit::pg::Cluster;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// A statement that was run.
#[derive(Debug, Clone)]
pub struct Execution {
    /// The name of the statement; None if it is not one of the inspector's.
    pub name: Option<&'static str>,
    pub text: String,
    pub milliseconds: f64,
    /// Number of 8 KiB pages that were read.
    pub pages: i64,
    /// The scanned tables and partitions.
    pub tables: BTreeSet<String>,
    /// Tables that were read completely, except tiny ones.
    pub read_whole: BTreeSet<String>,
}

/// A request and the statements that it ran.
#[derive(Debug)]
pub struct Request {
    pub label: String,
    pub executions: Vec<Execution>,
}

impl Request {
    pub fn pages(&self) -> i64 {
        self.executions
            .iter()
            .map(|execution| execution.pages)
            .sum()
    }
}

const MARK: &str = "LOG:  request: ";

/// Writes a line to the server's log. The plans after it belong to this request.
pub async fn mark(client: &tokio_postgres::Client, label: &str) {
    let quoted = label.replace('\'', "''");
    let sql = format!("do $$ begin raise log 'request: %', '{quoted}'; end $$");
    client.batch_execute(&sql).await.expect("a mark in the log");
}

/// All requests since the first mark.
pub fn read(cluster: &Cluster) -> Vec<Request> {
    let log = cluster.log();
    let mut requests: Vec<Request> = Vec::new();
    let mut lines = log.lines().peekable();

    while let Some(line) = lines.next() {
        if let Some((_, label)) = line.split_once(MARK) {
            requests.push(Request {
                label: label.to_owned(),
                executions: Vec::new(),
            });
            continue;
        }

        let Some((_, timing)) = line.split_once("LOG:  duration: ") else {
            continue;
        };
        let mut plan = String::new();
        while let Some(more) = lines.next_if(|line| line.starts_with('\t')) {
            plan.push_str(more);
            plan.push('\n');
        }

        let Some(request) = requests.last_mut() else {
            continue;
        };
        let plan: Value =
            serde_json::from_str(&plan).unwrap_or_else(|error| panic!("{error} in {plan}"));
        let milliseconds = timing
            .split(' ')
            .next()
            .and_then(|text| text.parse().ok())
            .unwrap_or_default();
        request
            .executions
            .push(parse_execution(&plan, milliseconds));
    }
    requests
}

fn parse_execution(logged: &Value, milliseconds: f64) -> Execution {
    let text = logged["Query Text"].as_str().unwrap_or_default().to_owned();
    let plan = &logged["Plan"];
    let mut execution = Execution {
        name: statement_name(&text),
        milliseconds,
        pages: count_pages(plan),
        tables: BTreeSet::new(),
        read_whole: BTreeSet::new(),
        text,
    };

    collect_tables(plan, &mut execution);
    execution
}

/// For tables up to this many pages, such as a day that has just begun, a full scan is cheaper than
/// an index.
const TINY_TABLE_PAGES: i64 = 64;

fn count_pages(plan: &Value) -> i64 {
    let number = |name: &str| plan[name].as_i64().unwrap_or_default();
    number("Shared Hit Blocks") + number("Shared Read Blocks")
}

/// Records the tables that a plan node and its children have scanned.
fn collect_tables(plan: &Value, execution: &mut Execution) {
    if let Some(table) = plan["Relation Name"].as_str() {
        // Plans also contain nodes that were never executed.
        if plan["Actual Loops"].as_i64() != Some(0) {
            execution.tables.insert(table.to_owned());
            if plan["Node Type"] == "Seq Scan" && count_pages(plan) > TINY_TABLE_PAGES {
                execution.read_whole.insert(table.to_owned());
            }
        }
    }

    for inner in plan["Plans"].as_array().into_iter().flatten() {
        collect_tables(inner, execution);
    }
}

/// The name of each statement of the inspector, with the text that PostgreSQL gets.
static STATEMENTS: LazyLock<Vec<(&str, String)>> = LazyLock::new(|| {
    hooks_inspector::statements()
        .iter()
        .map(|sql| (sql.name, with_name(sql.name, &number_parameters(sql.text))))
        .collect()
});

fn statement_name(query: &str) -> Option<&'static str> {
    let (name, _) = STATEMENTS.iter().find(|(_, text)| text == query)?;
    Some(name)
}
