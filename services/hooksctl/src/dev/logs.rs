//! Reads the JSON log lines of the services. By default `dev` shows only their warnings and the
//! requests that ingest rejects.

use super::console::Console;
use super::lines::{self, Outcome};
use crate::output::{hooksctl, printable};
use hooks_core::service::logging::target;
use hooks_inspector_api::push::{DISABLED_BY_WORKER, describe_state_reason};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::time::Instant;

/// A line of a service's log.
#[derive(Debug, Deserialize)]
struct LogRecord {
    level: Level,
    message: String,
    target: String,
    /// The remaining JSON members, which differ from message to message.
    #[serde(flatten)]
    members: Map<String, Value>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Level {
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

impl LogRecord {
    /// Returns the value of a member as text that is safe for a terminal.
    fn member(&self, name: &str) -> Option<String> {
        self.members.get(name).map(|value| match value {
            Value::String(text) => printable(text),
            other => other.to_string(),
        })
    }
}

/// Members that every log line has, and that `dev` does not print.
const COMMON_MEMBERS: [&str; 2] = ["time", "service"];

/// Returns `HOOKS_LOG_LEVEL` for the services. It enables the log lines that `dev` always shows,
/// and those that the user's own `HOOKS_LOG_LEVEL` asks for.
pub fn level(is_verbose: bool) -> String {
    let user_level = std::env::var("HOOKS_LOG_LEVEL").unwrap_or_default();
    if is_verbose {
        return format!("{}=debug,{user_level}", target::STALE_EVENT);
    }
    format!(
        "{}=info,{}=debug,{user_level}",
        target::DUPLICATE,
        target::REJECTED
    )
}

/// Shows a line that a service has written.
pub fn show(console: Console, service: &str, line: &str) {
    let record = match serde_json::from_str::<LogRecord>(line) {
        Ok(record) if !console.is_verbose() => record,
        // Not a log line, such as the message of a panic.
        _ => return console.log(service, line),
    };

    let text = |name: &str| record.member(name).unwrap_or_default();
    match record.target.as_str() {
        target::DUPLICATE => {
            let subject = format!("{}/{}", text("source"), text("sequence"));
            lines::print(
                console,
                &subject,
                Outcome::Duplicate,
                "not stored again",
                None,
            );
        }
        target::REJECTED => {
            show_rejection(console, &text("source"), &text("reason"), &text("detail"))
        }
        target::SUBSCRIPTION_DISABLED => {
            let stored_reason = text("reason");
            let reason = describe_state_reason(Some(DISABLED_BY_WORKER), &stored_reason);
            console.warn(&format!("a subscription was disabled: {reason}"));
        }
        // Not shown, because `hooksctl sources check` explains weak verifiers, and `feed.rs`
        // already prints a line for each failed delivery.
        target::SOURCE_WARNING | target::DELIVERIES_FAILED => {}
        _ => match record.level {
            Level::Error | Level::Warn => {
                console.warn(&format!("{service}: {}", describe(&record)))
            }
            // Services write these only if `HOOKS_LOG_LEVEL` asks for them.
            Level::Debug | Level::Trace => console.log(service, &describe(&record)),
            Level::Info => {}
        },
    }
}

fn show_rejection(console: Console, source: &str, reason: &str, detail: &str) {
    let text = rejection_text(reason, detail);
    let is_first = console.rejections.lock().add(source, &text, Instant::now());
    if !is_first {
        return;
    }

    let command = if can_be_explained(reason) {
        Some(hooksctl!("sources explain {source}").to_string())
    } else {
        None
    };
    lines::print(
        console,
        source,
        Outcome::Rejected,
        &text,
        command.as_deref(),
    );
}

/// Says why a request was rejected. If ingest has no details, `detail` repeats `reason`.
fn rejection_text(reason: &str, detail: &str) -> String {
    if detail == reason {
        reason.replace('_', " ")
    } else {
        detail.to_owned()
    }
}

/// Whether `sources explain` knows more about a rejection with this reason.
fn can_be_explained(reason: &str) -> bool {
    reason != "unavailable"
}

fn describe(record: &LogRecord) -> String {
    format!("{}{}", printable(&record.message), fields(record))
}

/// Formats each member as ` name=value`, except for the [`COMMON_MEMBERS`].
fn fields(record: &LogRecord) -> String {
    let names = record
        .members
        .keys()
        .filter(|name| !COMMON_MEMBERS.contains(&name.as_str()));
    names
        .map(|name| format!(" {name}={}", record.member(name).unwrap_or_default()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> LogRecord {
        serde_json::from_str(json).expect("an object")
    }

    #[test]
    fn rejection_shows_the_detail_or_else_the_reason_in_words() {
        let detail = "header x_signature is missing or empty";

        assert_eq!(rejection_text("missing_header", detail), detail);
        assert_eq!(rejection_text("too_large", "too_large"), "too large");
        assert_eq!(rejection_text("unavailable", "unavailable"), "unavailable");

        assert!(can_be_explained("missing_header"));
        assert!(can_be_explained("too_large"));
        assert!(!can_be_explained("unavailable"));
    }

    #[test]
    fn other_members_of_a_record_are_its_fields() {
        let record = read(
            r#"{"level":"warn","message":"m","target":"hooks_core",
                "condition":"database","rows":3}"#,
        );

        assert_eq!(fields(&record), " condition=database rows=3");
    }
}
