//! The folded sections of the subscription forms: headers, authorization, certificates and the
//! transformation script.
//!
//! As in the API, `***` stands for a stored secret. In a form that is shown again, it can also stand
//! for one that was typed.

mod values;

pub use values::{
    SECTIONS, can_repeat_name, changes, fields_from_settings, mask_user, text, without_user,
};

use crate::http::Pairs;
use crate::ui::fields::Field;
use crate::ui::form_errors::{FormErrors, error_id};
use hooks_push_api::encrypted::EncryptedSetting;
use maud::{Html, html};
use values::{BASIC_AUTH, HEADERS, OAUTH2, SettingSection, TLS, TRANSFORM};

const EXAMPLE_SCRIPT: &str = "\
function handler(webhook) {
  webhook.payload = {text: `Paid: ${webhook.payload.id}`};
  return webhook;
}";

/// The stored and the entered values from which the sections are rendered.
#[derive(Debug)]
pub struct DestinationForm<'a> {
    /// The stored values, with masks in place of secrets. Empty for a new subscription.
    pub stored: Pairs,
    /// What the user has sent.
    pub entered: &'a Pairs,
    pub errors: &'a FormErrors,
}

impl DestinationForm<'_> {
    /// Renders the sections for headers, authorization and certificates.
    pub fn credentials(&self) -> Html {
        html! {
            (self.section(&HEADERS, Self::headers))
            (self.section(&BASIC_AUTH, Self::basic_auth))
            (self.section(&OAUTH2, Self::oauth2))
            (self.section(&TLS, Self::tls))
        }
    }

    /// Renders the section for the script.
    pub fn transformation(&self) -> Html {
        self.section(&TRANSFORM, Self::script)
    }

    /// Renders a section. It is open if it has errors, or changes that are not saved.
    fn section(&self, section: &SettingSection, render_fields: fn(&Self) -> Html) -> Html {
        let is_set = section.is_filled(&self.stored);
        let is_changed = section.differs(self.entered, &self.stored);
        let setting = section.setting.as_str();
        let is_open = is_changed || self.errors.has(setting);

        // Render the fields first, because each field removes its own errors from `self.errors`.
        // The errors that remain concern the section as a whole.
        let fields = render_fields(self);
        let error = self.errors.take(setting, section.title);
        let is_invalid = error.is_some();

        html! { details open[is_open] {
            summary aria-describedby=[is_invalid.then(|| error_id(setting))] autofocus[is_invalid] {
                (section.title) @if is_set { " " span.badge { "set" } }
            }
            @if let Some(error) = error { (error) }
            div.stack {
                (fields)
                @if is_set && section.fields.len() > 1 {
                    @let name = section.remove_field();
                    @let label = format!("Remove {}", section.title);
                    (Field::new(&name, &label).checkbox(false, self.errors))
                }
            }
        } }
    }

    fn line(&self, name: &str, label: &str, hint: &str) -> Html {
        self.field(name, label)
            .hint(hint)
            .kind("text")
            .input(self.errors)
    }

    /// Renders a field for a secret. `new-password` keeps browsers from filling in the user's own
    /// password.
    fn password(&self, name: &str, label: &str) -> Html {
        self.field(name, label)
            .hint(self.secret_hint(name))
            .kind("password")
            .autocomplete("new-password")
            .input(self.errors)
    }

    fn secret_hint(&self, name: &str) -> &'static str {
        if self.stored.has(name) {
            "Leave it as it is to keep the stored one."
        } else {
            "It is stored encrypted and never shown again."
        }
    }

    /// A field that starts with its stored value.
    fn field<'a>(&'a self, name: &'a str, label: &'a str) -> Field<'a> {
        Field::new(name, label)
            .value(self.stored.raw(name).unwrap_or_default())
            .masking(values::mask_of(name))
    }

    fn headers(&self) -> Html {
        let hint = "One per line. Values are stored encrypted and shown as ***, which keeps the \
                    stored value.";
        self.field("headers", "Names and values")
            .hint(hint)
            .placeholder("e.g. X-Api-Key: value\nAuthorization: Bearer token")
            .textarea(3, self.errors)
    }

    fn basic_auth(&self) -> Html {
        html! {
            (self.line("basic_auth.username", "Username", ""))
            (self.password("basic_auth.password", "Password"))
        }
    }

    fn oauth2(&self) -> Html {
        let url_hint = "Tokens are requested with the client credentials grant.";
        let locations = [("", "Authorization header"), ("body", "Request body")];

        html! {
            (self.line("oauth2.token_url", "Token URL", url_hint))
            (self.line("oauth2.client_id", "Client id", ""))
            (self.password("oauth2.client_secret", "Client secret"))
            (self.line("oauth2.scopes", "Scopes", "Optional. Separate them with spaces."))
            (self.field("oauth2.params", "Other parameters")
                .hint("Optional. One per line. Values are shown as ***.")
                .placeholder("e.g. audience=billing")
                .textarea(2, self.errors))
            (self.field("oauth2.client_auth", "Send id and secret in")
                .hint("Most servers expect the header.")
                .select(&locations, self.errors))
        }
    }

    fn tls(&self) -> Html {
        let certificate = "-----BEGIN CERTIFICATE-----";

        html! {
            (self.field("tls.ca", "Certificate authorities")
                .hint("In PEM format. They replace the machine's authorities for this receiver.")
                .placeholder(certificate)
                .textarea(3, self.errors))
            (self.field("tls.cert", "Client certificate")
                .hint("In PEM format, with or without its key. Only for receivers that require \
                       one.")
                .placeholder(certificate)
                .textarea(3, self.errors))
            (self.field("tls.key", "Private key")
                .hint(self.secret_hint("tls.key"))
                .placeholder("In PEM format, not encrypted")
                .textarea(3, self.errors))
        }
    }

    fn script(&self) -> Html {
        let hint = "JavaScript that changes or cancels each request. Leave empty to send events as \
                    they arrived.";
        self.field("transform", "Script")
            .hint(hint)
            .placeholder(EXAMPLE_SCRIPT)
            .textarea(9, self.errors)
    }
}

/// Lists the titles of these settings' sections, such as `Headers, Transformation`.
pub fn titles(settings: &[EncryptedSetting]) -> String {
    let used = SECTIONS
        .iter()
        .filter(|section| settings.contains(&section.setting));
    used.map(|section| section.title)
        .collect::<Vec<_>>()
        .join(", ")
}
