//! The section of a source's page that asks its provider for missed events.

use super::add_source::text_field;
use super::setup::{self, Baseline};
use super::{form_again, is_editable, path, secret_form};
use crate::http::error::Error;
use crate::http::{OptionalJson, Pairs, RequestContext, Response};
use crate::sources::api::sources::describe;
use crate::sources::{api, managed};
use crate::ui::fields::Field;
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::{csrf, detail, sentence};
use crate::ui::words::{Tone, status, time_ago};
use hooks_core::config::Recover;
use hooks_ingest_api::recovery::{Recovery, RecoveryReport, RecoveryRequest};
use hooks_inspector_api::sources::{
    Source, SourceChange, SourceDetail, SourceSettings, SourceStatus,
};
use hooks_inspector_api::store::recovery::FINISHED_WITHIN;
use hooks_verify::Preset;
use maud::{Markup, html};
use serde_json::{Value, json};
use time::OffsetDateTime;

/// The periods that the form offers, in seconds. GitHub lists the deliveries of three days, and
/// Stripe the events of thirty.
const PERIODS: [(&str, &str); 4] = [
    ("3600", "Last hour"),
    ("86400", "Last day"),
    ("259200", "Last 3 days"),
    ("2592000", "Last 30 days"),
];

/// The source's provider, if ingest can ask it.
fn provider(context: &RequestContext, name: &str) -> Option<Preset> {
    let preset = hooks_verify::preset(&context.state.schemes.get(name)?.verifier)?;
    if !matches!(preset.name, "github" | "stripe") || !context.state.knows_source(name) {
        return None;
    }
    Some(preset)
}

fn section_path(name: &str) -> String {
    format!("{}#recovery", path(name))
}

/// A link to the section, if the source has one.
pub fn link(context: &RequestContext, name: &str) -> Option<Markup> {
    let provider = provider(context, name)?;
    Some(html! { a href=(section_path(name)) { "Ask " (provider.title) " for missed events" } })
}

pub fn section(context: &RequestContext, detail: &SourceDetail) -> Markup {
    let source = &detail.source;
    let Some(provider) = provider(context, &source.name) else {
        return html! {};
    };
    if !context.caller.is_admin() && detail.recovery.is_none() {
        return html! {};
    }

    html! { div.card id="recovery" {
        h2 { "Missed events" }
        @if let Some(recovery) = &detail.recovery {
            (runs(recovery))
            @if source.status == SourceStatus::Active { (request_form(context, source, provider)) }
        } @else { p {
            "Recovery is off. With it, hooks asks " (provider.title)
            " for events that never arrived."
            @if !is_editable(context, source) {
                " Set " code { "recover" } " for this source in hooks.yaml."
            }
        } }
        @if is_editable(context, source) { details {
            summary {
                @if detail.recovery.is_some() { "Change recovery" } @else { "Turn on recovery" }
            }
            @let values = stored_values(source);
            (settings_form(context, source, provider, &values, &FormErrors::default()))
        } }
    } }
}

/// The last scheduled run, and the last one that a user has requested.
fn runs(recovery: &Recovery) -> Markup {
    let unanswered_since = match (recovery.requested_at, recovery.result_at) {
        (Some(requested_at), Some(result_at)) if result_at.0 >= requested_at.0 => None,
        (requested_at, _) => requested_at,
    };
    let is_running =
        unanswered_since.is_some_and(|at| OffsetDateTime::now_utc() < at.0 + FINISHED_WITHIN);
    let refresh_seconds = if is_running { 2 } else { 30 };

    html! { dl.facts id="recovery-runs" data-fresh=(refresh_seconds) {
        dt { "Last run" }
        dd { @match (recovery.ran_at, &recovery.report) {
            (Some(at), Some(report)) => { (time_ago(at.0)) ": " (outcome(report)) },
            _ => "None yet.",
        } }
        @if let Some(at) = recovery.requested_at {
            dt { "Last request" }
            dd {
                (time_ago(at.0)) ": "
                @if recovery.request_id.is_some() { (status(Tone::Busy, "Waiting for ingest")) }
                @else if is_running { (status(Tone::Busy, "Running")) }
                @else if unanswered_since.is_none() && let Some(result) = &recovery.result {
                    (outcome(result))
                }
                @else { (status(Tone::Warning, "Interrupted")) " Ask again." }
            }
        }
    } }
}

fn outcome(report: &RecoveryReport) -> Markup {
    html! {
        @if report.stopped.is_some() && !report.continues { (status(Tone::Bad, "Failed")) " " }
        @if report.stopped.is_none() || report.sent > 0 { (report.summary()) ". " }
        @if let Some(reason) = &report.stopped { (sentence(reason)) }
    }
}

fn request_form(context: &RequestContext, source: &Source, provider: Preset) -> Markup {
    let periods = if provider.name == "github" {
        &PERIODS[..3]
    } else {
        &PERIODS[..]
    };
    let hint = "Your receivers get the events that are not in the log, even those from before this \
        source existed.";

    html! { form.stack method="post" action=(format!("{}/recover", path(&source.name))) {
        (csrf(&context.caller))
        (Field::new("since_seconds", "Period")
            .hint(hint)
            .value(&RecoveryRequest::default().since_seconds.to_string())
            .select(periods, &FormErrors::default()))
        div.buttons {
            button { "Ask " (provider.title) " for missed events" }
            button name="dry_run" value="1" { "Only count them" }
        }
    } }
}

pub async fn request(context: RequestContext) -> Result<Response, Error> {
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

/// The fields of the form with the stored settings.
fn stored_values(source: &Source) -> Pairs {
    let recover = source
        .settings
        .as_ref()
        .and_then(|settings| settings.recover.as_ref()?.as_ref()?.as_object());

    recover
        .into_iter()
        .flatten()
        .map(|(name, value)| (name.clone(), field_text(value)))
        .collect()
}

fn field_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn github_fields(values: &Pairs, errors: &FormErrors) -> Markup {
    let field = |name, label, hint| text_field(name, label, hint, values, errors);
    let repository_hint = "For example acme/shop. Or fill in one of the next two fields.";
    let hook_hint = "The number at the end of the webhook's page. An app has none.";
    let key_hint = "A token that may read and write webhooks, or the app's private key. It is \
        stored encrypted.";

    html! {
        (field("repository", "Repository", repository_hint))
        (field("organization", "Organization", "For the webhook of an organization."))
        (field("app", "App id", "For the webhook of a GitHub App."))
        (field("hook", "Webhook id", hook_hint))
        (Field::new("key", "Token or private key").hint(key_hint).textarea(2, errors))
    }
}

fn stripe_fields(values: &Pairs, errors: &FormErrors) -> Markup {
    let key_hint = "It must read Events and Webhook Endpoints. It is stored encrypted.";
    let hook_hint = "Such as we_123. By default, the endpoint with this source's path.";

    html! {
        (secret_form::input("key", "Restricted key", key_hint, errors))
        (text_field("hook", "Endpoint id (optional)", hook_hint, values, errors))
    }
}

fn settings_form(
    context: &RequestContext,
    source: &Source,
    provider: Preset,
    values: &Pairs,
    errors: &FormErrors,
) -> Markup {
    let secret_hint = "Every change needs the source's newest secret again. Earlier secrets stop \
        working at once.";

    html! { form.stack method="post" action=(format!("{}/settings/recover", path(&source.name))) {
        (csrf(&context.caller))
        @if provider.name == "github" {
            (github_fields(values, errors))
        } @else {
            (stripe_fields(values, errors))
        }
        (text_field(
            "every",
            "Check every (optional)",
            "From 1m to 1d. The default is 5m.",
            values,
            errors,
        ))
        (secret_form::input("signing_secret", "Signing secret", secret_hint, errors))
        div.buttons {
            button { "Save recovery" }
            @if context.state.recovers(&source.name) {
                button name="off" value="1" { "Turn off recovery" }
            }
        }
    } }
}

fn parse_form(provider: Preset, form: &Pairs) -> SourceChange {
    let text = |name: &str| form.get(name).map(|text| text.trim().to_owned());

    let mut recover = json!({"with": provider.name});
    for name in ["repository", "organization", "app", "hook", "every"] {
        if let Some(value) = text(name) {
            recover[name] = value.into();
        }
    }
    let name = Recover::credential_name(&recover);
    recover[name] = text("key").into();

    let setting = if form.flag("off") {
        None
    } else {
        Some(recover)
    };
    SourceChange {
        secret: text("signing_secret"),
        settings: SourceSettings {
            recover: Some(setting),
            ..SourceSettings::default()
        },
    }
}

pub async fn save(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let name = source.name.as_str();
    let values = context.form()?;
    let provider = provider(&context, name)
        .ok_or_else(|| Error::invalid("recovery needs a source for GitHub or Stripe"))?;

    let baseline = Baseline::now(&context, &source).await?;
    match managed::update(&context, name, parse_form(provider, &values)).await {
        Ok(changed) if changed.applied && changed.warnings.is_empty() => {
            Ok(Response::see_other(format!("{}?done=changed", path(name))))
        }
        Ok(changed) => setup::after_change(&context, changed, baseline, "changed").await,
        Err(error) => form_again(error, |error| {
            error_page(&context, &source, provider, &values, error)
        }),
    }
}

/// Shows the form on a page of its own, with what was wrong with it.
fn error_page(
    context: &RequestContext,
    source: &Source,
    provider: Preset,
    values: &Pairs,
    error: &Error,
) -> Response {
    let errors = &FormErrors::new(Some(error))
        .rename("recover.token", "key")
        .rename("recover.", "")
        .rename("secrets", "signing_secret")
        .rename("secret", "signing_secret");
    let form = html! { div.card { (settings_form(context, source, provider, values, errors)) } };

    let name = &source.name;
    let title = format!("Recovery of {name}");
    detail(context, (name, &path(name)), &title, errors.above(form))
}
