//! Logging as text or JSON.
//!
//! A plain level applies only to the program's own crates. Libraries log warnings only, because at
//! lower levels they log bodies and passwords. To see more of one library, name it:
//! `debug,tokio_postgres=debug`.

use log::LevelFilter;
use log::kv::{Error, Key, Value, VisitSource};
use std::io::Write;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// What is logged, and how.
#[derive(Debug, Clone, Copy)]
pub struct LogSettings<'a> {
    /// The name that every line contains.
    pub service: &'static str,
    /// The prefix of the log targets of the program's own crates.
    pub own_target: &'a str,
    /// The level of the program's own crates, unless `levels` sets another.
    pub default_level: LevelFilter,
    /// Comma-separated levels, each alone or after a target and `=`.
    pub levels: &'a str,
    /// Whether each record is a JSON object instead of a line of text.
    pub is_json: bool,
}

/// Starts logging, and returns the invalid parts of `levels`. Further calls have no effect.
pub fn start(settings: LogSettings<'_>) -> Vec<&str> {
    let LogSettings {
        service,
        own_target,
        default_level,
        levels,
        is_json,
    } = settings;

    let mut builder = env_logger::Builder::new();
    builder
        .filter_level(LevelFilter::Warn)
        .filter_module(own_target, default_level);
    // actix would log an error for every malformed request.
    builder.filter_module("actix_http::h1", LevelFilter::Off);

    let (filters, invalid) = parse(levels, own_target);
    for (target, level) in filters {
        builder.filter_module(target, level);
    }

    builder
        .target(env_logger::Target::Stderr)
        .format(move |out, record| {
            if is_json {
                write_json(out, record, service)
            } else {
                write_text(out, record, service)
            }
        });
    let _ = builder.try_init();
    invalid
}

/// Parses [`LogSettings::levels`]. Returns targets with their levels, and the invalid parts.
fn parse<'a>(text: &'a str, own_target: &'a str) -> (Vec<(&'a str, LevelFilter)>, Vec<&'a str>) {
    let mut filters = Vec::new();
    let mut invalid = Vec::new();

    for part in text
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
    {
        let (target, level) = part.split_once('=').unwrap_or((own_target, part));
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
        assert_eq!(parse("", "hooks"), (vec![], vec![]));
        assert_eq!(
            parse("debug", "hooks"),
            (vec![("hooks", LevelFilter::Debug)], vec![])
        );
        assert_eq!(
            parse("info, hooks_ingest=TRACE,tokio_postgres = debug", "hooks"),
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
            assert_eq!(parse(text, "hooks"), (vec![], vec![text]), "{text}");
        }
    }
}
