//! Signs requests the way a provider does: for test events, and to give old events a new signature
//! that strict receivers accept.

use crate::SettingsError;
use crate::config::report::ValidationReport;
use crate::config::scheme_tree::{self, SchemeTree, Table};
use crate::config::scheme_type::{SchemeType, SignatureType};
use crate::config::settings::VerifierSettings;
use crate::mask::locations::Locations;
use crate::message::{Message, SigningChanges};
use crate::request::{Request, RequestView};
use crate::schemes::Scheme;
use crate::schemes::settings::SchemeSettings;
use crate::{Secret, SignError};
use serde_json::{Value, json};

/// Signs requests for one scheme.
///
/// ```
/// use hooks_verify::{Message, Signer};
///
/// let secret = "It's a Secret to Everybody".into();
/// let signer = Signer::new(&"github".into(), &secret).expect("a valid secret");
/// let signed = signer.sign(&Message {
///     method: "POST",
///     url: "https://shop.example.com/webhooks",
///     headers: &[],
///     body: b"Hello, World!",
///     id: "72d3162e-cc78-11e3-81ab-4c9367dc0958",
///     event_type: Some("push"),
///     now: time::OffsetDateTime::now_utc(),
/// })?;
/// let signature = "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17";
/// assert!(signed.headers.contains(&("X-Hub-Signature-256".into(), signature.into())));
/// # Ok::<(), hooks_verify::SignError>(())
/// ```
#[derive(Debug)]
pub struct Signer {
    /// The default scheme, which signs a request if none of the `alternatives` fits it.
    scheme: Scheme,
    /// The provider's schemes if it has several, such as Mailgun's for JSON and for forms.
    alternatives: Vec<Scheme>,
    /// See [`Locations::scheme_headers`].
    scheme_headers: Vec<String>,
    /// Makes the second signature that GitHub sends. See [`sha1_table`].
    sha1_scheme: Option<Scheme>,
}

impl Signer {
    /// Creates a signer. `verifier` is a preset's name or a table, as in the configuration.
    ///
    /// # Errors
    /// When the verifier is invalid, when the secret does not fit the scheme, or when only the
    /// provider has the key for signing.
    pub fn new(verifier: &Value, secret: &Secret) -> Result<Self, Vec<SettingsError>> {
        Self::rotating(verifier, std::slice::from_ref(secret))
    }

    /// Creates a signer for a rotation of secrets. `secrets` starts with the newest. If the scheme
    /// allows several signatures (see [`allows_several_signatures`]), all secrets sign. Otherwise
    /// only the oldest signs, because the receiver already has that secret.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn rotating(verifier: &Value, secrets: &[Secret]) -> Result<Self, Vec<SettingsError>> {
        let first_used = if allows_several_signatures(verifier) {
            0
        } else {
            secrets.len().saturating_sub(1)
        };

        Self::from_settings(&VerifierSettings {
            verifier: verifier.clone(),
            secrets: secrets[first_used..].to_vec(),
            // Every message has its own URL, but some schemes do not compile without one.
            base_url: Some("https://localhost".into()),
            ..VerifierSettings::default()
        })
    }

    /// Creates a signer from a source's settings. A verifier with the same settings accepts the
    /// requests that it signs.
    ///
    /// # Errors
    /// As [`Self::new`], and when there is no secret.
    pub fn from_settings(settings: &VerifierSettings) -> Result<Self, Vec<SettingsError>> {
        let table = signing_table(&settings.verifier).map_err(|error| vec![error])?;
        let report = ValidationReport::default();
        let secrets = SchemeSettings::valid_keys(&table).secrets(settings);

        let scheme = if secrets.is_empty() {
            report.error("secrets", "at least one is needed to sign requests");
            None
        } else if !has_shared_secret(&table) {
            report.error(
                table.key_path("type"),
                "can only be signed by the provider, who has the private key",
            );
            None
        } else {
            Scheme::compile(&table, settings, &report)
        };

        let sha1_scheme = match (&scheme, sha1_table(&table)) {
            // This table is a variant of the main table, whose errors are already reported.
            (Some(_), Some(table)) => {
                Scheme::compile(&table, settings, &ValidationReport::default())
            }
            _ => None,
        };

        let (errors, _) = report.into_parts();
        match scheme {
            Some(scheme) if errors.is_empty() => Ok(Self {
                scheme,
                alternatives: compile_alternatives(settings, &table),
                scheme_headers: Locations::from_verifier(&settings.verifier).scheme_headers,
                sha1_scheme,
            }),
            _ => Err(errors),
        }
    }

    /// Returns the changes that give the request a valid signature. If the request was signed
    /// before, the new signature has the same format.
    ///
    /// # Errors
    /// When the scheme cannot sign a body of this format.
    pub fn sign(&self, message: &Message<'_>) -> Result<SigningChanges, SignError> {
        let mut changes = self.scheme_for(message).sign(message)?;
        if let Some(sha1_scheme) = &self.sha1_scheme {
            sha1_scheme.check.sign(message, &mut changes)?;
        }
        Ok(changes)
    }

    /// Whether a source's events may already be signed in this signer's format, judging by the
    /// headers that the source's schemes read.
    ///
    /// False if the source is known to use another scheme, even one that shares some headers.
    pub fn fits(&self, source: &Locations) -> bool {
        let known = &source.scheme_headers;
        known.is_empty() || self.scheme_headers.iter().all(|name| known.contains(name))
    }

    /// Reads the type of a request's event, without verifying the request.
    pub fn event_type(&self, request: &Request<'_>) -> Option<String> {
        let view = RequestView::new(*request);
        self.used_alternative(&view)
            .unwrap_or(&self.scheme)
            .event_type(&view)
    }

    /// The alternative in whose format the request is already signed, if any.
    fn used_alternative(&self, view: &RequestView<'_>) -> Option<&Scheme> {
        self.alternatives
            .iter()
            .find(|scheme| scheme.applies(view) == Ok(true) && scheme.check.recognizes(view))
    }

    /// The scheme to sign with: the alternative in whose format the message is already signed, or
    /// else an alternative that suits its body.
    fn scheme_for(&self, message: &Message<'_>) -> &Scheme {
        let view = message.view();
        if let Some(scheme) = self.used_alternative(&view) {
            return scheme;
        }

        // A form body may need an alternative that can write into forms, as with Mailgun.
        self.alternatives
            .iter()
            .filter(|scheme| scheme.applies(&view) == Ok(true))
            .find(|scheme| !message.has_form() || scheme.sign(message).is_ok())
            .unwrap_or(&self.scheme)
    }
}

/// Compiles the alternatives of a verifier that has several.
///
/// Keeps only alternatives with the same type as the `usual` table. Otherwise a crafted request
/// could select a `token` scheme, and make the signer send the secret itself.
fn compile_alternatives(settings: &VerifierSettings, usual: &Table) -> Vec<Scheme> {
    let Ok(tree) = scheme_tree::resolve(&settings.verifier) else {
        return Vec::new();
    };
    let tables = tree.leaves();
    if tables.len() == 1 || matches!(tree, SchemeTree::All(_)) {
        return Vec::new();
    }

    let mut alternatives = Vec::new();
    for table in tables {
        if table.scheme_type() != usual.scheme_type() || !has_shared_secret(table) {
            continue;
        }

        let report = ValidationReport::default();
        let scheme = Scheme::compile(table, settings, &report);
        let (errors, _) = report.into_parts();
        if errors.is_empty() {
            alternatives.extend(scheme);
        }
    }
    alternatives
}

/// For GitHub's scheme, the table of the older header `X-Hub-Signature`.
///
/// GitHub and Meta send both headers, and some handlers, such as Buildbot, check only the older
/// header. The table is used only for signing: no verifier accepts it in place of SHA-256.
fn sha1_table(table: &Table) -> Option<Table> {
    let has = |key: &str, value: Value| table.map.get(key) == Some(&value);
    let is_github = has("type", json!("hmac"))
        && has("signature", json!(["header:X-Hub-Signature-256"]))
        && has("format", json!("sha256={sig}"))
        && has("signed", json!("{body}"));
    if !is_github {
        return None;
    }

    let mut table = table.clone();
    table.map.extend([
        ("algorithm".to_owned(), json!("sha1")),
        ("signature".to_owned(), json!(["header:X-Hub-Signature"])),
        ("format".to_owned(), json!("sha1={sig}")),
    ]);
    Some(table)
}

/// The table (the settings of one scheme) to sign with. Prefers an alternative without `only_if`,
/// because such an alternative applies to every request.
fn signing_table(verifier: &Value) -> Result<Table, SettingsError> {
    let tree = scheme_tree::resolve(verifier)?;
    let table = tree
        .leaves()
        .into_iter()
        .min_by_key(|table| table.map.contains_key("only_if"))
        .cloned();
    table.ok_or_else(|| SettingsError::new("verifier", "is empty"))
}

fn has_shared_secret(table: &Table) -> bool {
    let Some(scheme_type) = table.scheme_type() else {
        // Compiling the table reports the invalid type.
        return true;
    };

    match scheme_type {
        SchemeType::Jws => table.map.get("algorithm").and_then(Value::as_str) == Some("HS256"),
        SchemeType::Signature(SignatureType::Hmac | SignatureType::Hash)
        | SchemeType::Token
        | SchemeType::Basic
        | SchemeType::Adyen
        | SchemeType::Braintree
        | SchemeType::Contentful
        | SchemeType::Twilio => true,
        SchemeType::Signature(SignatureType::Ed25519 | SignatureType::EcdsaP256)
        | SchemeType::AppStore
        | SchemeType::Ip
        | SchemeType::PayPal
        | SchemeType::Publish
        | SchemeType::Sns => false,
    }
}

/// Whether a [`Signer`] can exist for this verifier. It cannot if only the provider has the signing
/// key, or if the scheme has no signature.
pub fn can_sign(verifier: &Value) -> bool {
    signing_table(verifier).is_ok_and(|table| has_shared_secret(&table))
}

/// Whether a [`Signer`] for this verifier puts the secret itself into a request, instead of a
/// signature.
pub fn sends_secret(verifier: &Value) -> bool {
    let table = signing_table(verifier).ok();
    let Some(scheme_type) = table.and_then(|table| table.scheme_type()) else {
        return false;
    };

    match scheme_type {
        SchemeType::Token | SchemeType::Basic => true,
        SchemeType::Signature(_)
        | SchemeType::Jws
        | SchemeType::Adyen
        | SchemeType::AppStore
        | SchemeType::Braintree
        | SchemeType::Contentful
        | SchemeType::Ip
        | SchemeType::PayPal
        | SchemeType::Publish
        | SchemeType::Sns
        | SchemeType::Twilio => false,
    }
}

/// Whether a request can have signatures from several secrets in this scheme.
pub fn allows_several_signatures(verifier: &Value) -> bool {
    let Ok(table) = signing_table(verifier) else {
        return false;
    };

    let is_single = table.map.get("single_signature") == Some(&Value::Bool(true));
    table.map.contains_key("split") && !is_single
}
