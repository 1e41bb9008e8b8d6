//! Apple's App Store Server Notifications V2: a body with one signed token, which contains its own
//! certificates (docs/design/verification.md#app-store).

use crate::jwt::JwtParts;
use crate::keys::apple_chain::{APPLE_ROOT, CertificateChain, ChainError, TrustedRoot};
use crate::keys::encoding::Encoding;
use crate::request::RequestView;
use crate::request::json::Json;
use crate::schemes::check::{Check, CompileContext, Coverage};
use crate::schemes::timestamp::TimeUnit;
use crate::verdict::Rejection;
use app::App;
use rustls_pki_types::CertificateDer;
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use time::{Duration, OffsetDateTime};

mod app;

/// The member of the body that has the token.
const TOKEN_MEMBER: &str = "signedPayload";
/// The maximum size of a token. The limit is needed because a token is decoded before it is
/// verified. Apple's tokens have about 20 KiB when they contain a transaction and a renewal.
const MAX_TOKEN_BYTES: usize = 256 * 1024;
/// The maximum size of a token's header, with its three certificates. Apple's headers have about 4
/// KiB.
const MAX_HEADER_BYTES: usize = 32 * 1024;

// Advice for rejections. Without this advice, `doctor` would suggest mistakes in the secret, which
// this scheme does not have.
const NOT_VERSION_2: &str = "In App Store Connect, choose Version 2 for this URL. Version 1 has \
    no signature.";
const NOT_FROM_APPLE: &str = "The App Store did not sign this token. It comes from another \
    sender, such as StoreKit testing in Xcode, or was changed in transit.";
const OTHER_ROOT: &str = "The source's `certificate` replaces Apple's root, and did not issue this \
    token's certificates. Remove it to accept Apple's notifications.";

#[derive(Debug)]
struct AppStore {
    root: TrustedRoot,
    has_own_root: bool,
    app: App,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let app = App::compile(context);

    let own_root = context.scheme.certificate.as_deref();
    let root = TrustedRoot::from_pem(own_root.unwrap_or(APPLE_ROOT))
        .map_err(|error| context.error("certificate", error))
        .ok()?;
    if own_root.is_some() {
        context.report.warn(
            "certificate replaces Apple's root, so only tokens under that certificate are \
             accepted; set it only for tests",
        );
    }

    Some(Box::new(AppStore {
        root,
        has_own_root: own_root.is_some(),
        app: app?,
    }))
}

/// A compact token whose parts are decoded, but not verified.
struct AppStoreToken<'v> {
    text: Cow<'v, str>,
    /// How many bytes of the text the signature covers.
    signed_length: usize,
    header: Vec<u8>,
    claims: Vec<u8>,
    signature: Vec<u8>,
}

impl<'v> AppStoreToken<'v> {
    fn read(view: &'v RequestView<'_>) -> Result<Self, Rejection> {
        view.expect_short_body()?;
        let missing = || Rejection::missing(format!("the body's {TOKEN_MEMBER}"));
        let body = view.json().ok_or_else(missing)?;
        let text = body.get(TOKEN_MEMBER).and_then(Json::text);
        let text = text.ok_or_else(|| missing().with_advice(NOT_VERSION_2))?;

        // The body itself is not signed, and a handler's parser may pick another token than we do.
        if body.is_ambiguous(TOKEN_MEMBER) {
            return Err(Rejection::malformed(format!(
                "the body has {TOKEN_MEMBER} more than once"
            )));
        }
        if text.len() > MAX_TOKEN_BYTES {
            return Err(Rejection::malformed(format!(
                "the body's {TOKEN_MEMBER} is longer than {MAX_TOKEN_BYTES} bytes"
            )));
        }

        Self::decode(text)
            .ok_or_else(|| forged(format!("the body's {TOKEN_MEMBER} is not a signed token")))
    }

    fn decode(text: Cow<'v, str>) -> Option<Self> {
        let parts = JwtParts::split(&text)?;
        if parts.header.len() > MAX_HEADER_BYTES {
            return None;
        }

        let decode = |part: &str| Encoding::Base64Url.decode(part.as_bytes());
        Some(Self {
            header: decode(parts.header)?,
            claims: decode(parts.claims)?,
            signature: decode(parts.signature)?,
            signed_length: parts.signed_text.len(),
            text,
        })
    }

    /// The encoded header, a dot, and the encoded claims.
    fn signed_text(&self) -> &[u8] {
        &self.text.as_bytes()[..self.signed_length]
    }

    fn claims(&self) -> Option<Json<'_>> {
        Json::parse(&self.claims)
    }

    /// The leaf and intermediate certificates from the token's header. `None` unless the header
    /// names ES256, has no `crit`, and has three certificates in `x5c`. The third is the root,
    /// which is ignored because a token's own root cannot be trusted.
    fn chain(&self) -> Option<CertificateChain> {
        let header = Json::parse(&self.header)?;
        if header.get("alg")?.text()? != "ES256" || header.get("crit").is_some() {
            return None;
        }

        let certificates = header.get("x5c")?;
        let mut count = 0;
        certificates.for_each_item(|_| count += 1);
        if count != 3 {
            return None;
        }

        let certificate = |index: &str| {
            let text = certificates.get(index)?.text()?;
            Encoding::Base64
                .decode(text.as_bytes())
                .map(CertificateDer::from)
        };
        Some(CertificateChain {
            leaf: certificate("0")?,
            intermediate: certificate("1")?,
        })
    }
}

/// The claim `signedDate` as a duration since 1970. Apple's libraries do not require it.
fn signed_date(claims: Json<'_>) -> Result<Option<Duration>, Rejection> {
    let Some(date) = claims.get("signedDate") else {
        return Ok(None);
    };

    match TimeUnit::Millis.read(date.as_written().as_bytes()) {
        Some(time) => Ok(Some(time)),
        None => Err(Rejection::malformed("claim signedDate is not a time")),
    }
}

fn forged(detail: impl Into<String>) -> Rejection {
    Rejection::bad_signature(detail).with_advice(NOT_FROM_APPLE)
}

impl AppStore {
    fn reject_chain(&self, error: ChainError) -> Rejection {
        let rejection = forged(error.to_string());
        if self.has_own_root && error == ChainError::Untrusted {
            return rejection.with_advice(OTHER_ROOT);
        }
        rejection
    }
}

impl Check for AppStore {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(view
            .json()
            .is_some_and(|body| body.get(TOKEN_MEMBER).is_some()))
    }

    fn credential_name(&self) -> String {
        format!("the body's {TOKEN_MEMBER}")
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let token = AppStoreToken::read(view)?;
        let chain = token
            .chain()
            .ok_or_else(|| forged("the token does not name ES256 and three certificates"))?;
        let claims = token
            .claims()
            .ok_or_else(|| forged("the token's claims are not JSON"))?;

        // Check the certificates at the signed time, because a retry may arrive after they have
        // expired. The caller limits the token's age, so a leaked key cannot be used for long by
        // backdating tokens.
        let signed_at = signed_date(claims)?;
        let time = signed_at.unwrap_or(now - OffsetDateTime::UNIX_EPOCH);
        let key = self
            .root
            .verify(&chain, time.try_into().unwrap_or_default())
            .map_err(|error| self.reject_chain(error))?;
        if !key.verifies(token.signed_text(), &token.signature) {
            return Err(forged("the token's signature does not match"));
        }

        self.app.check(claims)?;
        Ok(signed_at)
    }

    fn claim(&self, view: &RequestView<'_>, name: &str) -> Option<String> {
        let token = AppStoreToken::read(view).ok()?;
        let text = token.claims()?.get(name)?.text()?;
        if text.is_empty() {
            return None;
        }
        Some(text.into_owned())
    }

    fn event_type(&self, view: &RequestView<'_>) -> Option<String> {
        self.claim(view, "notificationType")
    }

    fn content_digest(&self, view: &RequestView<'_>) -> Option<[u8; 32]> {
        Some(Sha256::digest(AppStoreToken::read(view).ok()?.signed_text()).into())
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: "ES256 token with Apple's certificates in the body".into(),
            body_warning: None,
            covers_time: true,
        }
    }
}
