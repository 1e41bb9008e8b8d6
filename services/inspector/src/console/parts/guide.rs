//! Setup instructions that several pages show: the choice of providers, notes about a provider, the
//! address of ingest, and example commands.

use crate::http::RequestContext;
use crate::ui::fields::{Field, copyable};
use crate::ui::form_errors::FormErrors;
use crate::ui::task::{FlowEnd, section};
use crate::ui::wording::prose;
use hooks_inspector_api::shell::quoted;
use hooks_inspector_api::sources::Source;
use hooks_net::remote::is_loopback;
use hooks_verify::{Preset, ProviderCli, SourceCredential, Verifier, VerifierSettings, presets};
use maud::{Html, html};
use url::Url;

/// The providers that are listed first, in this order.
const COMMON_PROVIDERS: [&str; 9] = [
    "stripe", "github", "shopify", "slack", "twilio", "paypal", "gitlab", "clerk", "sendgrid",
];

/// The presets to choose from: the common ones, then the others by title.
pub fn providers() -> Vec<Preset> {
    let mut providers: Vec<Preset> = presets().filter(|preset| !preset.is_synonym).collect();
    providers.sort_by_key(|preset| (rank(preset.name), preset.title.to_lowercase()));
    providers
}

/// A provider's position in [`COMMON_PROVIDERS`]. All other providers share the last position.
fn rank(provider: &str) -> usize {
    let position = COMMON_PROVIDERS.iter().position(|name| *name == provider);
    position.unwrap_or(COMMON_PROVIDERS.len())
}

/// The choice in [`provider_search`] for a provider without a preset.
pub const OTHER_PROVIDER: &str = "other";

/// Renders the list of providers with a search box. `fields` returns the names of the form fields
/// that a provider needs, so that CSS can hide the others.
pub fn provider_search(
    chosen: Option<&str>,
    fields: impl Fn(Preset) -> String,
    errors: &FormErrors,
) -> Html {
    let mut providers = providers();
    // Move the chosen provider to the top, so that it is visible without scrolling.
    if let Some(index) = providers
        .iter()
        .position(|preset| chosen == Some(preset.name))
    {
        let chosen_provider = providers.remove(index);
        providers.insert(0, chosen_provider);
    }

    let choices = html! {
        input type="search" aria-label="Search providers"
            placeholder=(format!("Search {} providers", providers.len()))
            autocomplete="off" data-narrows data-script hidden;
        div.choices { @for preset in providers { label.check {
            input type="radio" name="verifier" value=(preset.name)
                checked[chosen == Some(preset.name)] required data-fields=(fields(preset));
            (preset.title)
        } } }
        small role="status" {}
        label.check {
            input type="radio" name="verifier" value=(OTHER_PROVIDER)
                checked[chosen == Some(OTHER_PROVIDER)] data-fields="scheme secret generate_secret";
            span { "Another provider " small { "You describe how it signs its webhooks." } }
        }
    };
    html! { div.providers { (Field::new("verifier", "Provider").group(errors, choices)) } }
}

/// Renders notes about a provider's webhooks. Empty if its preset has neither setup instructions
/// nor notes.
pub fn notes(preset: Preset) -> Html {
    let notes = preset.notes();
    if preset.setup.is_none() && notes.is_empty() {
        return html! {};
    }

    let retries = preset.setup.and_then(|setup| setup.retries.as_ref());
    let test_event = preset.setup.and_then(|setup| setup.test_event.as_ref());
    let list = html! {
        ul.card.notes {
            @for note in retries.into_iter().chain(&notes) { li { (prose(note)) } }
            @if let Some(text) = test_event { li { "To test the source: " (prose(text)) } }
            @if let Some(credential) = SourceCredential::of(preset.verifier) {
                li {
                    "Subscriptions remove the provider's credential, "
                    (prose(&credential.to_string()))
                    @if credential.expires {
                        ". " (SourceCredential::EXPIRY_ADVICE) "."
                    } @else {
                        ". If your handler checks it, select “Forward credentials” in the \
                         subscription's form. "
                        (credential.risk()) "."
                    }
                }
            }
            @if let Some(setup) = preset.setup {
                li { a href=(setup.docs) rel="noreferrer" target="_blank" { "Documentation of " (preset.title) } }
            }
        }
    };
    section(&format!("About webhooks from {}", preset.title), list)
}

/// The names of the settings that a source needs in addition to this preset.
pub fn missing_settings(context: &RequestContext, preset: &str) -> Vec<String> {
    let settings = VerifierSettings {
        verifier: preset.into(),
        base_url: context.state.config.ingest_url.clone(),
        ..VerifierSettings::default()
    };

    // Compiling the bare verifier reports one error for each setting that it lacks.
    match Verifier::compile(&settings) {
        Ok(_) => Vec::new(),
        Err(errors) => errors.into_iter().map(|error| error.key).collect(),
    }
}

/// The URL of ingest on this machine, if `hooksctl dev` started the inspector and providers have no
/// way to reach it.
fn local_ingest(context: &RequestContext) -> Option<&str> {
    if context.state.config.ingest_url.is_some() {
        return None;
    }
    context.state.dev.as_ref()?.ingest_url.as_deref()
}

/// Where ingest receives the events of a source, as far as the inspector knows.
pub fn address(context: &RequestContext, name: &str) -> String {
    let base = ingest_address(context).unwrap_or("https://YOUR-PUBLIC-HOST");
    format!("{base}/ingest/{name}")
}

/// The URL of ingest, if the inspector knows it.
pub fn ingest_address(context: &RequestContext) -> Option<&str> {
    let configured = context.state.config.ingest_url.as_deref();
    configured.or_else(|| local_ingest(context))
}

/// The provider's own CLI for local development, if the relay runs under `hooksctl dev` and the
/// source has no public address.
pub fn provider_cli(
    context: &RequestContext,
    source: &Source,
    preset: Preset,
) -> Option<&'static ProviderCli> {
    if local_ingest(context).is_none() || has_public_address(source) {
        return None;
    }
    preset.setup?.cli.as_ref()
}

/// The command that sends the new events of a source to a handler on the user's machine. It names
/// no host, because in Compose `localhost` is the container of hooksctl.
pub fn forward_command(source: &str) -> String {
    format!("hooksctl forward {source} --to :3000/webhooks")
}

/// The receiver in the setup diagram. It counts as connected if any of the sources has a listener
/// or a subscription.
pub fn receiver_end(sources: &[&Source]) -> FlowEnd<'static> {
    let has_listener = sources.iter().any(|source| source.listeners > 0);
    let has_subscription = sources.iter().any(|source| source.subscriptions > 0);

    let state = if has_listener {
        "Connected"
    } else if has_subscription {
        "Subscribed"
    } else {
        "Not connected"
    };
    FlowEnd {
        icon: "laptop",
        name: "Your receiver",
        state,
        is_connected: has_listener || has_subscription,
    }
}

/// The command that stores a test event in a source.
pub fn test_command(context: &RequestContext, source: &str) -> String {
    if context.state.is_published(source) {
        format!("hooksctl publish {} test '{{}}'", quoted(source))
    } else {
        format!("hooksctl send {}", quoted(source))
    }
}

/// Whether the source has an address that is not on this machine.
fn has_public_address(source: &Source) -> bool {
    let url = source.url.as_deref().and_then(|text| Url::parse(text).ok());
    url.is_some_and(|url| !is_loopback(&url))
}

/// Explains how providers can reach a relay that has no public address.
pub fn public_address_hint(context: &RequestContext, source: &Source) -> Html {
    if context.state.config.ingest_url.is_some() || has_public_address(source) {
        return html! {};
    }

    html! { details {
        summary {
            @if local_ingest(context).is_some() { "Providers cannot reach this machine. " }
            "How to get a public address"
        }
        (ways_to_a_public_address(context))
    } }
}

/// Explains how to give ingest a public address, and where to configure that address.
pub fn ways_to_a_public_address(context: &RequestContext) -> Html {
    let local_url = local_ingest(context).unwrap_or("http://localhost:8080");
    html! {
        p {
            "Providers must reach ingest over HTTPS. On a server, put a TLS proxy in front of it. \
             On your own machine, use a tunnel, for example:"
        }
        div.command { (copyable("tunnel", &format!("cloudflared tunnel --url {local_url}"))) }
        p {
            "Then set " code { "ingest_url" } " in " code { "hooks.yaml" }
            " to the address of the proxy or tunnel."
        }
    }
}
