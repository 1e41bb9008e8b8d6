//! Shows the `hooksctl` command that does the same as the form. It never contains a credential.

use super::input::FormInput;
use crate::console::subscriptions::{destination, retry_schedule};
use crate::ui::fields::filter_text;
use crate::ui::task::{command, section};
use crate::ui::wording::json_text;
use hooks_http1::destination::origin;
use hooks_inspector_api::shell::{can_quote, quoted};
use hooks_push_api::encrypted::{EncryptedSetting, MASK};
use maud::{Html, html};
use serde_json::{Map, Value};

/// The command is wrapped between its options, to keep lines within this length where possible.
const LINE_LENGTH: usize = 60;

/// Renders the command for these changes. Empty if there is nothing to run, or if a value can't be
/// quoted for the shell.
pub fn show(entered: &FormInput<'_>, mut changes: Map<String, Value>) -> Html {
    if !can_quote_all(&changes) {
        return html! {};
    }

    let url = changes.remove("url").map(|_| masked_url(entered));

    let mut parts = match (entered.subscription, &url) {
        (None, None) => return html! {},
        (Some(_), None) if changes.is_empty() => return html! {},
        // hooksctl would mistake this URL for an option.
        (None, Some(url)) if url.starts_with('-') => return html! {},
        (None, Some(url)) => {
            let source = quoted(entered.source);
            let command = format!("hooksctl subscriptions add {source}");
            vec![command, quoted(url)]
        }
        (Some(subscription), _) => {
            let name = quoted(&subscription.settings.name);
            let mut parts = vec![format!("hooksctl subscriptions update {name}")];
            parts.extend(url.iter().map(|url| option("url", url)));
            parts
        }
    };

    for (name, value) in &changes {
        // Without this, `update` would keep the headers and certificates that the form has removed.
        if entered.subscription.is_some()
            && value.is_object()
            && ["headers", "tls"].contains(&name.as_str())
        {
            parts.push(option("unset", name));
        }
        parts.extend(options(name, value));
    }

    let text = wrapped(&parts);
    let is_incomplete = text.contains(MASK)
        || changes
            .iter()
            .any(|(name, value)| name.parse::<EncryptedSetting>().is_ok() && !value.is_null());
    let content = html! {
        (command("command", &text))
        @if is_incomplete {
            p.hint { "Credentials are shown as " code { (MASK) } ", and scripts and certificates as files." }
        }
    };
    section("The same from the command line", content)
}

/// Whether all values can be quoted for the shell. Encrypted settings don't count, because the
/// command never shows their values.
fn can_quote_all(changes: &Map<String, Value>) -> bool {
    changes
        .iter()
        .filter(|(name, _)| name.parse::<EncryptedSetting>().is_err())
        .all(|(_, value)| can_quote_value(value))
}

fn can_quote_value(value: &Value) -> bool {
    match value {
        Value::String(text) => can_quote(text),
        Value::Array(items) => items.iter().all(can_quote_value),
        Value::Object(members) => members
            .iter()
            .all(|(name, member)| can_quote(name) && can_quote_value(member)),
        Value::Null | Value::Bool(_) | Value::Number(_) => true,
    }
}

/// The URL without the parts that can be a credential.
fn masked_url(entered: &FormInput<'_>) -> String {
    let settings = entered.settings();
    let url = destination::without_user(&settings.url);

    if settings.may_be_chat(entered.source) {
        return format!("{}/{MASK}", origin(&url));
    }
    match url.split_once(['?', '#']) {
        Some((before, _)) => format!("{before}?{MASK}"),
        None => url,
    }
}

/// The command-line options that give a setting this value.
fn options(name: &str, value: &Value) -> Vec<String> {
    let flag = name.replace('_', "-");

    match (name, value) {
        (_, Value::Null) => vec![option("unset", name)],
        ("headers", Value::Object(headers)) => headers
            .keys()
            .filter(|header| destination::can_repeat_name(header))
            .map(|header| option("header", &format!("{header}: {MASK}")))
            .collect(),
        // Mask the username too, because some services take an API key as the username.
        ("basic_auth", _) => vec![option(&flag, &format!("{MASK}:{MASK}"))],
        ("oauth2", _) => vec![option(&flag, "@oauth2.json")],
        ("tls", _) => [("ca", "cacert"), ("cert", "cert"), ("key", "key")]
            .into_iter()
            .filter(|(member, _)| value.get(member).is_some())
            .map(|(member, flag)| option(flag, &format!("{member}.pem")))
            .collect(),
        ("transform", _) => vec![option(&flag, "transform.js")],
        ("where", _) => vec![option(&flag, &filter_text(value))],
        ("retry", _) => vec![option(
            &flag,
            &retry_schedule::write(Some(value)).replace(' ', ""),
        )],
        ("start", _) => vec![option("after", &json_text(value))],
        ("ordering_key", Value::Array(fields)) => fields
            .iter()
            .map(|field| option(&flag, &json_text(field)))
            .collect(),
        (_, Value::Array(items)) if items.is_empty() => vec![option("unset", name)],
        (_, Value::Array(items)) => {
            let texts: Vec<String> = items.iter().map(json_text).collect();
            vec![option(&flag, &texts.join(","))]
        }
        (_, Value::Bool(true)) => vec![format!("--{flag}")],
        _ => vec![option(&flag, &json_text(value))],
    }
}

fn option(flag: &str, value: &str) -> String {
    format!("--{flag} {}", quoted(value))
}

fn wrapped(parts: &[String]) -> String {
    let mut lines: Vec<String> = Vec::new();
    for part in parts {
        match lines.last_mut() {
            Some(line) if line.len() + part.len() < LINE_LENGTH => *line += &format!(" {part}"),
            _ => lines.push(part.clone()),
        }
    }
    lines.join(" \\\n  ")
}
