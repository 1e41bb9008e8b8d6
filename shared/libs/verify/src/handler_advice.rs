//! Advice for users whose handler checks webhooks with the provider's own library. That library can
//! reject a genuine event that came through the relay, for example if the signature covers the URL.

use crate::config::scheme_tree::{self, Table};
use crate::config::scheme_type::SchemeType;
use crate::mask::credentials::signed_templates;
use crate::request::selector::Selector;
use crate::{Preset, can_sign, preset};
use serde_json::Value;

/// The note that is shown for every provider that checks a source's URL with a handshake.
pub const HANDSHAKE_NOTE: &str = "Ingest responds to the provider's check of the URL itself, so \
    your handler never gets that request. If your library waits for it before it accepts events, \
    turn that off.";

/// Why a handler with the right secret can reject the provider's own signature.
#[derive(Debug, Clone, Copy)]
pub enum SignatureObstacle {
    /// The signature covers ingest's URL or its path, not the handler's. Contains the preset with
    /// which a subscription can sign for the handler's URL, if there is such a preset.
    Url(Option<Preset>),
    /// The signed time is inside the body, which renewal never changes, so late events keep their
    /// old signature. Contains the preset with which a subscription can sign them again.
    TimeInBody(Preset),
}

impl SignatureObstacle {
    /// Finds the obstacle that a handler faces with this `verifier` setting, if there is one.
    pub fn of(verifier: &Value) -> Option<Self> {
        let tables = scheme_tree::tables(verifier);
        if let Some(table) = tables.iter().find(|table| covers_url(table)) {
            return Some(Self::Url(signing_preset(table)));
        }

        let table = tables.iter().find(|table| has_time_in_body(table))?;
        signing_preset(table).map(Self::TimeInBody)
    }

    /// Explains the obstacle and its remedies. The last sentence has no full stop.
    ///
    /// `how_to_sign` gets the name of a preset, and says how to let a subscription sign with it.
    pub fn advice(self, how_to_sign: impl FnOnce(&str) -> String) -> String {
        let url_advice = "signs the URL, so a handler that checks the signature against its own URL \
                          rejects every event. Give the handler the URL that you entered at the \
                          provider";

        match self {
            Self::Url(None) => format!("The provider {url_advice}"),
            Self::Url(Some(preset)) => format!(
                "{} {url_advice}, or let hooks sign for the handler's URL: {}",
                preset.title,
                how_to_sign(preset.name)
            ),
            Self::TimeInBody(preset) => format!(
                "Late events keep the old signature of {}, so a handler that checks its time \
                 rejects them. To sign every request again, {}",
                preset.title,
                how_to_sign(preset.name)
            ),
        }
    }

    /// [`Self::advice`] for somebody who has no subscription yet.
    pub fn note(self) -> String {
        self.advice(|name| {
            format!(
                "add the subscription with `--signing {name}`, and give it the provider's secret \
                 with `--secret-file`"
            )
        })
    }
}

/// Whether the provider's signature covers the URL to which it sends, or the path of that URL.
pub fn signs_url(verifier: &Value) -> bool {
    scheme_tree::tables(verifier).iter().any(covers_url)
}

/// Whether the provider signs the fields of a form. If so, its library may reject a body that is
/// not a form.
pub fn signs_forms(verifier: &Value) -> bool {
    scheme_tree::tables(verifier).iter().any(covers_form)
}

/// Whether ingest responds to the provider's check of the URL.
pub fn has_handshakes(verifier: &Value) -> bool {
    scheme_tree::tables(verifier)
        .iter()
        .any(Table::has_handshakes)
}

fn signing_preset(table: &Table) -> Option<Preset> {
    preset(table.preset?).filter(|preset| can_sign(preset.verifier))
}

fn covers_url(table: &Table) -> bool {
    match table.scheme_type() {
        Some(SchemeType::Twilio | SchemeType::Contentful) => true,
        _ => signed_templates(table).any(|template| template.covers_url()),
    }
}

fn covers_form(table: &Table) -> bool {
    let is_form_field = |field: &Selector| matches!(field, Selector::Form(_));
    match table.scheme_type() {
        Some(SchemeType::Twilio) => true,
        _ => signed_templates(table).any(|template| template.fields().any(is_form_field)),
    }
}

fn has_time_in_body(table: &Table) -> bool {
    let timestamp = table.map.get("timestamp");
    let Some(location) = timestamp.and_then(|timestamp| timestamp["from"].as_str()) else {
        return false;
    };
    Selector::parse(location).is_ok_and(|selector| selector.in_body())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn note(verifier: &Value) -> Option<String> {
        SignatureObstacle::of(verifier).map(SignatureObstacle::note)
    }

    #[test]
    fn signed_url_or_path_gets_both_remedies() {
        for name in ["contentful", "hubspot", "square", "trello", "twilio"] {
            let text = note(&json!(name)).expect(name);

            let page = preset(name).expect(name).notes().concat();
            assert!(page.contains(&text), "{page}");
            assert!(text.contains("Give the handler the URL"), "{text}");
            assert!(text.contains(&format!("`--signing {name}`")), "{text}");
        }
    }

    #[test]
    fn custom_scheme_is_offered_no_preset() {
        let verifier = json!({"type": "hmac", "signature": "header:X-Sig", "signed": "{url}"});
        let text = note(&verifier).expect("a note");

        assert!(!text.contains("--signing"), "{text}");
    }

    #[test]
    fn signing_is_advised_only_for_a_time_that_renewal_cannot_change() {
        for name in ["linear", "mailgun"] {
            let text = note(&json!(name)).expect(name);
            assert!(text.starts_with("Late events"), "{text}");
        }

        for name in ["github", "sendgrid", "stripe"] {
            assert_eq!(note(&json!(name)), None, "{name}");
        }
    }
}
