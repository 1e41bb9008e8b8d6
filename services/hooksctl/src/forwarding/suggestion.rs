//! Chooses the `--sign-with` option for a suggested `replay` command, for events whose signature is
//! stale and can't be renewed automatically.

use super::Attempt;
use crate::client::stream::Message;
use crate::output::duration;
use hooks_core::event::header;
use hooks_verify::{
    ExpiredSignature, Locations, Preset, USUAL_TOLERANCE, can_sign, presets, signs_url,
};
use time::OffsetDateTime;

/// The headers that identify PayPal and Amazon SNS, which sign with a certificate. They are listed
/// here because the schemes of these providers name no headers that would identify their presets.
const CERTIFICATE_HEADERS: [&str; 2] = ["paypal-cert-url", "x-amz-sns-message-type"];

/// The option for [`SignWith::Auto`], with a space before it.
pub(super) const SIGN_WITH_AUTO: &str = " --sign-with auto";

/// The options of the suggested `replay` commands.
#[derive(Debug, Default)]
pub struct ReplayOptions {
    /// The options as they are typed after the events.
    pub text: String,
    /// The `--sign-with` to add if an event needs a fresh signature. `None` if `text` has that
    /// option already, or must not get it.
    pub sign_with: Option<SignWith>,
}

impl ReplayOptions {
    /// Adds `--sign-with auto`, if it works, even for events whose signature is still fresh.
    pub fn always_sign(&mut self) {
        if self.sign_with == Some(SignWith::Auto) {
            self.text.push_str(SIGN_WITH_AUTO);
            self.sign_with = None;
        }
    }
}

/// Where a suggested `--sign-with` gets its secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignWith {
    /// hooksctl can read the source's secret.
    Auto,
    /// The user must put the secret into a variable.
    Variable,
}

/// How an event whose signature is too old can be signed again.
#[derive(Debug, Clone, Copy)]
pub enum FreshSignature {
    Preset(&'static str),
    /// The user must choose the preset.
    UnknownPreset,
    /// Only the provider has the signing key.
    Impossible,
}

impl FreshSignature {
    /// Guesses the preset from the headers that the source's scheme reads, because a listener can't
    /// ask for the preset's name.
    pub fn for_event(message: &Message) -> Self {
        let uses_certificate = CERTIFICATE_HEADERS
            .iter()
            .any(|name| header(&message.headers, name).is_some());
        if uses_certificate {
            return Self::Impossible;
        }

        let candidates: Vec<Preset> = presets()
            .filter(|preset| reads_same_headers(preset, message))
            .collect();

        let by_name = candidates
            .iter()
            .find(|preset| preset.name == message.source);
        let standard = candidates
            .iter()
            .find(|preset| preset.name == "standard_webhooks");
        let best_match = match candidates.as_slice() {
            [only] => Some(only),
            _ => by_name.or(standard),
        };

        match best_match {
            Some(preset) if !can_sign(preset.verifier) => Self::Impossible,
            Some(preset) => Self::Preset(preset.name),
            None => Self::UnknownPreset,
        }
    }

    /// Decides how to sign the event again after a failed attempt. `None` if `--sign-with` is
    /// unlikely to help.
    pub fn for_failed_attempt(attempt: &Attempt, message: &Message) -> Option<Self> {
        let is_rejected = matches!(attempt.status(), Some(400 | 401 | 403));
        if is_rejected
            && let Self::Preset(name) = Self::for_event(message)
            && signs_url(&name.into())
        {
            return Some(Self::Preset(name));
        }
        if attempt.is_renewable {
            return None;
        }

        // A signature without a time can't expire, but the secret may have changed since.
        let Some(signed_at) = message.signed_at else {
            let is_unauthorized = matches!(attempt.status(), Some(401 | 403));
            return match Self::for_event(message) {
                preset @ Self::Preset(_) if is_unauthorized => Some(preset),
                _ => None,
            };
        };

        let age = OffsetDateTime::now_utc() - signed_at.0;
        if age > USUAL_TOLERANCE || is_rejected {
            return Some(Self::for_event(message));
        }
        None
    }

    /// The option to append to the command, with a space before it.
    pub(super) fn option(self) -> String {
        let preset = match self {
            Self::Preset(name) => name,
            Self::UnknownPreset => "PRESET",
            Self::Impossible => return String::new(),
        };
        format!(" --sign-with {preset}:env:WEBHOOK_SECRET")
    }

    /// What to do before running the command.
    pub(super) fn advice(self) -> &'static str {
        match self {
            Self::Preset(_) => {
                "For a fresh signature, set WEBHOOK_SECRET to your handler's secret and run:"
            }
            Self::UnknownPreset => {
                "For a fresh signature, set WEBHOOK_SECRET to your handler's secret, replace \
                 PRESET with the source's verifier, and run:"
            }
            Self::Impossible => {
                "Only the provider can sign again. If your handler checks the signed time, turn \
                 that off and run:"
            }
        }
    }
}

/// Says that a signature had expired when it was sent, and how to get a fresh one.
pub fn expiry_warning(expired: &ExpiredSignature) -> String {
    let lifetime = duration(expired.lifetime.as_secs_f64());
    let problem = format!(
        "the signature had expired, because it is valid for only {lifetime}. The provider's SDK \
         may reject such events, even if your handler then responds with 200."
    );

    let is_signable = expired.presets.iter().any(|name| can_sign(&(*name).into()));
    if !is_signable {
        return format!("{problem} Only the provider can sign again.");
    }

    let signature = match expired.presets[..] {
        [only] => FreshSignature::Preset(only),
        _ if expired.presets.contains(&"standard_webhooks") => {
            FreshSignature::Preset("standard_webhooks")
        }
        _ => FreshSignature::UnknownPreset,
    };
    format!(
        "{problem} For fresh signatures, set WEBHOOK_SECRET to your handler's secret and add{}",
        signature.option()
    )
}

fn reads_same_headers(preset: &Preset, message: &Message) -> bool {
    let preset_headers = Locations::from_verifier(preset.verifier).scheme_headers;
    let source_headers = &message.locations.scheme_headers;
    preset_headers
        .iter()
        .all(|name| source_headers.contains(name))
        && source_headers
            .iter()
            .all(|name| preset_headers.contains(name))
}
