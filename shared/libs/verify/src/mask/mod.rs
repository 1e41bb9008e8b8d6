//! Masks credentials before they are shown to users. [`Locations`] finds them in a stored event by
//! their location, and [`Secrets`] finds them in any text by their value.

mod body;
pub(crate) mod credentials;
pub(crate) mod locations;
mod readers;
mod retry_headers;
mod scripts;
mod secrets;
pub(crate) mod source_credential;
mod target;
mod weak_signatures;

pub use secrets::{Secrets, masked};

use crate::ExposeSecret as _;
use crate::Secret;
use crate::config::settings::VerifierSettings;
use crate::keys::encoding::Encoding;
use crate::presets::presets;
use crate::request::recorded::OwnedRequest;
use crate::request::selector::{JsonPointer, Selector};
use credentials::{is_sensitive_field, selectors as credential_selectors};
use hooks_decode::form;
use locations::{Locations, is_same_name};
use std::sync::LazyLock;
use target::{Masking, masked_target};

/// The text that replaces each credential, in every interface.
pub const MASK: &str = "***";

/// The credential locations of all presets. They are masked in every source, because a request may
/// have been sent to the wrong source.
static PRESET_CREDENTIALS: LazyLock<Vec<Selector>> = LazyLock::new(|| {
    presets()
        .flat_map(|preset| credential_selectors(preset.verifier))
        .collect()
});

/// Masks credentials in headers, query and body:
/// - values that this source's scheme or any preset reads as a credential;
/// - values whose name suggests a credential;
/// - the source's secrets and those in `others`, wherever they appear.
///
/// Cuts the body to `max_body_bytes`, to limit the cost.
pub fn credentials(
    request: &mut OwnedRequest,
    settings: &VerifierSettings,
    others: &[Secret],
    max_body_bytes: usize,
) {
    let mut selectors = credential_selectors(&settings.verifier);
    selectors.extend(PRESET_CREDENTIALS.iter().cloned());
    let locations = Locations::from_verifier(&settings.verifier);

    // A compressed body cannot be searched, so all of it is hidden.
    let is_compressed = request
        .headers
        .iter()
        .any(|(name, _)| is_same_name(name, "content-encoding"));
    if is_compressed && locations.has_credential_in_body() {
        request.body = MASK.into();
    }

    mask_fields(request, &selectors, is_sensitive_field);
    mask_headers_and_query(request, &locations, &selectors);

    let source_secrets = settings.all_secrets();
    let mut secrets = Secrets::default();
    for secret in source_secrets.iter().chain(others) {
        for text in revealing_texts(secret.expose_secret()) {
            // Skip short secrets. They also appear in ordinary text by chance, and a mask in a
            // predictable text would reveal the secret.
            if text.len() >= MIN_SECRET_LENGTH {
                secrets.add(&text);
            }
        }
    }
    mask_by_value(request, &secrets, max_body_bytes);
}

/// A configured secret, and the other texts that give it away.
fn revealing_texts(secret: &str) -> Vec<String> {
    let mut forms = vec![secret.to_owned()];
    if let Some(key) = secret.strip_prefix("whsec_") {
        forms.push(key.to_owned());
    }
    if let Some((_user, password)) = secret.split_once(':') {
        forms.push(password.to_owned());
        forms.push(Encoding::Base64.encode(secret.as_bytes()));
    }
    forms
}

/// Masks the headers and query parameters that `locations` hides or `selectors` name.
fn mask_headers_and_query(
    request: &mut OwnedRequest,
    locations: &Locations,
    selectors: &[Selector],
) {
    request.headers = locations
        .mask_copies_and_proxy_secrets(request.target.as_bytes(), &request.headers)
        .into_owned();

    for (name, value) in &mut request.headers {
        let name = String::from_utf8_lossy(name);
        if locations.hides_header(name.as_bytes())
            || selectors
                .iter()
                .any(|selector| selects_header(selector, &name))
        {
            *value = MASK.into();
        }
    }

    request.target = masked_target(&request.target, |name| {
        if selectors.contains(&Selector::Query(name.to_owned())) {
            return Masking::ValueAndCopies;
        }
        locations.masking_for_readers(name)
    });
}

/// Masks the secrets wherever they appear in the request, and cuts its body.
fn mask_by_value(request: &mut OwnedRequest, secrets: &Secrets, max_body_bytes: usize) {
    request.body = secrets.mask_whole(&request.body, max_body_bytes);

    for (_, value) in &mut request.headers {
        *value = secrets.mask_whole(value, usize::MAX);
    }

    let target = secrets.mask_whole(request.target.as_bytes(), usize::MAX);
    request.target = String::from_utf8_lossy(&target).into_owned();
}

/// Masks the fields of the body that `selectors` name, and those whose name `is_sensitive`.
fn mask_fields(request: &mut OwnedRequest, selectors: &[Selector], is_sensitive: fn(&str) -> bool) {
    let is_selected = |name: &str| selectors.contains(&Selector::Form(name.to_owned()));
    mask_multipart_fields(request, |name| is_sensitive(name) || is_selected(name));

    // Do not search JSON for form fields by name. If a text contains `&token=`, the rest of the
    // body would count as its value.
    let is_json = matches!(request.body.trim_ascii_start().first(), Some(b'{' | b'['));
    request.body = body::pairs(&request.body, |name| {
        (!is_json && is_sensitive(name)) || is_selected(name)
    });

    let json_names: Option<Vec<&str>> = selectors
        .iter()
        .filter_map(|selector| match selector {
            Selector::Json(pointer) => Some(pointer),
            _ => None,
        })
        .map(JsonPointer::last_name)
        .collect();
    request.body = match json_names {
        Some(names) => body::json(&request.body, |name| {
            is_sensitive(name) || names.contains(&name)
        }),
        // A credential without a name, such as a list item, cannot be found by name. Mask the whole
        // body.
        None => MASK.into(),
    };
}

fn mask_multipart_fields(request: &mut OwnedRequest, should_mask: impl Fn(&str) -> bool) {
    let delimiter = request
        .headers
        .iter()
        .filter(|(name, _)| is_same_name(name, "content-type"))
        .find_map(|(_, value)| form::delimiter(value));

    if let Some(delimiter) = delimiter {
        request.body = body::multipart(&request.body, &delimiter, should_mask);
    }
}

fn selects_header(selector: &Selector, header: &str) -> bool {
    match selector {
        Selector::Header(name) => header.eq_ignore_ascii_case(name),
        Selector::HeaderFamily(stem) => header
            .get(..stem.len())
            .is_some_and(|start| start.eq_ignore_ascii_case(stem)),
        Selector::Query(_) | Selector::Form(_) | Selector::Json(_) | Selector::Claim(_) => false,
    }
}

/// A secret with fewer bytes than this is not searched for by its value.
pub(super) const MIN_SECRET_LENGTH: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;
    use memchr::memmem;
    use serde_json::json;

    fn pair(name: &str, value: &str) -> crate::Header {
        (name.as_bytes().to_vec(), value.as_bytes().to_vec())
    }

    #[test]
    fn credentials_are_masked_in_headers_query_and_body() {
        let settings = VerifierSettings {
            verifier: json!("cloudevents"),
            secrets: vec![Secret::from("the-secret-token")],
            ..VerifierSettings::default()
        };
        let mut request = OwnedRequest {
            method: "POST".into(),
            target: "/in?access_token=some-other-token&x=the-secret-token".into(),
            headers: vec![
                pair("AUTHORIZATION", "Bearer x"),
                pair("X-Other", "a the-secret-token b"),
            ],
            body: b"{\"token\":\"the-secret-token\"}".to_vec(),
            remote_addr: None,
        };

        super::credentials(&mut request, &settings, &[], 1 << 16);

        assert_eq!(request.target, "/in?access_token=***&x=***");
        assert_eq!(
            request.headers,
            [pair("AUTHORIZATION", "***"), pair("X-Other", "a *** b")]
        );
        assert_eq!(request.body, b"{\"token\":\"***\"}");
    }

    #[test]
    fn only_telling_parameters_are_masked_without_settings() {
        let target = |target: &[u8]| Locations::default().masked_target(target);

        assert_eq!(
            target(b"/ingest/try?key=abc&a=%2F&K%65y=x"),
            "/ingest/try?key=***&a=%2F&K%65y=***"
        );
        assert_eq!(target(b"/ingest/try"), "/ingest/try");
    }

    #[test]
    fn credentials_sent_to_the_wrong_source_are_masked() {
        let settings = VerifierSettings {
            verifier: json!("github"),
            ..VerifierSettings::default()
        };
        let body = br#"{"value":[{"clientState":"of-graph"}], "a": 1}"#;
        let mut request = OwnedRequest {
            method: "POST".into(),
            target: "/in?access_token=t&x=1".into(),
            headers: vec![
                pair("x-gitlab-token", "t"),
                pair("X-Api-Key", "k"),
                pair("X-Hub-Signature-256", "s"),
            ],
            body: body.to_vec(),
            remote_addr: None,
        };

        super::credentials(&mut request, &settings, &[], 1 << 16);

        assert_eq!(request.target, "/in?access_token=***&x=1");
        assert_eq!(
            request.headers,
            [
                pair("x-gitlab-token", "***"),
                pair("X-Api-Key", "***"),
                pair("X-Hub-Signature-256", "s")
            ]
        );
        assert_eq!(
            request.body,
            br#"{"value":[{"clientState":"***"}], "a": 1}"#
        );
    }

    /// Masks a request to a GitHub source, and returns its target and its body.
    fn masked(target: &str, body: &str) -> (String, String) {
        let settings = VerifierSettings {
            verifier: json!("github"),
            ..VerifierSettings::default()
        };
        let mut request = OwnedRequest {
            method: "POST".into(),
            target: target.into(),
            headers: vec![(b"X-Own-Token".to_vec(), b"t".to_vec())],
            body: body.as_bytes().to_vec(),
            remote_addr: None,
        };

        super::credentials(&mut request, &settings, &[], 1 << 16);

        assert_eq!(request.headers[0].1, b"***");
        (request.target, String::from_utf8(request.body).unwrap())
    }

    #[test]
    fn values_named_like_a_credential_are_masked() {
        let (target, body) = masked(
            "/in?token=a&x=1&client%5Fsecret=b&Key=c",
            r#"{"password":"c","to":{"refreshToken":"d"},"n":"x&token=1","m":2}"#,
        );

        assert_eq!(target, "/in?token=***&x=1&client%5Fsecret=***&Key=***");
        assert_eq!(
            body,
            r#"{"password":"***","to":{"refreshToken":"***"},"n":"x&token=1","m":2}"#
        );

        assert_eq!(
            masked("/in", "a=1&password=c&apikey=d").1,
            "a=1&password=***&apikey=***"
        );
    }

    #[test]
    fn secret_of_another_source_is_masked_in_every_encoding() {
        let settings = VerifierSettings {
            verifier: json!("github"),
            ..VerifierSettings::default()
        };
        let mut request = OwnedRequest {
            method: "POST".into(),
            target: "/in?own=a%2bb/-secret".into(),
            headers: vec![pair("X-Own", "a+b/-secret"), pair("X-Short", "abc")],
            body: b"{\"own\":\"a+b/-secret\"}&f=a%2Bb%2F%2Dsecret&tail".to_vec(),
            remote_addr: None,
        };
        let others = [Secret::from("a+b/-secret"), Secret::from("abc")];
        let keep = request.body.len() - 40;
        let mut cut = request.clone();

        super::credentials(&mut request, &settings, &others, 1 << 16);

        assert_eq!(request.target, "/in?own=***");
        assert_eq!(
            request.headers,
            [pair("X-Own", "***"), pair("X-Short", "abc")]
        );
        assert_eq!(request.body, b"{\"own\":\"***\"}&f=***&tail");

        // A secret that continues beyond the cut is not kept in part.
        super::credentials(&mut cut, &settings, &others, keep);
        assert!(
            cut.body.len() <= keep && memmem::find(&cut.body, b"a+b").is_none(),
            "{:?}",
            cut.body
        );
    }

    #[test]
    fn compressed_body_with_a_credential_is_hidden() {
        let settings = VerifierSettings {
            verifier: serde_json::json!({"type": "token", "from": "json:/key"}),
            ..VerifierSettings::default()
        };
        let mut request = OwnedRequest {
            method: "POST".into(),
            target: "/in".into(),
            headers: vec![("Content-Encoding".into(), "gzip".into())],
            body: vec![0x1f, 0x8b],
            remote_addr: None,
        };

        super::credentials(&mut request, &settings, &[], 100);

        assert_eq!(request.body, b"***");
    }

    #[test]
    fn password_and_bare_key_of_a_secret_are_masked() {
        let secrets = ["user:password", "whsec_MfKQ9r8G"].map(Secret::from);
        let mut request = OwnedRequest {
            method: "POST".into(),
            target: "/in?a=password&b=dXNlcjpwYXNzd29yZA==&c=MfKQ9r8G&d=user".into(),
            headers: Vec::new(),
            body: Vec::new(),
            remote_addr: None,
        };

        super::credentials(&mut request, &VerifierSettings::default(), &secrets, 0);

        assert_eq!(request.target, "/in?a=***&b=***&c=***&d=user");
    }
}
