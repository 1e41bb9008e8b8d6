//! Edits the settings of a managed source.

use super::add_source::split_list;
use super::secret_form::{self, SecretOptions};
use super::{is_editable, path, recovery, removal, rotation, settings_path, verifier_text};
use crate::console::parts::source_tile::provider_name;
use crate::http::error::Error;
use crate::http::form_state::Shown;
use crate::http::{Pairs, RequestContext, Response};
use crate::sources::api::sources::{describe, last_runs};
use crate::sources::managed::{self, guards};
use crate::sources::store;
use crate::ui::confirm::Confirmation;
use crate::ui::edit::{Edit, EditForm};
use crate::ui::fields::{Field, always_sent};
use crate::ui::form_errors::FormErrors;
use crate::ui::icons::styled_icon;
use crate::ui::layout::{csrf, detail, sentence};
use hooks_core::config::parse_yaml;
use hooks_ingest_api::recovery::Recovery;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::sources::{Source, SourceChange, SourceStatus};
use hooks_inspector_domain::versions::Versions;
use hooks_verify::mask::MASK;
use maud::{Html, html};
use serde_json::{Map, Value};

/// The field with which the user confirms that stored events expire.
const EXPIRE: &str = "expire";
/// The field with which the user confirms that a new verifier erases secrets.
const ERASE: &str = "erase_secrets";

/// How a setting is written in the form. An empty field restores the default.
#[derive(Debug, Clone, Copy)]
enum FieldKind {
    Text,
    /// Words, separated by commas or spaces.
    List,
    /// YAML, which includes JSON.
    Yaml,
    /// See [`verifier_text`].
    Verifier,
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
        kind: FieldKind::Yaml,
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
        kind: FieldKind::Yaml,
        label: "Response to accepted requests",
        hint: "For example `{status: 202}`.",
    },
    Setting {
        name: "reject",
        kind: FieldKind::Yaml,
        label: "Response to rejected requests",
        hint: "For example `{status: 403}`.",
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
        kind: FieldKind::Verifier,
        label: "Verifier",
        hint: "As in hooks.yaml: a preset, or a mapping such as \
               `{preset: stripe, timestamp: {max_future: 300}}`.",
    },
];

impl FieldKind {
    /// Converts a setting's value into the text of its field.
    fn write(self, value: &Value) -> String {
        match (self, value) {
            (FieldKind::Flag { default }, value) => value.as_bool().unwrap_or(default).to_string(),
            (FieldKind::Secret, _) | (_, Value::Null) => String::new(),
            (FieldKind::List, Value::Array(items)) => items
                .iter()
                .filter_map(Value::as_str)
                .collect::<Vec<_>>()
                .join(", "),
            (_, Value::String(text)) => text.clone(),
            (FieldKind::Verifier, other) => format!("{other:#}"),
            (_, other) => other.to_string(),
        }
    }

    /// Converts a field's text into the setting's value. Null restores the default. Invalid YAML
    /// stays a text, which no such setting accepts.
    fn read(self, text: &str) -> Value {
        match (self, text.trim()) {
            (FieldKind::Flag { .. }, text) => (text == "true").into(),
            (_, "") => Value::Null,
            (FieldKind::Text | FieldKind::Secret, text) => text.into(),
            (FieldKind::List, text) => split_list(text),
            (FieldKind::Yaml, text) => parse_yaml(text).unwrap_or_else(|_| text.into()),
            // The indentation of the first line matters.
            (FieldKind::Verifier, _) => verifier_text::read(text).unwrap_or_else(|_| text.into()),
        }
    }
}

fn all_settings() -> impl Iterator<Item = &'static Setting> {
    COMMON.iter().chain(RARE)
}

/// The settings that the form always shows, and those that it folds away.
fn sections(source: &Source) -> (&'static [Setting], &'static [Setting]) {
    if source.status == SourceStatus::Deleted {
        (&COMMON[..1], &[])
    } else {
        (COMMON, RARE)
    }
}

/// Reads the source in the path, and what its form shows.
async fn load(context: &RequestContext) -> Result<(Source, Shown), Error> {
    let source = describe(context, context.param("name")).await?;
    let db = context.connection().await?;
    let row = store::managed::list(&db, Some(&source.name)).await?.pop();
    let members = row
        .as_ref()
        .map(guards::compared_members)
        .unwrap_or_default();

    let (common, rare) = sections(&source);
    let value = |&Setting { name, kind, .. }: &Setting| {
        let text = kind.write(members.get(name).unwrap_or(&Value::Null));
        (name.to_owned(), kind.read(&text))
    };
    let shown = Shown {
        values: common.iter().chain(rare).map(value).collect(),
        versions: Versions::of(&members),
    };
    Ok((source, shown))
}

struct SettingsForm;

impl EditForm for SettingsForm {
    fn changes(&self, shown: &Map<String, Value>, form: &Pairs) -> Map<String, Value> {
        let mut changes = Map::new();
        for &Setting { name, kind, .. } in all_settings() {
            let new = kind.read(form.get(name).unwrap_or_default());
            if shown.get(name).is_some_and(|old| *old != new) {
                changes.insert(name.to_owned(), new);
            }
        }
        changes
    }

    fn label(&self, name: &str) -> String {
        let setting = all_settings().find(|setting| setting.name == name);
        setting.map_or(name, |setting| setting.label).to_owned()
    }

    fn text(&self, name: &str, value: &Value) -> String {
        match all_settings().find(|setting| setting.name == name) {
            Some(Setting {
                kind: FieldKind::Secret,
                ..
            })
            | None => MASK.to_owned(),
            Some(setting) => verifier_text::mask(&setting.kind.write(value)),
        }
    }
}

/// Whether the caller can do anything on the settings page. For a source in hooks.yaml, the only
/// possible action is to delete a managed source that it overrides.
pub fn is_offered(context: &RequestContext, source: &Source) -> bool {
    is_editable(context, source) || removal::is_deletable(context, source)
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let (source, stored) = load(&context).await?;
    if !is_offered(&context, &source) {
        return Ok(Response::see_other(path(&source.name)));
    }

    let runs = last_runs(&context, &*context.connection().await?, &source.name).await?;
    let edit = Edit::new(stored);
    Ok(page(&context, &source, runs.as_ref(), &edit, None))
}

pub(crate) async fn save(context: RequestContext) -> Result<Response, Error> {
    let Err(error) = update(&context).await else {
        let next = format!("{}?done=changed", path(context.param("name")));
        return Ok(Response::see_other(next));
    };
    if !error.is_client_error() {
        return Err(error);
    }

    let (source, stored) = load(&context).await?;
    let edit = Edit::read(&context, &SettingsForm, stored)?;
    let response = if error.code() == ErrorCode::EventsWouldExpire {
        confirm_expiry(&context, &source, &edit, &error).respond(&context)
    } else if is_editable(&context, &source) {
        let runs = last_runs(&context, &*context.connection().await?, &source.name).await?;
        page(&context, &source, runs.as_ref(), &edit, Some(&error))
    } else {
        return Err(error);
    };
    Ok(response.with_status(edit.status(Some(&error))))
}

async fn update(context: &RequestContext) -> Result<(), Error> {
    let (source, stored) = load(context).await?;
    let Edit {
        changes, touched, ..
    } = Edit::read(context, &SettingsForm, stored)?;

    if let Some(text) = touched.get("verifier") {
        verifier_text::read(text)?;
    }
    let secret = secret_form::pasted_secret(&touched);
    if secret.is_some() && !changes.contains_key("verifier") && is_editable(context, &source) {
        let message = "applies only to a new verifier; to replace the secret, rotate it";
        return Err(Error::invalid_field("secret", message));
    }

    let change = SourceChange {
        secret,
        keep_stored_events: !touched.flag(EXPIRE),
        erase_secrets: touched.flag(ERASE),
        ..SourceChange::parse(changes)?
    };
    managed::update(context, &source.name, change).await?;
    Ok(())
}

/// Asks whether stored events may expire, and then sends the form again.
fn confirm_expiry(
    context: &RequestContext,
    source: &Source,
    edit: &Edit,
    error: &Error,
) -> Confirmation {
    let errors = &edit.errors(context, None);
    let hidden = |name: &str, value: &str| html! { input type="hidden" name=(name) value=(value); };
    let secret = |name: &str| {
        let kept = edit
            .touched
            .get(name)
            .and_then(|typed| errors.keep(name, MASK, typed));
        html! { @if let Some(kept) = kept { (kept) (hidden(name, MASK)) } }
    };

    let fields = html! {
        (edit.fields(context))
        (hidden(EXPIRE, "true"))
        @if edit.touched.flag(ERASE) { (hidden(ERASE, "true")) }
        (secret("secret"))
        @for Setting { name, kind, .. } in all_settings() {
            @if matches!(kind, FieldKind::Secret) { (secret(name)) }
            @else { (hidden(name, &kind.write(edit.changes.get(*name).unwrap_or(edit.stored(name))))) }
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
    edit: &Edit,
    error: Option<&Error>,
) -> Response {
    // That error is a question, which the form asks itself.
    let is_question = |error: &&Error| error.code() == ErrorCode::SecretsWouldBeErased;
    let question = error.filter(is_question);
    let errors = &edit
        .errors(context, error.filter(|error| !is_question(error)))
        .rename("secrets", "secret");
    let name = &source.name;
    let card = |option: Html| html! { div.options.card { (option) } };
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
        let form = form(context, source, edit, errors, question);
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

fn section(title: &str, purpose: &str, card: Html) -> Html {
    html! { section.setting id=(title.to_lowercase()) {
        header { h2 { (title) } p.quiet { (purpose) } }
        (card)
    } }
}

/// Renders the form. `loss` says which secrets the entered verifier would erase.
fn form(
    context: &RequestContext,
    source: &Source,
    edit: &Edit,
    errors: &FormErrors,
    loss: Option<&Error>,
) -> Html {
    let (common, rare) = sections(source);
    let is_flag = |setting: &&Setting| matches!(setting.kind, FieldKind::Flag { .. });
    let (flags, texts): (Vec<&Setting>, Vec<&Setting>) = common.iter().partition(is_flag);
    let is_open = source.status == SourceStatus::Invalid
        || rare
            .iter()
            .any(|setting| edit.changes.contains_key(setting.name));

    html! { form.options.card method="post" action=(settings_path(&source.name)) {
        div.columns {
            (edit.fields(context))
            @for setting in texts { (common_field(context, source, setting, edit, errors)) }
        }
        @for Setting { name, label, hint, .. } in flags { label.option {
            span { b { (label) } " " span.quiet { (hint) } }
            input type="checkbox" role="switch" name=(name) value="true"
                checked[errors.is_chosen(name, "true", *edit.stored(name) == true)];
            (always_sent(name))
        } }
        @if !rare.is_empty() {
            details.fold open[is_open || errors.has_any()] {
                summary {
                    (styled_icon("right", "small turn")) b { "More settings" } " "
                    span.quiet.cut { "Duplicates, clock tolerance, body size, methods, responses, verifier" }
                }
                div.more-options {
                    @for setting in rare { (rare_field(setting, edit, errors)) }
                    (new_verifier_fields(errors, loss))
                }
            }
        }
        div.buttons { (csrf(&context.caller)) button.primary { "Save" } }
    } }
}

/// The fields with which a source keeps its secret when its verifier changes, or gives it up.
fn new_verifier_fields(errors: &FormErrors, loss: Option<&Error>) -> Html {
    let hint = "Only if you change the verifier. Secrets are bound to it, so enter the secret, \
                and any verify token, again.";

    html! {
        @if let Some(loss) = loss {
            p.note.wait role="alert" tabindex="-1" autofocus {
                strong { "Not saved yet. " } (sentence(&loss.to_string()))
            }
        }
        (secret_form::field("secret", "Secret for a new verifier", hint).input(errors))
        @if loss.is_some() || errors.is_chosen(ERASE, "true", false) {
            (Field::new(ERASE, "Erase what I haven’t entered again")
                .hint("Without its secret, the source responds to webhooks with 503.")
                .checkbox(false, errors))
        }
    }
}

/// The field for `retention` or `expect_every`. Its placeholder says what applies if it is empty.
fn common_field(
    context: &RequestContext,
    source: &Source,
    setting: &Setting,
    edit: &Edit,
    errors: &FormErrors,
) -> Html {
    let stored_text = setting.kind.write(edit.stored(setting.name));
    let field = Field::new(setting.name, setting.label).value(&stored_text);
    if setting.name != "retention" {
        return field
            .hint(setting.hint)
            .placeholder("No alert")
            .input(errors);
    }

    // A retention that was recorded earlier may apply instead of the default.
    let default = context.state.config.retention.value().to_string();
    let is_set = !stored_text.is_empty();
    let (remark, placeholder) = match &source.retention {
        Some(current) if !is_set && *current != default => {
            (format!("It stays {current} until you set it."), current)
        }
        _ => (format!("The default is {default}."), &default),
    };

    let hint = format!("{} {remark}", setting.hint);
    field.hint(&hint).placeholder(placeholder).input(errors)
}

fn rare_field(setting: &Setting, edit: &Edit, errors: &FormErrors) -> Html {
    let stored_text = setting.kind.write(edit.stored(setting.name));
    let field = Field::new(setting.name, setting.label).hint(setting.hint);

    match setting.kind {
        FieldKind::Flag { .. } => field.checkbox(stored_text == "true", errors),
        FieldKind::Secret => field.secret().input(errors),
        FieldKind::Verifier => field
            .value(&stored_text)
            .masking(verifier_text::mask)
            .textarea(5, errors),
        FieldKind::Text | FieldKind::List | FieldKind::Yaml => {
            field.value(&stored_text).input(errors)
        }
    }
}
