//! Hides credentials from *readers*, who can view or stream a source's events. A reader who saw a
//! reusable credential could forge events (docs/design/verification.md#masked-credentials).

use super::credentials::location_in_events;
use super::locations::{Locations, basic_password, is_same_name, replace_values};
use super::{MASK, MIN_SECRET_LENGTH, Secrets, mask_fields};
use crate::Header;
use crate::request::recorded::OwnedRequest;
use crate::request::selector::Selector;
use crate::request::{Request, RequestView};
use hooks_decode::form;
use std::borrow::Cow;

/// The headers that HTTP defines for credentials.
const HTTP_CREDENTIALS: [&str; 3] = ["authorization", "cookie", "proxy-authorization"];

impl Locations {
    /// Whether this header could authenticate other requests too. That is true for the source's
    /// credential and for a weak signature, which is valid for other bodies. It is also true for
    /// HTTP's credential headers, such as `Cookie`, unless the scheme reads or signs them.
    pub fn is_reusable(&self, name: &[u8], headers: &[Header]) -> bool {
        if self.is_credential_header(name) || self.is_weak_signature_header(name) {
            return true;
        }

        let is_http_credential = HTTP_CREDENTIALS
            .iter()
            .any(|header| is_same_name(name, header));
        is_http_credential && !self.is_used_by_scheme(name, headers)
    }

    /// Masks the reusable headers. Copies nothing if there are none.
    pub fn without_reusable<'h>(&self, headers: &'h [Header]) -> Cow<'h, [Header]> {
        replace_values(headers, |name, _| {
            if self.is_reusable(name, headers) {
                Some(MASK.into())
            } else {
                None
            }
        })
    }

    /// Collects the sender's credentials in a request to a receiver, so that they can be masked if
    /// the receiver's response repeats them.
    pub fn secrets_in(&self, target: &str, headers: &[Header]) -> Secrets {
        let mut secrets = Secrets::default();
        for (name, value) in headers {
            if self.is_proxy_secret(name, headers) || self.is_reusable(name, headers) {
                add_header_credentials(&mut secrets, value);
            }
        }

        let Some((_, query)) = target.split_once('?') else {
            return secrets;
        };
        for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
            if self.hides_parameter(&decode_query_text(name)) {
                secrets.add(value);
                secrets.add(&decode_query_text(value));
            }
        }
        secrets
    }

    /// As [`Self::secrets_in`], for the source's credentials in the body of an event.
    pub fn secrets_in_body(&self, headers: &[Header], body: &[u8]) -> Secrets {
        let mut secrets = Secrets::default();
        for selector in self.body_selectors() {
            let view = RequestView::new(Request {
                method: "POST",
                target: "/",
                headers,
                body,
                remote_addr: None,
            });
            for value in selector.peek_each(&view) {
                secrets.add(&String::from_utf8_lossy(&value));
            }
        }
        secrets
    }

    /// The locations of the source's credentials in the bodies of events.
    fn body_selectors(&self) -> impl Iterator<Item = Selector> {
        let in_events = self
            .credentials
            .iter()
            .filter_map(|location| location_in_events(location));
        in_events
            .filter_map(|place| Selector::parse(place).ok())
            .filter(Selector::in_body)
    }

    /// Whether events have the source's credential in their body. Bodies must stay exact, so only
    /// those who may see credentials get them.
    pub fn has_credential_in_body(&self) -> bool {
        self.body_selectors().next().is_some()
    }

    /// Whether events have the source's credential in the form field with this name.
    pub fn is_credential_form_field(&self, name: &str) -> bool {
        self.body_selectors()
            .any(|selector| matches!(selector, Selector::Form(field) if field == name))
    }

    /// The body for display, with the source's credential masked. `None` if there is nothing to
    /// mask.
    pub fn masked_body(&self, headers: &[Header], body: &[u8]) -> Option<Vec<u8>> {
        let selectors: Vec<Selector> = self.body_selectors().collect();
        if selectors.is_empty() || body.is_empty() {
            return None;
        }

        let mut request = OwnedRequest {
            method: String::new(),
            target: String::new(),
            headers: headers.to_vec(),
            body: body.to_vec(),
            remote_addr: None,
        };
        mask_fields(&mut request, &selectors, |_| false);

        if request.body == body {
            return None;
        }
        Some(request.body)
    }
}

/// Adds a header's value and the credentials inside it: a password, or the values of cookies.
fn add_header_credentials(secrets: &mut Secrets, value: &[u8]) {
    let text = String::from_utf8_lossy(value);
    secrets.add_header(&text);

    if let Some(password) = basic_password(value) {
        secrets.add(&String::from_utf8_lossy(&password));
    }

    for cookie in text.split(';') {
        if let Some((_, cookie_value)) = cookie.split_once('=')
            && cookie_value.len() >= MIN_SECRET_LENGTH
        {
            secrets.add(cookie_value);
        }
    }
}

fn decode_query_text(text: &str) -> String {
    String::from_utf8_lossy(&form::decode(text.as_bytes())).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn hmac(place: &str, signed: &str) -> serde_json::Value {
        json!({"type": "hmac", "signature": place, "signed": signed})
    }

    fn masked(verifier: serde_json::Value, body: &str) -> Option<String> {
        let masked = Locations::from_verifier(&verifier).masked_body(&[], body.as_bytes());
        masked.map(|body| String::from_utf8(body).unwrap())
    }

    #[test]
    fn scheme_decides_which_headers_are_reusable() {
        for (verifier, name, is_reusable) in [
            (json!("github"), "Authorization", true),
            (json!("github"), "COOKIE", true),
            (json!("github"), "X-Hub-Signature-256", false),
            (json!("twilio"), "I-Twilio-Idempotency-Token", false),
            (json!("gitlab"), "x-gitlab-token", true),
            (json!("bearer"), "Authorization", true),
            (json!("netlify"), "X-Webhook-Signature", false),
            (
                json!({"preset": "netlify", "body_hash": null}),
                "X-Webhook-Signature",
                true,
            ),
            (
                hmac("header:Authorization", "{body}"),
                "Authorization",
                false,
            ),
            (
                hmac("header:X-Sig", "{header:Cookie}{body}"),
                "Cookie",
                false,
            ),
            (hmac("header:X-Sig-{n}", "{url}"), "X-Sig-12", true),
        ] {
            let locations = Locations::from_verifier(&verifier);
            assert_eq!(
                locations.is_reusable(name.as_bytes(), &[]),
                is_reusable,
                "{verifier} {name}"
            );
        }
    }

    #[test]
    fn only_one_preset_has_its_credential_in_the_body() {
        let names: Vec<&str> = crate::presets()
            .filter(|preset| Locations::from_verifier(preset.verifier).has_credential_in_body())
            .map(|preset| preset.name)
            .collect();

        assert_eq!(names, ["microsoft_graph"]);
    }

    #[test]
    fn only_the_sources_own_credential_is_masked_in_a_body() {
        let body = r#"{"value":[{"clientState":"key","token":"a"}]}"#;

        assert_eq!(
            masked(json!("microsoft_graph"), body),
            Some(body.replace("key", MASK))
        );
        assert_eq!(masked(json!("github"), body), None);
        assert_eq!(
            masked(json!({"type": "token", "from": "form:pin"}), "a=1&pin=2").unwrap(),
            "a=1&pin=***"
        );
        assert!(!Locations::from_verifier(&json!("notion")).has_credential_in_body());
    }
}
