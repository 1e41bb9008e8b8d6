//! The form that creates a managed source, which is stored in the database instead of `hooks.yaml`.
//!
//! The form contains the fields of all providers, and the style sheet hides the fields that the
//! chosen provider doesn't need. It therefore works without JavaScript, and choosing another
//! provider loses no input.

use super::secret_form::{self, SecretOptions};
use super::setup::{self, Baseline};
use super::verifier_text;
use crate::console::help;
use crate::console::parts::guide::{
    OTHER_PROVIDER, address, missing_settings, notes, provider_search, providers,
};
use crate::console::parts::source_tile::preset_icon;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::sources::managed;
use crate::ui::fields::Field;
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::layout::{csrf, detail};
use crate::ui::links::SOURCES;
use crate::ui::task::{FlowEnd, TaskPage, flow, heading, preview_button, section};
use hooks_core::FieldError;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::sources::{NewSource, SourceSettings};
use hooks_verify::{ExtraKey, Preset, preset, presets, unknown_preset};
use maud::{Html, html};
use serde_json::{Map, Value, json};

pub const RESTORE_HINT: &str =
    "Tokens, members and subscriptions that refer to this name get the new events.";
const SOURCES_IN_FILE: &str = "/help/reference/providers#each-providers-setup";

pub fn page(context: &RequestContext) -> Response {
    if !context.state.config.managed_sources {
        return detail(context, SOURCES, "Add a source", provider_links());
    }

    let values = context.query.only(&["verifier", "name", "restore"]);
    form(context, &values, None)
}

/// Links to the providers' sections in the guide, which say what to write into `hooks.yaml`.
fn provider_links() -> Html {
    html! { div.card {
        p {
            "This relay reads its sources only from " code { "hooks.yaml" } ". "
            "The guide shows " a href=(SOURCES_IN_FILE) { "what to add there" }
            ", and what your provider needs:"
        }
        ul {
            @for preset in providers() {
                @if preset.setup.is_some() {
                    li { a href=(help::provider_section(preset.title)) { (preset.title) } }
                }
            }
            li { a href="/help/reference/providers#all-presets" { "Other providers" } }
        }
    } }
}

/// Shows the form again with a new preview, and saves nothing.
pub(crate) async fn preview(context: RequestContext) -> Result<Response, Error> {
    Ok(form(&context, &context.form()?, None))
}

pub(crate) async fn create(context: RequestContext) -> Result<Response, Error> {
    let values = context.form()?;
    let result = match parse_form(&context, &values) {
        Ok(source) => managed::create(&context, source).await,
        Err(error) => Err(error),
    };

    match result {
        Ok(change) => {
            // A restored source may already have events and rejected requests, which the setup page
            // must ignore. If they can't be read, carry on, because the response may contain a
            // generated secret that is shown only once.
            let baseline = Baseline::now(&context, &change.source)
                .await
                .unwrap_or_default();
            setup::after_change(&context, change, baseline, "source_created").await
        }
        Err(error) => form_again(error, |error| form(&context, &values, Some(error))),
    }
}

/// Parses only the fields that the chosen provider needs, because browsers also submit the fields
/// that the style sheet hides.
fn parse_form(context: &RequestContext, values: &Pairs) -> Result<NewSource, Error> {
    let preset_name = values
        .get("verifier")
        .ok_or_else(|| FieldError::new("verifier", "choose a provider"))?;

    let (needed_values, settings) = if preset_name == OTHER_PROVIDER {
        (values.clone(), own_settings(values)?)
    } else {
        let preset = preset(preset_name)
            .ok_or_else(|| FieldError::new("verifier", unknown_preset(preset_name)))?;
        let needed_values = values.only(&needed_fields(context, preset));
        let settings = preset_settings(preset, &needed_values);
        (needed_values, settings)
    };

    let mut settings = SourceSettings::parse(settings)?;
    if let Some(url) = needed_values.get("public_url") {
        settings.public_url = Some(Some(url.trim().to_owned()));
    }

    Ok(NewSource {
        name: source_name(values).ok_or_else(|| FieldError::new("name", "is required"))?,
        secret: secret_form::pasted_secret(&needed_values),
        generate_secret: needed_values.flag("generate_secret"),
        restore: values.flag("restore"),
        keep_stored_events: true,
        settings,
    })
}

fn preset_settings(preset: Preset, values: &Pairs) -> Map<String, Value> {
    let mut settings = preset.source_settings(|key| values.get(key));
    if let Some(networks) = values.get("allow") {
        settings.insert(
            "verifier".to_owned(),
            json!({"preset": preset.name, "allow": split_list(networks)}),
        );
    }
    settings
}

/// The settings of a provider without a preset. If its scheme needs a verify token or a public URL,
/// the error makes that field appear.
fn own_settings(values: &Pairs) -> Result<Map<String, Value>, FieldError> {
    let scheme = values
        .get("scheme")
        .ok_or_else(|| FieldError::new("verifier", "is required"))?;

    let mut settings = Map::new();
    settings.insert("verifier".to_owned(), verifier_text::read(scheme)?);
    if let Some(token) = values.get("verify_token") {
        settings.insert("verify_token".to_owned(), token.trim().into());
    }
    Ok(settings)
}

/// The names of the optional fields that apply to a provider.
fn needed_fields(context: &RequestContext, preset: Preset) -> Vec<&'static str> {
    let mut fields = Vec::new();
    if let Some(secret) = SecretOptions::new(&preset.name.into(), Some(preset)) {
        // A public key has several lines, so only the setup guide has a field for it.
        if !secret.is_public_key {
            fields.push("secret");
        }
        if secret.can_generate {
            fields.push("generate_secret");
        }
    }

    let missing_names = missing_settings(context, preset.name);
    for name in ["public_url", "allow"] {
        if missing_names.iter().any(|missing| missing.ends_with(name)) {
            fields.push(name);
        }
    }

    fields.extend(extra_keys(preset).iter().map(|key| key.name.as_str()));
    fields
}

/// The provider's own settings, such as `verify_token`, each of which gets a field.
fn extra_keys(preset: Preset) -> &'static [ExtraKey] {
    preset.setup.map_or(&[], |setup| &setup.keys)
}

pub fn form(context: &RequestContext, values: &Pairs, error: Option<&Error>) -> Response {
    let errors = FormErrors::new(context, error)
        .keeping(context.form().unwrap_or_default())
        .rename("secrets", "secret");
    let errors = &if has_own_scheme(values) {
        errors.rename("verifier", "scheme")
    } else {
        errors.rename("verifier.", "")
    };
    let offers_restore = values.flag("restore")
        || error.is_some_and(|error| error.code() == ErrorCode::SourceDeleted);

    let content = html! {
        form.stack id="new-source" method="post" action="/sources" {
            (csrf(&context.caller))
            (provider_field(context, values, errors))
            div data-field="scheme" { (scheme_field(errors)) }
            (text_field(
                "name",
                "Name",
                "The last part of the URL. Leave empty for the provider's name.",
                values,
                errors,
            ))
            div data-field="secret" {
                @let hint = "You can also paste it on the next page.";
                (secret_form::field("secret", "Secret (optional)", hint).input(errors))
            }
            div data-field="generate_secret" {
                (Field::new("generate_secret", "Generate a secret")
                    .hint("The next page shows it once, so that you can enter it at the provider.")
                    .value("1")
                    .checkbox(values.flag("generate_secret"), errors))
            }
            (extra_fields(values, errors))
            @if offers_restore {
                @let label = "Restore the deleted source";
                (Field::new("restore", label)
                    .hint(RESTORE_HINT)
                    .value("1")
                    .checkbox(values.flag("restore"), errors))
            }
            div.buttons {
                button.primary { "Add source" }
                (preview_button("/sources/new/preview"))
                a.button.plain href="/sources" { "Back" }
            }
        }
        p.quiet {
            "Do you keep your configuration in a file? "
            a href=(SOURCES_IN_FILE) { "Add the source to hooks.yaml" } "."
        }
    };

    let title = "Add a source";
    let page = TaskPage {
        title,
        work: html! {
            (heading(title, "A source gives a provider its URL, and checks every request to it."))
            (errors.render_above(content))
        },
        effect_label: "Preview",
        effect: effect(context, values),
    };
    page.respond(context)
}

/// Shows the chosen provider, the URL that it will get, and what to know about it.
fn effect(context: &RequestContext, values: &Pairs) -> Html {
    let chosen = values.get("verifier").and_then(preset);
    let sender = FlowEnd {
        icon: chosen.map_or("globe", |preset| preset_icon(preset.name)),
        name: chosen.map_or("Provider", |preset| preset.title),
        state: if values.has("verifier") {
            "Not connected"
        } else {
            "None yet"
        },
        is_connected: false,
    };
    let receiver = FlowEnd {
        icon: "laptop",
        name: "Your receiver",
        state: "Comes next",
        is_connected: false,
    };

    let card = html! { div.card {
        (flow(sender, "Ready", receiver))
        div.empty { @match source_name(values).filter(|_| values.has("verifier")) {
            Some(name) => {
                h3 { (chosen.map_or("Your provider", |preset| preset.title)) " will send to this address" }
                p { code { (address(context, &name)) } }
            },
            None => {
                h3 { @if has_own_scheme(values) { "Enter a name" } @else { "Choose a provider" } }
                p { "The next page shows what to enter there, and waits for its first request." }
            },
        } }
    } };
    html! { div.stays id="preview" {
        (section("What you are setting up", card))
        @if let Some(preset) = chosen { (notes(preset)) }
    } }
}

fn has_own_scheme(values: &Pairs) -> bool {
    values.get("verifier") == Some(OTHER_PROVIDER)
}

/// The name that was entered, or else that of the chosen preset.
fn source_name(values: &Pairs) -> Option<String> {
    match values.get("name") {
        Some(name) => Some(name.trim().to_owned()),
        None => Some(preset(values.get("verifier")?)?.name.replace('_', "-")),
    }
}

fn scheme_field(errors: &FormErrors) -> Html {
    let field = Field::new("scheme", "Verifier")
        .hint("In YAML, as in hooks.yaml.")
        .placeholder("type: hmac\nsignature: header:X-Acme-Signature\nsigned: \"{body}\"")
        .masking(verifier_text::mask);

    html! {
        (field.textarea(6, errors))
        p.hint { a href="/help/reference/verifiers" target="_blank" { "How to write a verifier" } }
    }
}

fn provider_field(context: &RequestContext, values: &Pairs, errors: &FormErrors) -> Html {
    // The list doesn't offer synonyms, so for a synonym, select the original preset.
    let chosen_name = values.get("verifier").map(|name| {
        let synonym = preset(name).filter(|preset| preset.is_synonym);
        synonym.and_then(|preset| preset.alias_of).unwrap_or(name)
    });

    provider_search(
        chosen_name,
        |preset| needed_fields(context, preset).join(" "),
        errors,
    )
}

/// The fields that only some providers need.
fn extra_fields(values: &Pairs, errors: &FormErrors) -> Html {
    let mut keys: Vec<&ExtraKey> = Vec::new();
    for key in presets().flat_map(extra_keys) {
        if keys.iter().all(|earlier| earlier.name != key.name) {
            keys.push(key);
        }
    }
    let url_hint =
        "The source's full address, exactly as you enter it at the provider, which signs it.";

    html! {
        @for key in keys { div data-field=(key.name) { (extra_field(key, values, errors)) } }
        div data-field="public_url" {
            (text_field("public_url", "Public URL", url_hint, values, errors))
        }
        div data-field="allow" {
            (text_field(
                "allow",
                "Allowed networks",
                "For example 192.0.2.0/24, 2001:db8::/32.",
                values,
                errors,
            ))
        }
    }
}

fn extra_field(key: &ExtraKey, values: &Pairs, errors: &FormErrors) -> Html {
    let mut hint = key.text.clone();
    if key.is_list() {
        hint.push_str(" Separate several with commas.");
    }

    let field = Field::new(&key.name, &key.name).hint(&hint);
    if key.name == "verify_token" {
        return field.secret().kind("text").input(errors);
    }
    field
        .value(values.get(&key.name).unwrap_or_default())
        .input(errors)
}

/// Splits a field's text at commas and spaces, into a JSON list.
pub fn split_list(text: &str) -> Value {
    text.split([',', ' '])
        .filter(|item| !item.is_empty())
        .collect()
}

/// A field for one line of text, with the value that it has in `values`.
pub fn text_field(
    name: &str,
    label: &str,
    hint: &str,
    values: &Pairs,
    errors: &FormErrors,
) -> Html {
    Field::new(name, label)
        .hint(hint)
        .value(values.get(name).unwrap_or_default())
        .input(errors)
}
