//! What to write into `hooks.yaml` for a provider. With `managed_sources: false`, this is the only way to add a source.

use super::guide::{
    missing_settings, notes, provider_search, providers, public_address, ways_to_a_public_address,
};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::fields::copyable;
use crate::ui::form_errors::with_errors;
use crate::ui::layout::detail;
use crate::ui::links::SOURCES;
use crate::ui::words::prose;
use hooks_core::config::check_name;
use hooks_verify::{Preset, can_sign};
use maud::{Markup, html};

pub fn page(context: &RequestContext) -> Response {
    let known = providers();
    let requested = context.query.get("verifier").unwrap_or("github");
    let chosen = known.iter().find(|preset| preset.name == requested);
    let name = context
        .query
        .get("name")
        .map_or_else(|| requested.replace('_', "-"), str::to_owned);
    let error = match chosen {
        None => Some(Error::invalid_field(
            "verifier",
            "is unknown: choose one from the list",
        )),
        Some(_) => check_name(&name)
            .err()
            .map(|error| Error::invalid_field("name", error)),
    };
    let content = html! {
        @if !context.state.config.managed_sources {
            p.faint { "This relay reads its sources only from " code { "hooks.yaml" } "." }
        }
        form.row method="get" action="/sources" {
            input type="hidden" name="new" value="file";
            (provider_search(Some(requested), |_| String::new()))
            label {
                "Name"
                input name="name" value=(context.query.get("name").unwrap_or_default())
                    placeholder=(requested.replace('_', "-")) maxlength="63" autocomplete="off";
            }
            button.first { "Show steps" }
        }
        @if let (Some(preset), None) = (chosen, &error) { (steps(context, *preset, &name)) }
        p.faint {
            "Your provider is not in the list? A source can describe any signature scheme: see "
            a href="/help/reference/verifiers" { "Verifiers" } "."
        }
    };
    detail(
        context,
        SOURCES,
        "Add a source",
        with_errors(error.as_ref(), content),
    )
}

fn steps(context: &RequestContext, preset: Preset, name: &str) -> Markup {
    let missing = missing_settings(context, preset.name);
    let needs_secret = missing.iter().any(|(key, _)| key == "secrets");
    let setup = preset.setup;
    let keys = setup.map_or(&[][..], |setup| &setup.keys);
    let is_explained =
        |key: &str| key == "secrets" || keys.iter().any(|extra| key.ends_with(&extra.name));
    let others = missing
        .iter()
        .filter(|(key, _)| !is_explained(key))
        .map(|(key, message)| (key, message));
    let settings: Vec<(&String, &String)> = keys
        .iter()
        .map(|key| (&key.name, &key.text))
        .chain(others)
        .collect();
    let secret_help = setup
        .and_then(|setup| setup.secret.as_ref())
        .map(|secret| html! { p { (prose(&secret.text)) } });
    let url_first = setup.is_some_and(|setup| setup.url_first);
    let in_compose = context.state.dev.as_ref().map(|dev| dev.in_compose);
    // Git ignores both folders for development.
    let (file, setting, neighbour) = match in_compose {
        Some(true) => (
            format!(".secrets/{name}"),
            format!("/run/secrets/{name}"),
            "docker-compose.yml",
        ),
        Some(false) => (
            format!(".hooks/{name}-secret"),
            format!(".hooks/{name}-secret"),
            "hooks.yaml",
        ),
        None => (
            format!("{name}-secret"),
            format!("{name}-secret"),
            "hooks.yaml",
        ),
    };
    let run = if in_compose == Some(true) {
        "docker compose run --rm "
    } else {
        ""
    };
    let variable = format!("{}_WEBHOOK_SECRET", name.to_uppercase().replace('-', "_"));
    let yaml = preset.source_yaml(name, needs_secret.then_some(setting.as_str()));
    let test = if needs_secret && can_sign(preset.verifier) {
        "send"
    } else {
        "sources check"
    };
    html! { ol.guide {
        @if url_first { (address_steps(context, preset, name)) }
        @if needs_secret { li.card {
            h2 { "Save the signing secret" }
            @if let Some(help) = &secret_help { (help) }
            p {
                "Save the secret that you share with " (preset.title) " in the file " code { (file) }
                " next to " code { (neighbour) } ". To read it from the environment of ingest instead, write "
                code { "secret: ${" (variable) "}" } "."
            }
        } }
        li.card {
            h2 { "Add the source to " code { "hooks.yaml" } ", under " code { "sources:" } }
            div.command { (copyable("yaml", &yaml)) }
            @if let Some(help) = secret_help.as_ref().filter(|_| !needs_secret) { (help) }
            @if !settings.is_empty() {
                p { (preset.title) " needs more settings:" }
                ul { @for (key, text) in settings { li { code { (key) } ": " (prose(text)) } } }
            }
        }
        li.card {
            h2 { "Apply the change and test it" }
            @if context.state.dev.is_none() { p {
                "Restart the services, or send them SIGHUP. Then run this where " code { "hooks.yaml" } " is:"
            } }
            @else if in_compose == Some(true) { p { "Run " code { "docker compose restart" } ", and then:" } }
            @else { p { code { "hooksctl dev" } " applies the change when you save the file." } }
            div.command { (copyable("test", &format!("{run}hooksctl {test} {name}"))) }
        }
        @if !url_first { (address_steps(context, preset, name)) }
    }
    @if let Some(setup) = setup { (notes(preset, setup)) } }
}

fn address_steps(context: &RequestContext, preset: Preset, name: &str) -> Markup {
    html! {
        @if context.state.config.public_url.is_none() { li.card {
            h2 { "Get a public address" }
            p { (preset.title) " cannot reach this machine under a local address." }
            (ways_to_a_public_address(context))
        } }
        li.card {
            h2 { "Enter this address at " (preset.title) }
            div.command { (copyable("url", &public_address(context, name))) }
            @if let Some(setup) = preset.setup { p { (prose(&setup.url)) } }
        }
    }
}
