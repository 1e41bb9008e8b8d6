//! Edits the settings of a managed source.

use super::add_source::{split_list, text_field};
use super::secret_form::{self, SecretOptions};
use super::{is_editable, path, recovery, removal, rotation, settings_path};
use crate::console::parts::source_tile::provider_name;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::sources::api::sources::{describe, last_runs};
use crate::sources::managed;
use crate::ui::confirm::Confirmation;
use crate::ui::fields::Field;
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::icons::styled_icon;
use crate::ui::layout::{csrf, detail, sentence};
use hooks_ingest_api::recovery::Recovery;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::sources::{Source, SourceChange, SourceSettings, SourceStatus};
use maud::{Markup, html};
use serde_json::{Map, Value};

/// The field with which the user confirms that stored events expire.
const EXPIRE: &str = "expire";

/// How a setting is written in the form. An empty field restores the default.
#[derive(Debug, Clone, Copy)]
enum FieldKind {
    Text,
    /// Words, separated by commas or spaces.
    List,
    /// JSON, or else plain text.
    Json,
    Flag {
        default: bool,
    },
    /// A value that is never shown. An empty field keeps the value.
    Secret,
}

/// One field of the form.
#[derive(Debug)]
struct Setting {
    /// The name of the setting in the API.
    name: &'static str,
    kind: FieldKind,
    label: &'static str,
    hint: &'static str,
}

/// The settings that the form always shows. `retention` must come first, because [`sections`]
/// offers only the first setting for a deleted source.
const COMMON: &[Setting] = &[
    Setting {
        name: "retention",
        kind: FieldKind::Text,
        label: "Retention",
        hint: "Such as 7d, 6mo or forever.",
    },
    Setting {
        name: "expect_every",
        kind: FieldKind::Text,
        label: "Expect an event every",
        hint: "Such as 1h. A longer silence raises an alert.",
    },
    Setting {
        name: "paused",
        kind: FieldKind::Flag { default: false },
        label: "Pause deliveries and streams",
        hint: "Webhooks are still accepted and stored, and are delivered when you resume.",
    },
    Setting {
        name: "record_rejected",
        kind: FieldKind::Flag { default: true },
        label: "Record rejected requests",
        hint: "Lets you see why a request was rejected.",
    },
];

/// The settings that the form folds away.
const RARE: &[Setting] = &[
    Setting {
        name: "dedupe_window",
        kind: FieldKind::Text,
        label: "Duplicate window",
        hint: "How long a repeated event is a duplicate, such as 24h or off.",
    },
    Setting {
        name: "skew_window",
        kind: FieldKind::Text,
        label: "Clock tolerance",
        hint: "How far a signed time may be off, such as 5m.",
    },
    Setting {
        name: "body_size_limit",
        kind: FieldKind::Json,
        label: "Body size limit",
        hint: "For example 5MiB.",
    },
    Setting {
        name: "methods",
        kind: FieldKind::List,
        label: "Methods",
        hint: "The HTTP methods that carry events. The default is POST, PUT and others that the \
               provider uses.",
    },
    Setting {
        name: "public_url",
        kind: FieldKind::Text,
        label: "Public URL",
        hint: "The address that the provider calls, if it differs from the relay's.",
    },
    Setting {
        name: "cloudevents_origins",
        kind: FieldKind::List,
        label: "CloudEvents origins",
        hint: "The origins that may send CloudEvents.",
    },
    Setting {
        name: "verify_token",
        kind: FieldKind::Secret,
        label: "Verify token",
        hint: "For the provider's handshake. Leave empty to keep it.",
    },
    Setting {
        name: "ack",
        kind: FieldKind::Json,
        label: "Response to accepted requests",
        hint: r#"JSON, such as {"status": 202}."#,
    },
    Setting {
        name: "reject",
        kind: FieldKind::Json,
        label: "Response to rejected requests",
        hint: r#"JSON, such as {"status": 403}."#,
    },
    Setting {
        name: "renew_signatures",
        kind: FieldKind::Flag { default: true },
        label: "Renew signatures",
        hint: "Late deliveries get a new signature of the provider.",
    },
    Setting {
        name: "envelope",
        kind: FieldKind::Flag { default: false },
        label: "Envelope",
        hint: "Only for published events: stores their data with its type and time.",
    },
    Setting {
        name: "verifier",
        kind: FieldKind::Json,
        label: "Verifier",
        hint: "A preset, or a scheme as JSON. A change erases the source's secrets and its \
               verify token, and turns recovery off.",
    },
];

impl FieldKind {
    /// Converts a setting's value into the text of its field.
    fn write(self, value: Option<&Value>) -> String {
        match (self, value) {
            (FieldKind::Flag { default }, value) => value
                .and_then(Value::as_bool)
                .unwrap_or(default)
                .to_string(),
            (FieldKind::Secret, _) | (_, None) => String::new(),
            (FieldKind::List, Some(Value::Array(items))) => items
                .iter()
                .filter_map(Value::as_str)
                .collect::<Vec<_>>()
                .join(", "),
            (_, Some(Value::String(text))) => text.clone(),
            (_, Some(other)) => other.to_string(),
        }
    }

    /// Converts a field's text into the setting's value. Null restores the default.
    fn read(self, text: &str) -> Value {
        match (self, text.trim()) {
            (FieldKind::Flag { .. }, text) => (text == "true").into(),
            (_, "") => Value::Null,
            (FieldKind::Text | FieldKind::Secret, text) => text.into(),
            (FieldKind::List, text) => split_list(text),
            (FieldKind::Json, text) => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
        }
    }
}

/// The settings that the form always shows, and those that it folds away.
fn sections(source: &Source) -> (&'static [Setting], &'static [Setting]) {
    if source.status == SourceStatus::Deleted {
        (&COMMON[..1], &[])
    } else {
        (COMMON, RARE)
    }
}

/// The stored settings, as values for the form's fields.
fn stored_values(source: &Source) -> Pairs {
    let members = source
        .settings
        .as_ref()
        .map(SourceSettings::to_members)
        .unwrap_or_default();

    COMMON
        .iter()
        .chain(RARE)
        .map(|&Setting { name, kind, .. }| (name.to_owned(), kind.write(members.get(name))))
        .collect()
}

/// The settings that differ from the stored ones. Only these are saved, so that no secret is erased
/// by accident.
fn changes(source: &Source, values: &Pairs) -> Map<String, Value> {
    let stored_values = stored_values(source);
    let (common, rare) = sections(source);

    let mut changes = Map::new();
    for &Setting { name, kind, .. } in common.iter().chain(rare) {
        let old = kind.read(stored_values.get(name).unwrap_or_default());
        let new = kind.read(values.get(name).unwrap_or_default());
        if old != new {
            changes.insert(name.to_owned(), new);
        }
    }
    changes
}

/// Whether the caller can do anything on the settings page. For a source in hooks.yaml, the only
/// possible action is to delete a managed source that it overrides.
pub fn is_offered(context: &RequestContext, source: &Source) -> bool {
    is_editable(context, source) || removal::is_deletable(context, source)
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    if !is_offered(&context, &source) {
        return Ok(Response::see_other(path(&source.name)));
    }

    let runs = last_runs(&context, &*context.connection().await?, &source.name).await?;
    let values = stored_values(&source);
    Ok(page(&context, &source, runs.as_ref(), &values, None))
}

pub(crate) async fn save(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let values = context.form()?;

    let update = async {
        let change = SourceChange {
            keep_stored_events: !values.flag(EXPIRE),
            ..SourceChange::parse(changes(&source, &values))?
        };
        managed::update(&context, &source.name, change).await
    };
    match update.await {
        Ok(_) => Ok(Response::see_other(format!(
            "{}?done=changed",
            path(&source.name)
        ))),
        Err(error) if error.code() == ErrorCode::EventsWouldExpire => form_again(error, |error| {
            confirm_expiry(&source, &values, error).respond(&context)
        }),
        Err(error) if is_editable(&context, &source) => {
            let runs = last_runs(&context, &*context.connection().await?, &source.name).await?;
            form_again(error, |error| {
                page(&context, &source, runs.as_ref(), &values, Some(error))
            })
        }
        Err(error) => Err(error),
    }
}

/// Asks whether stored events may expire, and then sends the form's `values` again.
fn confirm_expiry(source: &Source, values: &Pairs, error: &Error) -> Confirmation {
    let errors = &FormErrors::default();
    let fields = html! {
        input type="hidden" name=(EXPIRE) value="true";
        @for Setting { name, kind, label, .. } in COMMON.iter().chain(RARE) {
            @if let Some(value) = values.get(name) {
                @if matches!(kind, FieldKind::Secret) {
                    @let hint = "Enter it again, because pages never show it.";
                    (secret_form::field(name, label, hint).input(errors))
                } @else {
                    input type="hidden" name=(name) value=(value);
                }
            }
        }
    };

    Confirmation {
        question: format!("Delete old events of {}?", source.name),
        consequence: html! {
            (sentence(&error.to_string()))
            " Maintenance deletes them for good, except those that a subscription still needs."
        },
        fields,
        action: settings_path(&source.name),
        back: settings_path(&source.name),
        button: Some("Save and delete them".to_owned()),
        loses_data: true,
        ..Confirmation::default()
    }
}

fn page(
    context: &RequestContext,
    source: &Source,
    runs: Option<&Recovery>,
    values: &Pairs,
    error: Option<&Error>,
) -> Response {
    let errors = &FormErrors::new(error);
    let name = &source.name;
    let card = |option: Markup| html! { div.options.card { (option) } };
    let mut parts = Vec::new();

    if let Some(options) = SecretOptions::of(context, source) {
        let usage = match provider_name(source) {
            Some(provider) if source.body_protected && !options.is_public_key => {
                format!("{provider} signs every webhook with it.")
            }
            _ => "hooks verifies every webhook with it.".to_owned(),
        };
        let purpose = format!("{usage} It is stored encrypted, and never shown again.");
        parts.push(section("Secret", &purpose, card(rotation::option(source))));
    }

    if is_editable(context, source) {
        if let Some(provider) = recovery::provider(context, name) {
            let purpose = format!(
                "hooks asks {} for the events that never arrived, for example during an outage.",
                provider.title
            );
            let option = recovery::option(source, runs);
            parts.push(section("Recovery", &purpose, card(option)));
        }

        let purpose = "How long they are kept, and when a silence is worth an alert. An empty \
            field uses the default.";
        let form = form(context, source, values, errors);
        parts.push(section("Events", purpose, form));
    }

    if removal::is_deletable(context, source) {
        let purpose = if source.overrides_managed {
            "hooks.yaml overrides a managed source of the same name."
        } else {
            "You can restore a deleted source, but not its secrets."
        };
        parts.push(section("Delete", purpose, card(removal::option(source))));
    }

    let title = format!("Settings of {name}");
    let content = errors.render_above(html! { @for part in &parts { (part) } });
    detail(context, (name, &path(name)), &title, content)
}

fn section(title: &str, purpose: &str, card: Markup) -> Markup {
    html! { section.setting id=(title.to_lowercase()) {
        header { h2 { (title) } p.quiet { (purpose) } }
        (card)
    } }
}

fn form(context: &RequestContext, source: &Source, values: &Pairs, errors: &FormErrors) -> Markup {
    let (common, rare) = sections(source);
    let is_flag = |setting: &&Setting| matches!(setting.kind, FieldKind::Flag { .. });
    let (flags, texts): (Vec<&Setting>, Vec<&Setting>) = common.iter().partition(is_flag);

    html! { form.options.card method="post" action=(settings_path(&source.name)) {
        div.columns { @for setting in texts { (common_field(context, source, setting, values, errors)) } }
        @for Setting { name, label, hint, .. } in flags { label.option {
            span { b { (label) } " " span.quiet { (hint) } }
            input type="checkbox" role="switch" name=(name) value="true" checked[values.flag(name)];
        } }
        @if !rare.is_empty() {
            details.fold open[errors.has_any() || source.status == SourceStatus::Invalid] {
                summary {
                    (styled_icon("right", "small turn")) b { "More settings" } " "
                    span.quiet.cut { "Duplicates, clock tolerance, body size, methods, responses, verifier" }
                }
                div.more-options { (fields(rare, values, errors)) }
            }
        }
        div.buttons { (csrf(&context.caller)) button.primary { "Save" } }
    } }
}

/// The field for `retention` or `expect_every`. Its placeholder says what applies if it is empty.
fn common_field(
    context: &RequestContext,
    source: &Source,
    setting: &Setting,
    values: &Pairs,
    errors: &FormErrors,
) -> Markup {
    let field =
        Field::new(setting.name, setting.label).value(values.get(setting.name).unwrap_or_default());
    if setting.name != "retention" {
        return field
            .hint(setting.hint)
            .placeholder("No alert")
            .input(errors);
    }

    // A retention that was recorded earlier may apply instead of the default.
    let default = context.state.config.retention.value().to_string();
    let is_set = stored_values(source).has(setting.name);
    let (remark, placeholder) = match &source.retention {
        Some(current) if !is_set && *current != default => {
            (format!("It stays {current} until you set it."), current)
        }
        _ => (format!("The default is {default}."), &default),
    };

    let hint = format!("{} {remark}", setting.hint);
    field.hint(&hint).placeholder(placeholder).input(errors)
}

fn fields(settings: &[Setting], values: &Pairs, errors: &FormErrors) -> Markup {
    html! { @for Setting { name, kind, label, hint } in settings { @match kind {
        FieldKind::Flag { .. } => (Field::new(name, label)
            .hint(hint)
            .checkbox(values.flag(name), errors)),
        FieldKind::Secret => (secret_form::field(name, label, hint).input(errors)),
        FieldKind::Text | FieldKind::List | FieldKind::Json => {
            (text_field(name, label, hint, values, errors))
        },
    } } }
}
