//! Tells the user how the handler of a new subscription should verify requests: with the provider's
//! signature or token if that is passed on, and otherwise with the relay's secret.

use crate::http::RequestContext;
use crate::push::api::subscriptions::{forwards_signature, notes, signing_provider};
use crate::push::credential;
use crate::ui::fields::copyable;
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::sentence;
use crate::ui::wording::prose;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::push::Subscription;
use hooks_push_api::SigningScheme;
use maud::{Html, html};

/// The guide that has code for checking the relay's signature.
const GUIDE: &str = "/help/guides/deliver#write-a-receiver";

pub struct VerificationAdvice<'a> {
    subscription: &'a Subscription,
    /// The advice to keep checking the provider's signature or token. None if the handler has to
    /// use the relay's secret.
    kept: Option<ProviderCheck>,
    /// Caveats about signing and authentication that could make the handler reject requests.
    notes: Vec<String>,
}

/// The heading and text that tell users to keep checking the provider's signature or token.
struct ProviderCheck {
    title: String,
    text: String,
}

impl<'a> VerificationAdvice<'a> {
    pub fn of(context: &RequestContext, subscription: &'a Subscription) -> Self {
        let mut notes = notes(context, subscription);
        let kept = kept_signature(context, subscription, notes.is_empty())
            .or_else(|| kept_token(context, subscription));

        if kept.is_none() && forwards_signature(context, subscription) {
            let note = "if your script changes what the provider has signed, the provider’s \
                        signature is removed, and a handler that checks it rejects the request";
            notes.push(note.to_owned());
        }
        Self {
            subscription,
            kept,
            notes,
        }
    }

    /// The section at the top of the page. It says that the handler can keep its existing check, or
    /// else shows the relay's secret.
    pub fn top_section(&self, secret: &Secret) -> Html {
        let notes = html! { @for note in &self.notes { p.note.wait { (sentence(note)) } } };

        html! { @match &self.kept {
            Some(ProviderCheck { title, text }) => section.block.notice {
                span.tile.large.ok { (icon("shield")) }
                div { h2 { (title) } p { (prose(text)) } (notes) }
            },
            None => section.block.card {
                span.tile.large { (icon("key")) }
                div {
                    h2 { "Your handler verifies requests with this secret" }
                    p { (self.how_it_signs()) " Copy it now, because it’s shown only once." }
                    div.command { (copyable("secret", secret.expose_secret())) }
                    (notes)
                    div { a.link href=(GUIDE) target="_blank" { "How to verify it" } }
                }
            },
        } }
    }

    /// The relay's secret as an optional extra. It is collapsed unless there are caveats, which may
    /// make it necessary. Empty if [`Self::top_section`] already shows the secret.
    pub fn optional_secret(&self, secret: &Secret) -> Html {
        html! { @if self.kept.is_some() { details.fold.card open[!self.notes.is_empty()] {
            summary {
                span.tile.large { (icon("key")) }
                span {
                    b { "The relay’s own secret " span.count { "Optional" } } " "
                    span.quiet { "Only if you also want to check that a request came through hooks." }
                }
                (styled_icon("right", "small turn end"))
            }
            div {
                p { (self.how_it_signs()) " Don’t put it where the provider’s secret goes." }
                div.command { (copyable("secret", secret.expose_secret())) }
                p.hint { "It’s shown only once. You can create a new one in the subscription’s settings." }
            }
        } } }
    }

    fn how_it_signs(&self) -> Html {
        html! { @match &self.subscription.settings.signing {
            SigningScheme::Hooks => {
                "hooks signs each request with it, in the header " code { "X-Hooks-Signature" } "."
            },
            SigningScheme::StandardWebhooks => {
                "hooks signs each request with it as in Standard Webhooks, so you can use their libraries."
            },
            SigningScheme::Preset(name) => { "hooks signs each request with it as " (name) " does." },
        } }
    }
}

/// The advice for when the provider's signature reaches the handler. With `has_no_caveats`, it also
/// promises that there is nothing to change.
fn kept_signature(
    context: &RequestContext,
    subscription: &Subscription,
    has_no_caveats: bool,
) -> Option<ProviderCheck> {
    let provider = signing_provider(context, subscription)?;
    let source = context.state.source(&subscription.source)?;
    let is_named = provider != "the provider";

    let (title, mut text) = if hooks_verify::can_sign(&source.verifier) {
        let secret = if is_named {
            format!("{provider} secret")
        } else {
            "secret".to_owned()
        };
        (
            format!("Your handler keeps its {secret}"),
            format!("Requests are signed with the {secret} you gave this source"),
        )
    } else {
        (
            format!("Your handler keeps checking the signature of {provider}"),
            format!("Requests keep the signature of {provider}"),
        )
    };
    if subscription.renews_signatures == Some(true) {
        text += ", even on a late retry";
    }

    if has_no_caveats {
        text += ". If your handler already checks that, there’s nothing to change.";
    } else {
        text += ".";
    }
    Some(ProviderCheck { title, text })
}

fn kept_token(context: &RequestContext, subscription: &Subscription) -> Option<ProviderCheck> {
    let credential = credential::of_source(context, &subscription.source)?;
    let is_sent = subscription.settings.forward_credentials
        && credential::note(context, subscription).is_none();
    if !is_sent || credential.expires {
        return None;
    }

    Some(ProviderCheck {
        title: "Your handler keeps checking the provider’s token".to_owned(),
        text: format!(
            "Requests keep {credential}. If your handler already checks that, there’s nothing to change."
        ),
    })
}
