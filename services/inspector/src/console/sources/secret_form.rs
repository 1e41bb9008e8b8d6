//! The form that sets or rotates the secret of a managed source. A page never repeats a secret.

use super::path;
use crate::http::{Pairs, RequestContext};
use crate::sources::managed::{SecretUse, secret_use};
use crate::ui::confirm::overlap_label;
use crate::ui::fields::{Field, check};
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::csrf;
use crate::ui::list_address::ListAddress;
use crate::ui::wording::prose;
use hooks_inspector_api::sources::{NewSourceSecret, Source, SourceStatus};
use hooks_verify::{Preset, SecretOrigin};
use maud::{Html, html};
use serde_json::Value;

/// How a source can get its secret.
#[derive(Debug, Clone, Copy)]
pub struct SecretOptions {
    pub is_public_key: bool,
    /// Whether the relay can generate the secret. It cannot if the provider chooses it.
    pub can_generate: bool,
}

impl SecretOptions {
    /// The options for a verifier. None if it uses no secret, or gets its secret from a handshake.
    pub fn new(verifier: &Value, preset: Option<Preset>) -> Option<Self> {
        let origin = preset.and_then(|preset| Some(preset.setup?.secret.as_ref()?.origin));
        match (secret_use(verifier), origin) {
            (SecretUse::None, _) | (_, Some(SecretOrigin::Handshake)) => None,
            (SecretUse::PublicKey, _) => Some(Self {
                is_public_key: true,
                can_generate: false,
            }),
            (SecretUse::Shared, origin) => Some(Self {
                is_public_key: false,
                can_generate: origin != Some(SecretOrigin::Provider),
            }),
        }
    }

    /// Like [`Self::new`], for an existing source. Also None if the source is deleted, or if the
    /// caller may not change it.
    pub fn of(context: &RequestContext, source: &Source) -> Option<Self> {
        if !super::is_editable(context, source) || source.status == SourceStatus::Deleted {
            return None;
        }

        let verifier = source.settings.as_ref()?.verifier.as_ref()?.as_ref()?;
        let preset = source.verifier.as_deref().and_then(hooks_verify::preset);
        Self::new(verifier, preset)
    }
}

/// The form as a step of the setup guide.
pub fn form(
    context: &RequestContext,
    source: &Source,
    options: SecretOptions,
    errors: &FormErrors,
) -> Html {
    let is_first = source.status == SourceStatus::NeedsSecret;

    html! { form.stack.secret-form method="post" action=(format!("{}/secret", path(&source.name))) {
        (csrf(&context.caller))
        (fields(source, options, errors))
        div.buttons {
            button.primary[is_first] { @if is_first { "Save secret" } @else { "Rotate secret" } }
            (generate_button(options, ""))
        }
    } }
}

/// The field for the new secret and, for a rotation, the choice of when the previous secret
/// expires.
pub fn fields(source: &Source, options: SecretOptions, errors: &FormErrors) -> Html {
    let is_first = source.status == SourceStatus::NeedsSecret;
    let preset = source.verifier.as_deref().and_then(hooks_verify::preset);

    html! {
        @if let Some(key) = preset.and_then(|preset| preset.setup?.key_in_place_of_secret()) {
            p { (prose(&key.text)) }
            @let hint = "Enter one value. It takes the place of a secret.";
            (field("secret", &key.name, hint).input(errors))
        } @else if options.is_public_key {
            (Field::new("secret", "Public key").secret().textarea(4, errors))
        } @else {
            @let label = if is_first { "Secret" } else { "New secret" };
            (field("secret", label, "It is stored encrypted.").placeholder(example(source)).input(errors))
        }
        @if !is_first { (overlap_choice(source, errors)) }
    }
}

/// A placeholder with the prefix of the provider's signing secrets, so that users don't paste an
/// API key instead. Empty for most providers.
pub fn example(source: &Source) -> &'static str {
    match source.verifier.as_deref() {
        Some("stripe") => "whsec_…",
        _ => "",
    }
}

/// The button that lets the relay generate the secret. Empty if the relay can't generate it.
pub fn generate_button(options: SecretOptions, class: &str) -> Html {
    html! { @if options.can_generate {
        button class=(class) name="generate_secret" value="1" { "Generate a secret" }
    } }
}

/// Asks how long the previous secret stays valid.
///
/// If the provider has never sent a verified event, the previous secret is probably wrong, so the
/// default is to end it at once.
fn overlap_choice(source: &Source, errors: &FormErrors) -> Html {
    let has_worked = source.last_provider_sequence.is_some();
    let overlaps = errors.is_chosen("previous", "overlap", has_worked);
    let cancel_path =
        ListAddress::of_source(&source.name).at("/deliveries/cancel") + "&undelivered=1";

    let choices = html! {
        @let hint = "No event is lost while you switch.";
        (check("radio", "previous", "overlap", &overlap_label(source.previous_secret_expires_at), hint, overlaps))

        label.check {
            input type="radio" name="previous" value="now" checked[!overlaps];
            span { "Stops working now " small {
                "For a secret that is wrong or has leaked."
                @if source.previous_secret_expires_at.is_some() { " All earlier secrets stop too." }
                @if source.last_sequence > 0 && source.subscriptions > 0 {
                    " The signatures of its events are no longer renewed. After a leak, also "
                    a.link href=(cancel_path) { "cancel the undelivered events" } "."
                }
            } }
        }
    };
    Field::new("previous", "The previous secret").group(errors, choices)
}

/// A field for a secret.
pub fn field<'a>(name: &'a str, label: &'a str, hint: &'a str) -> Field<'a> {
    Field::new(name, label).hint(hint).secret()
}

/// The secret in a form, without the spaces that copying often adds.
pub fn pasted_secret(values: &Pairs) -> Option<String> {
    values.get("secret").map(|secret| secret.trim().to_owned())
}

pub fn read(values: &Pairs) -> NewSourceSecret {
    let generate_secret = values.flag("generate_secret");
    let secret = if generate_secret {
        None
    } else {
        Some(pasted_secret(values).unwrap_or_default())
    };
    let overlap_seconds = match values.get("previous") {
        Some("now") => Some(0),
        _ => None,
    };

    NewSourceSecret {
        secret,
        generate_secret,
        overlap_seconds,
    }
}
