//! The trait [`Check`], which each type of scheme (`hmac`, `jws`, `token` and so on) implements,
//! and the input from which a check is compiled. A *table* is the settings of one scheme.

use super::renewable::{NotRenewable, RenewedSignature};
use super::settings::SchemeSettings;
use super::timestamp::{TimeLimits, TimeLocation, TimeUnit};
use crate::config::report::ValidationReport;
use crate::config::scheme_tree::Table;
use crate::config::settings::VerifierSettings;
use crate::handshake::OpenTexts;
use crate::keys::spec::KeySpec;
use crate::keys::store::KeyRequest;
use crate::message::{Message, SigningChanges};
use crate::request::RequestView;
use crate::request::public_url::PublicUrl;
use crate::request::selector::Selector;
use crate::verdict::{Rejection, Verdict};
use crate::{Secret, SettingsError, SignError};
use regex::bytes::Regex;
use std::fmt;
use time::{Duration, OffsetDateTime};
use zeroize::Zeroizing;

/// Decides whether a request is genuine. There is one implementation for each `type`.
pub(crate) trait Check: fmt::Debug + Send + Sync {
    /// Whether the request has a signature of this type. If not, the next alternative is tried.
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection>;

    /// Whether the request has a signature that this check could have made, with any secret.
    fn recognizes(&self, view: &RequestView<'_>) -> bool {
        self.is_present(view) == Ok(true)
    }

    /// Names the signature or token that this type needs, for error messages.
    fn credential_name(&self) -> String;

    /// Checks the request's signature or token. Returns the signed time as a duration since 1970,
    /// if there is one.
    ///
    /// The caller checks that time against the limits. `now` is used only for the validity of keys
    /// and tokens.
    fn authenticate(
        &self,
        view: &RequestView<'_>,
        now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection>;

    /// Responds to an unsigned handshake that is built into this type.
    fn challenge(&self, _view: &RequestView<'_>) -> Option<Verdict> {
        None
    }

    /// Responds to a signed handshake that is built into this type. Called only for genuine
    /// requests.
    fn respond(&self, _view: &RequestView<'_>) -> Option<Verdict> {
        None
    }

    /// The kind of the handshake that is built into this type.
    fn handshake_kind(&self) -> Option<&'static str> {
        None
    }

    /// The pattern of the texts that this type's built-in handshake signs for anybody who asks. See
    /// [`OpenTexts`].
    fn open_text(&self) -> Option<Regex> {
        None
    }

    /// Whether the request's signed text is among `open`, the texts that a handshake signs for
    /// anybody. Such a signature proves nothing. Every type that compares an HMAC must implement
    /// this, unless no handshake can sign its texts.
    fn covers_open_text(&self, _open: &OpenTexts, _view: &RequestView<'_>) -> bool {
        false
    }

    /// The key that must be fetched before this request can be verified.
    fn required_key(&self, _view: &RequestView<'_>) -> Option<KeyRequest> {
        None
    }

    /// Signs a request as the provider would.
    ///
    /// # Errors
    /// When the scheme cannot sign a body of this format.
    fn sign(&self, _message: &Message<'_>, _changes: &mut SigningChanges) -> Result<(), SignError> {
        Err(SignError::ProviderOnly)
    }

    /// Whether [`Self::renew`] works, and if so, whether the signature covers the URL. Called only
    /// for types that sign a time.
    fn renewable(&self) -> Result<SignsUrl, NotRenewable> {
        Err(NotRenewable::PrivateKey)
    }

    /// See [`crate::Renewer::renew`].
    fn renew(&self, _view: &RequestView<'_>, _now: OffsetDateTime) -> Option<RenewedSignature> {
        None
    }

    /// SHA-256 of the signed content, for types that sign a time. Called only for genuine requests.
    fn content_digest(&self, _view: &RequestView<'_>) -> Option<[u8; 32]> {
        None
    }

    /// Whether the signature is valid for every body. Different events can then have the same
    /// [`Self::content_digest`].
    fn is_reusable(&self) -> bool {
        false
    }

    /// Whether nobody can change the value at this location without invalidating the signature.
    fn signs(&self, _location: &Selector) -> bool {
        false
    }

    /// Whether the signature covers an id that the table's `id` doesn't name.
    fn signs_own_id(&self) -> bool {
        false
    }

    /// The value of [`crate::Endpoint::Signed`], if the signature of this genuine request proves
    /// which of the provider's webhooks has sent it.
    fn signed_endpoint(&self, _view: &RequestView<'_>) -> Option<i64> {
        None
    }

    /// Whether the signature can cover the id, but not the body.
    fn signs_id_without_body(&self) -> bool {
        false
    }

    /// Identifies the one-time token of a genuine request: SHA-256 of the signed text, if that
    /// contains the id but not the body.
    ///
    /// The id alone is not enough, because an attacker can move bytes from one signed value to the
    /// next. That changes the id, but not the signed text.
    fn signed_token(&self, _view: &RequestView<'_>, _time: SignedTime) -> Option<[u8; 32]> {
        None
    }

    /// The value of a token's claim in a genuine request. Implemented only by types whose token
    /// contains the event itself, such as `app_store`.
    fn claim(&self, _view: &RequestView<'_>, _name: &str) -> Option<String> {
        None
    }

    /// The type of a genuine event, if the provider puts it where no selector can read it, such as
    /// inside Braintree's base64 payload. The signature must cover it.
    fn event_type(&self, _view: &RequestView<'_>) -> Option<String> {
        None
    }

    /// The value of `WWW-Authenticate`, if the check is HTTP's Basic or Bearer authentication.
    fn www_authenticate(&self) -> Option<&'static str> {
        None
    }

    /// Describes the check to users.
    fn coverage(&self) -> Coverage;
}

/// Whether a signature covers the URL.
pub(crate) struct SignsUrl(pub(crate) bool);

/// Whether [`Check::signed_token`] includes the signed time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SignedTime {
    Included,
    /// Safe only if the scheme has time limits, because only they reject a request in which an
    /// attacker has moved a digit between the time and the token.
    Omitted,
}

/// What a check covers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Coverage {
    /// One line on what is compared or signed, and where.
    pub(crate) what: String,
    /// A warning that the body is not protected. `None` if the signature covers the body.
    pub(crate) body_warning: Option<&'static str>,
    /// Whether the signature covers a time.
    pub(crate) covers_time: bool,
}

/// Everything that is needed to compile the check of one table.
pub(crate) struct CompileContext<'a> {
    pub(crate) settings: &'a VerifierSettings,
    /// The scheme as it is written.
    pub(crate) table: &'a Table,
    /// The valid keys of `table`.
    pub(crate) scheme: &'a SchemeSettings,
    pub(crate) report: &'a ValidationReport,
    pub(crate) secrets: &'a [Secret],
    pub(crate) address: &'a PublicUrl,
    pub(crate) time: &'a TimeRule,
    /// Whether the provider will send the secret in a handshake.
    pub(crate) awaits_secret: bool,
}

impl CompileContext<'_> {
    /// Reports an error at one of the table's keys.
    pub(crate) fn error(&self, key: &str, message: impl ToString) {
        self.report.error(self.table.key_path(key), message);
    }

    /// Reports an error if the key is not written.
    pub(crate) fn require(&self, key: &str, message: &str) {
        if !self.table.has(key) {
            self.error(key, message);
        }
    }

    /// Turns all secrets into signing keys. Reports an error for each invalid secret, and another
    /// if a required secret is missing.
    pub(crate) fn keys<K>(
        &self,
        spec: &KeySpec,
        parse: impl Fn(Zeroizing<Vec<u8>>) -> Result<K, SettingsError>,
    ) -> Vec<K> {
        self.require_secret();

        let mut keys = Vec::new();
        for (number, secret) in self.secrets.iter().enumerate() {
            match spec.decode(secret).and_then(&parse) {
                Ok(key) => keys.push(key),
                Err(message) => self.secret_error(number, message),
            }
        }
        keys
    }

    pub(crate) fn secret_error(&self, number: usize, message: impl ToString) {
        self.report
            .error(secret_path(number, self.secrets.len()), message);
    }

    /// Whether the scheme has no secret, but may get one later. If so, also records that the
    /// verifier still needs a secret.
    pub(crate) fn accepts_missing_secret(&self) -> bool {
        let may_wait = self.secrets.is_empty() && self.settings.secret_is_optional;
        if may_wait {
            self.report.needs_secret.set(true);
        }
        may_wait
    }

    fn require_secret(&self) {
        if self.secrets.is_empty() && !self.awaits_secret && !self.accepts_missing_secret() {
            self.report
                .error("secrets", "this scheme needs at least one secret");
        }
    }
}

/// The key path of a secret, for error messages. `count` is the number of secrets.
pub(crate) fn secret_path(number: usize, count: usize) -> String {
    if count == 1 {
        "secret".to_owned()
    } else {
        format!("secrets[{number}]")
    }
}

/// The compiled `timestamp` setting of a table.
#[derive(Debug, Clone)]
pub(crate) struct TimeRule {
    /// Where the signed time is. `Nowhere` if the scheme has no time, or if its type has a fixed
    /// location for the time.
    pub(crate) from: TimeLocation,
    pub(crate) unit: TimeUnit,
    pub(crate) limits: TimeLimits,
    /// The maximum age of a signature that the provider's SDK accepts, if it is known.
    pub(crate) sdk_max_age: Option<Duration>,
    /// See [`crate::stale_after`].
    pub(crate) stale_after: Option<Duration>,
    /// Whether `max_age` was chosen to cover retries that keep their first time, so that duplicates
    /// must be detected for as long (docs/design/verification.md#late-retries).
    pub(crate) accepts_late_retries: bool,
}
