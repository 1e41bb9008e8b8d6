//! The pages for *recovery*, in which ingest asks GitHub or Stripe for events that never arrived.
//! On these pages, users see past runs, request an extra run, and edit the settings.

use super::add_source::text_field;
use super::setup::{self, Baseline};
use super::{is_editable, path, secret_form, settings_path};
use crate::http::error::Error;
use crate::http::form_state::Shown;
use crate::http::{OptionalJson, Pairs, RequestContext, Response};
use crate::sources::api::sources::describe;
use crate::sources::managed::guards::{self, RECOVER, RECOVER_KEY};
use crate::sources::{api, managed, store};
use crate::ui::confirm::{self, Confirmation};
use crate::ui::edit::{Edit, EditForm};
use crate::ui::fields::{Field, choice};
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::sentence;
use crate::ui::wording::{Tone, json_text, sentence_case, status, time_ago};
use hooks_core::Secret;
use hooks_core::config::RecoverSettings;
use hooks_core::sources::fingerprint;
use hooks_ingest_api::recovery::{Recovery, RecoveryReport, RecoveryRequest};
use hooks_inspector_api::sources::{Source, SourceChange, SourceSettings, SourceStatus};
use hooks_inspector_domain::store::recovery::FINISHED_WITHIN;
use hooks_inspector_domain::versions::Versions;
use hooks_verify::Preset;
use hooks_verify::mask::MASK;
use maud::{Html, html};
use serde_json::{Map, Value, json};
use time::OffsetDateTime;

/// The periods that the form offers, in seconds. GitHub lists the deliveries of three days, and
/// Stripe the events of thirty.
const PERIODS: [(&str, &str); 4] = [
    ("3600", "Last hour"),
    ("86400", "Last day"),
    ("259200", "Last 3 days"),
    ("2592000", "Last 30 days"),
];

/// The source's provider, if it supports recovery.
pub fn provider(context: &RequestContext, name: &str) -> Option<Preset> {
    let preset = hooks_verify::preset(&context.state.schemes.get(name)?.verifier)?;
    if !matches!(preset.name, "github" | "stripe") || !context.state.knows_source(name) {
        return None;
    }
    Some(preset)
}

fn section_path(name: &str) -> String {
    format!("{}#recovery", path(name))
}

/// A link to the "Recovery" row of the source's page. None if the provider doesn't support
/// recovery.
pub fn link(context: &RequestContext, name: &str) -> Option<Html> {
    let provider = provider(context, name)?;
    Some(html! { a href=(section_path(name)) { "Ask " (provider.title) " for missed events" } })
}

/// The "Recovery" row of the source's page. `recovery` is None if recovery is off, or if the caller
/// is only a member.
pub fn fact(context: &RequestContext, source: &Source, recovery: Option<&Recovery>) -> Html {
    let Some(provider) = provider(context, &source.name) else {
        return html! {};
    };
    if let Some(recovery) = recovery {
        return html! { dt { "Recovery" } (runs(source, provider, recovery)) };
    }

    html! { @if context.caller.is_admin() {
        dt { "Recovery" }
        dd id="recovery" {
            "Off " small { "With it, hooks asks " (provider.title) " for events that never arrived." }
            @if is_editable(context, source) {
                (confirm::link(&form_path(&source.name), "Turn on recovery", "link"))
            } @else {
                small { "Set " code { "recover" } " for this source in hooks.yaml." }
            }
        }
    } }
}

fn form_path(name: &str) -> String {
    format!("{}/recover", settings_path(name))
}

fn request_path(name: &str) -> String {
    format!("{}/recover", path(name))
}

/// The row of the settings page that turns recovery on or changes it. `recovery` is None while
/// recovery is off.
pub fn option(source: &Source, recovery: Option<&Recovery>) -> Html {
    let form = form_path(&source.name);
    let Some(recovery) = recovery else {
        return html! { div.option { span { b { "Off" } } (confirm::link(&form, "Turn on", "button")) } };
    };

    let settings = source.settings.as_ref();
    let setting = |name: &str| settings?.recover.as_ref()?.as_ref()?[name].as_str();
    let default_interval = match setting("with") {
        Some("stripe") => "hour",
        _ => "5 minutes",
    };
    html! { div.option {
        span {
            b { "On, every " (setting("every").unwrap_or(default_interval)) }
            span.quiet { @match (recovery.ran_at, &recovery.report) {
                (Some(at), Some(report)) => { "The last run was " (time_ago(at.0)) ": " (outcome(report)) },
                _ => "It has not run yet.",
            } }
        }
        (confirm::link(&form, "Change", "button"))
    } }
}

/// Shows the last scheduled run, the last run that a user requested, and a link to request a run.
fn runs(source: &Source, provider: Preset, recovery: &Recovery) -> Html {
    let unanswered_since = match (recovery.requested_at, recovery.result_at) {
        (Some(requested_at), Some(result_at)) if result_at.0 >= requested_at.0 => None,
        (requested_at, _) => requested_at,
    };
    let is_running =
        unanswered_since.is_some_and(|at| OffsetDateTime::now_utc() < at.0 + FINISHED_WITHIN);
    let refresh_seconds = if is_running { 2 } else { 30 };

    html! { dd id="recovery" data-fresh=(refresh_seconds) {
        @match (recovery.ran_at, &recovery.report) {
            (Some(at), Some(report)) => { "Last run " (time_ago(at.0)) " " small { (outcome(report)) } },
            _ => div { "No run yet" },
        }
        @if let Some(at) = recovery.requested_at {
            "Last request " (time_ago(at.0)) " "
            small {
                @if recovery.request_id.is_some() { (status(Tone::Busy, "Waiting for ingest")) }
                @else if is_running { (status(Tone::Busy, "Running")) }
                @else if unanswered_since.is_none() && let Some(result) = &recovery.result {
                    (outcome(result))
                }
                @else { (status(Tone::Warning, "Interrupted")) " Ask again." }
            }
        }
        @if source.status == SourceStatus::Active {
            @let text = format!("Ask {} for missed events", provider.title);
            (confirm::link(&request_path(&source.name), text, "link"))
        }
    } }
}

fn outcome(report: &RecoveryReport) -> Html {
    html! {
        @if report.stopped.is_some() && !report.continues { (status(Tone::Bad, "Failed")) " " }
        @if report.stopped.is_none() || report.sent > 0 { (report.summary()) ". " }
        @if let Some(warning) = report.version_warning() { (warning) " " }
        @if let Some(reason) = &report.stopped { (sentence(reason)) }
    }
}

/// Asks for which period to recover events. If recovery is not available, redirects to the source's
/// page instead.
pub(crate) async fn confirm_request(context: RequestContext) -> Result<Response, Error> {
    let name = describe(&context, context.param("name")).await?.name;
    let provider = match provider(&context, &name) {
        Some(provider) if context.state.has_recovery(&name) => provider,
        _ => return Ok(Response::see_other(path(&name))),
    };

    let periods = if provider.name == "github" {
        &PERIODS[..3]
    } else {
        &PERIODS[..]
    };
    let default_period = RecoveryRequest::default().since_seconds.to_string();

    let confirmation = Confirmation {
        question: format!("Ask {} for missed events?", provider.title),
        consequence: html! {
            "Your receivers get the events that are not in the log, even those from before this \
             source existed."
        },
        fields: choice("since_seconds", "Period", periods, Some(&default_period)),
        action: request_path(&name),
        back: path(&name),
        button: Some(format!("Ask {}", provider.title)),
        second_button: html! { button.large name="dry_run" value="1" { "Only count them" } },
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

pub(crate) async fn request(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let here = section_path(context.param("name"));
    let mut request = RecoveryRequest {
        dry_run: form.flag("dry_run"),
        ..RecoveryRequest::default()
    };
    if let Some(seconds) = form.number("since_seconds", 1, u32::MAX.into())? {
        request.since_seconds = u32::try_from(seconds).unwrap_or(u32::MAX);
    }

    api::recovery::request(context, OptionalJson(request)).await?;
    Ok(Response::see_other(here))
}

/// The settings that the form has fields for, apart from the API key. A field's name has no prefix.
const SETTINGS: [&str; 5] = [
    "recover.repository",
    "recover.organization",
    "recover.app",
    "recover.hook",
    "recover.every",
];

/// Reads what the form shows of a managed source.
async fn shown(context: &RequestContext, name: &str) -> Result<Shown, Error> {
    let db = context.connection().await?;
    let row = store::managed::list(&db, Some(name)).await?.pop();
    let mut values = row
        .as_ref()
        .map(guards::compared_members)
        .unwrap_or_default();
    let versions = Versions::of(&values);

    values.retain(|setting, _| setting.starts_with(RECOVER));
    for setting in SETTINGS {
        values.entry(setting).or_insert(Value::Null);
    }
    if let Some(key) = values.get_mut(RECOVER_KEY) {
        *key = MASK.into();
    }

    Ok(Shown { values, versions })
}

fn field_name(setting: &str) -> &str {
    setting.trim_start_matches(RECOVER)
}

fn field_text(value: &Value) -> String {
    if value.is_null() {
        return String::new();
    }
    json_text(value)
}

struct RecoveryForm;

impl EditForm for RecoveryForm {
    fn changes(&self, shown: &Map<String, Value>, form: &Pairs) -> Map<String, Value> {
        if form.flag("off") {
            let removed = |setting: &String| (setting.clone(), Value::Null);
            return shown.keys().map(removed).collect();
        }

        let mut changes = Map::new();
        for setting in SETTINGS {
            let old_text = shown.get(setting).map(field_text).unwrap_or_default();
            if let Some(text) = form.raw(field_name(setting)).map(str::trim)
                && text != old_text
            {
                let value = (!text.is_empty()).then_some(text);
                changes.insert(setting.to_owned(), value.into());
            }
        }
        if let Some(key) = form.get("key") {
            let fingerprint = fingerprint(&Secret::from(key.trim()));
            changes.insert(RECOVER_KEY.to_owned(), fingerprint.into());
        }
        changes
    }

    fn setting_of<'a>(&self, field: &'a str) -> &'a str {
        let mut settings = SETTINGS.into_iter();
        settings
            .find(|setting| field_name(setting) == field)
            .unwrap_or(field)
    }

    fn label(&self, setting: &str) -> String {
        sentence_case(field_name(setting))
    }

    fn text(&self, setting: &str, value: &Value) -> String {
        if setting == RECOVER_KEY {
            return MASK.to_owned();
        }
        json_text(value)
    }
}

async fn read_edit(context: &RequestContext, name: &str) -> Result<Edit, Error> {
    Edit::read(context, &RecoveryForm, shown(context, name).await?)
}

/// The stored recovery settings, as values for the form's fields.
fn stored_values(edit: &Edit) -> Pairs {
    let field = |setting| {
        (
            field_name(setting).to_owned(),
            field_text(edit.stored(setting)),
        )
    };
    SETTINGS.into_iter().map(field).collect()
}

fn github_fields(values: &Pairs, errors: &FormErrors) -> Html {
    let field = |name, label, hint| text_field(name, label, hint, values, errors);
    let repository_hint = "For example acme/shop. Or fill in one of the next two fields.";
    let hook_hint = "The number at the end of the webhook's page. An app has none.";
    let key_hint = "A token that may read and write webhooks, or the app's private key.";

    html! {
        (field("repository", "Repository", repository_hint))
        (field("organization", "Organization", "For the webhook of an organization."))
        (field("app", "App id", "For the webhook of a GitHub App."))
        (field("hook", "Webhook id", hook_hint))
        (Field::new("key", "Token or private key").hint(key_hint).secret().textarea(2, errors))
    }
}

fn fields(source: &Source, provider: Preset, values: &Pairs, errors: &FormErrors) -> Html {
    let is_github = provider.name == "github";
    let key = secret_form::field(
        "key",
        "Restricted key",
        "It must read Events and Webhook Endpoints.",
    );
    let secret = secret_form::field(
        "signing_secret",
        "Signing secret",
        "Both are stored encrypted.",
    );
    let every = Field::new("every", "Check every")
        .hint("From 1m to 1d.")
        .placeholder(if is_github { "5m" } else { "1h" })
        .value(values.get("every").unwrap_or_default());
    let hook_hint = "By default, the endpoint with this source's path.";

    html! {
        @if is_github { (github_fields(values, errors)) } @else { (key.placeholder("rk_…").input(errors)) }
        (secret.placeholder(secret_form::example(source)).input(errors))
        details.more open[errors.has_any()] {
            summary { @if is_github { "Interval" } @else { "Endpoint and interval" } }
            div.stack {
                @if !is_github { (text_field("hook", "Endpoint id", hook_hint, values, errors)) }
                (every.input(errors))
            }
        }
    }
}

/// Shows the form with the recovery settings.
pub(crate) async fn confirm_change(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    Ok(match provider(&context, &source.name) {
        Some(provider) if is_editable(&context, &source) => {
            let edit = Edit::new(shown(&context, &source.name).await?);
            form_page(&context, &source, provider, &edit, None)
        }
        _ => Response::see_other(path(&source.name)),
    })
}

/// The stored recovery settings with the form's changes.
fn source_change(provider: Preset, edit: &Edit) -> SourceChange {
    let form = &edit.touched;
    let text = |name: &str| form.get(name).map(|text| text.trim().to_owned());

    let mut recover = json!({"with": provider.name});
    for (setting, value) in edit.result() {
        if setting != RECOVER_KEY && !value.is_null() {
            recover[field_name(&setting)] = value;
        }
    }
    let name = RecoverSettings::credential_name(&recover);
    recover[name] = text("key").into();

    let setting = if form.flag("off") {
        None
    } else {
        Some(recover)
    };
    SourceChange {
        secret: text("signing_secret"),
        keep_stored_events: true,
        erase_secrets: false,
        settings: SourceSettings {
            recover: Some(setting),
            ..SourceSettings::default()
        },
    }
}

pub(crate) async fn save(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let name = source.name.as_str();
    let provider = provider(&context, name)
        .ok_or_else(|| Error::invalid("recovery needs a source for GitHub or Stripe"))?;

    let baseline = Baseline::now(&context, &source).await?;
    let change = source_change(provider, &read_edit(&context, name).await?);

    match managed::update(&context, name, change).await {
        Ok(changed) if changed.applied && changed.warnings.is_empty() => {
            Ok(Response::see_other(format!("{}?done=changed", path(name))))
        }
        Ok(changed) => setup::after_change(&context, changed, baseline, "changed").await,
        Err(error) if error.is_client_error() && is_editable(&context, &source) => {
            let edit = read_edit(&context, name).await?;
            let page = form_page(&context, &source, provider, &edit, Some(&error));
            Ok(page.with_status(edit.status(Some(&error))))
        }
        Err(error) => Err(error),
    }
}

fn form_page(
    context: &RequestContext,
    source: &Source,
    provider: Preset,
    edit: &Edit,
    error: Option<&Error>,
) -> Response {
    let errors = &edit
        .errors(context, error)
        .rename("recover.token", "key")
        .rename("recover.", "")
        .rename("secrets", "signing_secret")
        .rename("secret", "signing_secret");

    let name = &source.name;
    let is_on = context.state.has_recovery(name);
    let verb = if is_on { "Change" } else { "Turn on" };

    let confirmation = Confirmation {
        question: format!("{verb} the recovery of {name}?"),
        consequence: html! {
            "Every change needs the source's newest secret again. Earlier secrets stop working at once."
        },
        fields: errors.render_above(html! {
            (edit.fields(context))
            (fields(source, provider, &stored_values(edit), errors))
        }),
        action: form_path(name),
        back: settings_path(name),
        button: Some("Save recovery".to_owned()),
        second_button: html! { @if is_on { button.large name="off" value="1" { "Turn it off" } } },
        ..Confirmation::default()
    };
    confirmation.respond(context)
}
