//! Renews the provider's signature of a stored event, for receivers that reject old signatures. A
//! new signature must not vouch for more than the old one did
//! (docs/design/verification.md#renewing-signatures).

use crate::config::report::ValidationReport;
use crate::config::scheme_tree::{self, Table};
use crate::config::settings::VerifierSettings;
use crate::handshake::OpenTexts;
use crate::message::{Message, SigningChanges};
use crate::request::{Request, RequestView};
use crate::schemes::Scheme;
use crate::schemes::check::SignsUrl;
use crate::schemes::renewable::{Renewable, RenewedSignature};
use crate::schemes::settings::SchemeSettings;
use crate::{ExposeSecret as _, Secret, SignError, Verdict};
use regex::bytes::Regex;
use serde::Deserialize;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};

/// The renewable schemes of a source, with their secrets.
#[derive(Debug)]
pub struct Renewer {
    schemes: Vec<Scheme>,
    public_url_is_editable: bool,
}

/// What the JSON from [`Renewer::export`] contains besides the [`VerifierSettings`].
#[derive(Default, Deserialize)]
#[serde(default)]
struct ExportExtras {
    /// The patterns of the texts that the source's handshakes sign for anybody ([`OpenTexts`]). The
    /// handshakes themselves are not exported.
    open_texts: Vec<String>,
}

/// A renewable scheme with all its secrets, as it is exported.
struct SchemeExport {
    id: i64,
    table: Table,
    secrets: Vec<Secret>,
}

impl SchemeExport {
    /// The scheme's table with its secrets, and without its handshakes.
    fn into_json(self) -> Value {
        let mut map = self.table.map;
        map.retain(|key, _| !matches!(key.as_str(), "secret" | "challenge" | "verify_token"));

        let secrets = self.secrets.iter().map(Secret::expose_secret).collect();
        map.insert("secrets".into(), secrets);
        Value::Object(map)
    }
}

impl Renewer {
    /// Serializes the renewable schemes of a source with their secrets, for [`Self::read`].
    ///
    /// Leaves out the source's other secrets. Returns `None` if no scheme is renewable.
    pub fn export(settings: &VerifierSettings) -> Option<Secret> {
        let report = ValidationReport::default();
        let mut exports: Vec<SchemeExport> = Vec::new();
        let mut open_texts: Vec<String> = Vec::new();

        for table in scheme_tree::tables(&settings.verifier) {
            let Some(scheme) = Scheme::compile(&table, settings, &report) else {
                continue;
            };
            open_texts.extend(scheme.open_texts.0.iter().map(Regex::to_string));

            let Some(renewable) = scheme.renewable() else {
                continue;
            };
            let secrets = SchemeSettings::valid_keys(&table).secrets(settings);

            // Alternatives that differ only in their secrets are one scheme.
            let id = renewable.id;
            match exports.iter_mut().find(|export| export.id == id) {
                Some(export) => export.secrets.extend(secrets),
                None => exports.push(SchemeExport { id, table, secrets }),
            }
        }

        if exports.is_empty() {
            return None;
        }

        let tables: Vec<Value> = exports.into_iter().map(SchemeExport::into_json).collect();
        let exported = json!({
            "verifier": tables,
            "public_url": settings.public_url,
            "base_url": settings.base_url,
            "public_url_is_editable": settings.public_url_is_editable,
            "open_texts": open_texts,
            "secrets_are_newest_first": settings.secrets_are_newest_first,
        });
        Some(exported.to_string().into())
    }

    /// Reads the result of [`Self::export`]. Leaves out schemes that this build does not know.
    pub fn read(exported: &Secret) -> Self {
        let settings: VerifierSettings =
            serde_json::from_str(exported.expose_secret()).unwrap_or_default();
        let report = ValidationReport::default();
        let tables = scheme_tree::tables(&settings.verifier);

        let ExportExtras { open_texts } =
            serde_json::from_str(exported.expose_secret()).unwrap_or_default();
        let open_texts: Option<Vec<Regex>> = open_texts
            .iter()
            .map(|pattern| Regex::new(pattern).ok())
            .collect();

        // If a pattern cannot be read, no scheme is safe to renew, because a signature from a
        // handshake could no longer be recognized.
        let mut schemes = Vec::new();
        for table in &tables {
            if let Some(mut scheme) = Scheme::compile(table, &settings, &report)
                && let Some(patterns) = &open_texts
            {
                scheme.open_texts = OpenTexts(patterns.clone());
                schemes.push(scheme);
            }
        }

        Self {
            schemes,
            public_url_is_editable: settings.public_url_is_editable,
        }
    }

    /// Finds the scheme under which a request is validly signed, with `signed_at` as its signed
    /// time. This is for callers of [`Self::renew`] who don't have the scheme's id, which ingest
    /// stores with the event.
    pub fn passed_scheme(
        &self,
        request: &Request<'_>,
        signed_at: OffsetDateTime,
    ) -> Option<Renewable> {
        let view = RequestView::new(*request);
        for scheme in &self.schemes {
            // A stored time may be less precise than the signed one.
            if scheme.applies(&view) == Ok(true)
                && let Verdict::Ok(verified) = scheme.verify(&view, signed_at)
                && let Some(timestamp) = verified.timestamp
                && (timestamp - signed_at).abs() < Duration::SECOND
            {
                return scheme.renewable();
            }
        }
        None
    }

    /// Signs a request again at `now`, with the secrets that made the old signature. If none of
    /// those secrets is still configured, the first secret signs. With
    /// [`VerifierSettings::secrets_are_newest_first`], newer secrets sign too, and come first.
    ///
    /// The caller must know that the request was verified with the scheme `id`. Returns `None` if
    /// there is no such scheme, or if the old signature may have been made for something other than
    /// an event, such as one of the source's handshakes.
    pub fn renew(
        &self,
        id: i64,
        request: &Request<'_>,
        now: OffsetDateTime,
    ) -> Option<RenewedSignature> {
        let scheme = self.scheme(id)?;

        let view = RequestView::new(*request);
        scheme.expect_event_text(&view).ok()?;
        scheme.check.renew(&view, now)
    }

    pub(crate) fn scheme(&self, id: i64) -> Option<&Scheme> {
        self.schemes.iter().find(|scheme| {
            scheme
                .renewable()
                .is_some_and(|renewable| renewable.id == id)
        })
    }

    /// Signs a message that the relay has created itself, such as a test event, with the first
    /// scheme. `message.url` is the path of the source.
    ///
    /// # Errors
    /// There is no scheme, or it cannot sign the message.
    pub fn sign(&self, message: &Message<'_>) -> Result<SigningChanges, SignError> {
        let scheme = self.schemes.first().ok_or(SignError::NoScheme)?;
        if self.public_url_is_editable && matches!(scheme.check.renewable(), Ok(SignsUrl(true))) {
            return Err(SignError::UnsupportedScheme(
                "it signs a URL that can be edited without the secret",
            ));
        }

        let url = if scheme.address.is_known() {
            scheme.address.url(message.url)
        } else {
            "https://localhost".into()
        };
        scheme.sign(&Message {
            url: &url,
            ..*message
        })
    }
}
