//! Logging as text or JSON (`HOOKS_LOG_FORMAT`).
//!
//! A level in `HOOKS_LOG_LEVEL` only applies to the relay's own crates. Libraries log warnings
//! only, because at lower levels they log bodies and passwords. To see more of one library, name
//! it: `debug,tokio_postgres=debug`.

use log::LevelFilter;
use log::kv::{Error, Key, Value, VisitSource};
use std::io::Write;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The prefix of the log targets of the relay's own crates.
const RELAY_TARGET: &str = "hooks";

/// The log targets by which `hooksctl dev` recognizes records. It never matches their messages,
/// because the wording may change.
pub mod target {
    /// Ingest has received a duplicate. The record has `source` and `sequence`.
    pub const DUPLICATE: &str = "hooks_ingest::duplicate";
    /// Ingest has rejected a request. The record has `source`, `reason` and `detail`.
    pub const REJECTED: &str = "hooks_ingest::rejected";
    /// A setting of a source is valid but probably a mistake.
    pub const SOURCE_WARNING: &str = "hooks_core::source_warning";
    /// A stream has skipped a stale event. Logged at the level `debug`.
    pub const STALE_EVENT: &str = "hooks_subscribe::listener::stale_event";
    /// Deliveries of a subscription have failed permanently.
    pub const DELIVERIES_FAILED: &str = "hooks_push_worker::deliveries_failed";
    /// A subscription was disabled. The record has `reason`.
    pub const SUBSCRIPTION_DISABLED: &str = "hooks_push_worker::subscription_disabled";
}

/// Starts logging. Every line contains `service`. Further calls have no effect.
pub fn start(service: &'static str) {
    start_at(service, LevelFilter::Info);
}

/// Starts logging with another default level.
pub fn start_at(service: &'static str, default_level: LevelFilter) {
    let levels = std::env::var("HOOKS_LOG_LEVEL").unwrap_or_default();
    let json = std::env::var("HOOKS_LOG_FORMAT").is_ok_and(|format| format == "json");

    let mut builder = env_logger::Builder::new();
    builder
        .filter_level(LevelFilter::Warn)
        .filter_module(RELAY_TARGET, default_level);
    // actix would log an error for every malformed request.
    builder.filter_module("actix_http::h1", LevelFilter::Off);

    let (filters, invalid) = parse(&levels);
    for (target, level) in filters {
        builder.filter_module(target, level);
    }

    builder
        .target(env_logger::Target::Stderr)
        .format(move |out, record| {
            if json {
                write_json(out, record, service)
            } else {
                write_text(out, record, service)
            }
        });
    let _ = builder.try_init();

    for part in invalid {
        log::warn!(
            "HOOKS_LOG_LEVEL: ignoring the invalid part `{part}`; use off, error, warn, info, \
             debug or trace, or a library with its level, such as tokio_postgres=debug"
        );
    }
}

/// Parses `HOOKS_LOG_LEVEL`. Returns targets with their levels, and the invalid parts.
fn parse(text: &str) -> (Vec<(&str, LevelFilter)>, Vec<&str>) {
    let mut filters = Vec::new();
    let mut invalid = Vec::new();

    for part in text
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
    {
        let (target, level) = part.split_once('=').unwrap_or((RELAY_TARGET, part));
        match level.trim().parse() {
            Ok(level) if !target.trim().is_empty() => filters.push((target.trim(), level)),
            _ => invalid.push(part),
        }
    }
    (filters, invalid)
}

/// Returns the first `limit` characters of untrusted text, with control characters escaped so that
/// they cannot affect a terminal.
pub fn printable(text: &str, limit: usize) -> String {
    let mut escaped = String::new();
    for character in text.chars().take(limit) {
        if character.is_control() {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

fn now() -> String {
    OffsetDateTime::now_utc()
        .format(&Rfc3339)
        .unwrap_or_default()
}

fn write_text(
    out: &mut impl Write,
    record: &log::Record<'_>,
    service: &str,
) -> std::io::Result<()> {
    let mut fields = TextFields(String::new());
    let _ = record.key_values().visit(&mut fields);

    let level = record.level();
    // Each record must be one line.
    let message = printable(&record.args().to_string(), usize::MAX);
    writeln!(out, "{} {level:5} {service} {message}{}", now(), fields.0)
}

fn write_json(
    out: &mut impl Write,
    record: &log::Record<'_>,
    service: &str,
) -> std::io::Result<()> {
    let level = record.level().as_str().to_lowercase();

    let mut members = serde_json::Map::new();
    members.insert("time".into(), now().into());
    members.insert("level".into(), level.into());
    members.insert("service".into(), service.into());
    members.insert("message".into(), record.args().to_string().into());
    members.insert("target".into(), record.target().into());

    let mut fields = JsonFields(members);
    let _ = record.key_values().visit(&mut fields);
    writeln!(out, "{}", serde_json::Value::Object(fields.0))
}

struct TextFields(String);

impl<'kvs> VisitSource<'kvs> for TextFields {
    fn visit_pair(&mut self, key: Key<'kvs>, value: Value<'kvs>) -> Result<(), Error> {
        let text = value.to_string();
        let is_plain =
            !text.is_empty() && !text.contains(|c: char| c.is_control() || " \"=".contains(c));
        let shown = if is_plain { text } else { format!("{text:?}") };

        self.0.push_str(&format!(" {key}={shown}"));
        Ok(())
    }
}

struct JsonFields(serde_json::Map<String, serde_json::Value>);

impl<'kvs> VisitSource<'kvs> for JsonFields {
    fn visit_pair(&mut self, key: Key<'kvs>, value: Value<'kvs>) -> Result<(), Error> {
        let json = if let Some(number) = value.to_i64() {
            number.into()
        } else if let Some(flag) = value.to_bool() {
            flag.into()
        } else {
            value.to_string().into()
        };
        self.0.insert(key.as_str().to_owned(), json);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn level_without_target_applies_to_own_crates() {
        assert_eq!(parse(""), (vec![], vec![]));
        assert_eq!(
            parse("debug"),
            (vec![("hooks", LevelFilter::Debug)], vec![])
        );
        assert_eq!(
            parse("info, hooks_ingest=TRACE,tokio_postgres = debug"),
            (
                vec![
                    ("hooks", LevelFilter::Info),
                    ("hooks_ingest", LevelFilter::Trace),
                    ("tokio_postgres", LevelFilter::Debug)
                ],
                vec![]
            )
        );
    }

    #[test]
    fn invalid_levels_are_reported_and_ignored() {
        for text in [
            "verbose",
            "debug/x",
            "tokio_postgres",
            "=debug",
            "hooks=",
            "a=b=info",
        ] {
            assert_eq!(parse(text), (vec![], vec![text]), "{text}");
        }
    }
}
