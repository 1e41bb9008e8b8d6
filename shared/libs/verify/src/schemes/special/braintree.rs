//! Braintree: a form with a payload and a list of `public key|digest` pairs, one for each key pair
//! of the account.

use crate::handshake::OpenTexts;
use crate::keys::algorithm::any_mac_matches;
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeySpec;
use crate::message::{Message, SigningChanges, signing_key};
use crate::request::RequestView;
use crate::schemes::check::{Check, CompileContext, Coverage};
use crate::verdict::{ChallengeResponse, Rejection, Verdict};
use crate::{ExposeSecret as _, SignError};
use regex::bytes::Regex;
use std::borrow::Cow;
use time::{Duration, OffsetDateTime};

const SIGNATURE: &str = "bt_signature";
const PAYLOAD: &str = "bt_payload";
const CHALLENGE: &str = "bt_challenge";
/// The format of the challenge that Braintree sends when a webhook is set up. The handshake must
/// sign nothing else, because notifications use the same digest, so anyone could obtain a valid
/// signature for a forged notification.
const CHALLENGE_PATTERN: &str = r"\A[0-9a-f]{20,32}\z";

#[derive(Debug)]
struct Braintree {
    public_key: String,
    keys: Vec<MacKey>,
    challenge: Regex,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let Some(public_key) = public_key(context) else {
        context.error(
            "public_key",
            "must be there, or the secret be `public key|private key`",
        );
        return None;
    };

    let keys = context.keys(&KeySpec::TEXT, |secret| {
        let after_public = secret
            .strip_prefix(public_key.as_bytes())
            .and_then(|rest| rest.strip_prefix(b"|"));
        let private_key = after_public.unwrap_or(&secret);
        Ok(MacKey::new(Hash::Sha1, &Hash::Sha1.digest(private_key)))
    });

    Some(Box::new(Braintree {
        public_key: public_key.to_owned(),
        keys,
        challenge: Regex::new(CHALLENGE_PATTERN).ok()?,
    }))
}

/// The account's public key, from the setting `public_key` or from the first secret. Empty if the
/// secret will be set later.
fn public_key<'c>(context: &CompileContext<'c>) -> Option<&'c str> {
    if let Some(public_key) = context.scheme.public_key.as_deref() {
        return Some(public_key);
    }

    if let Some(secret) = context.secrets.first()
        && let Some((public_key, _)) = secret.expose_secret().split_once('|')
    {
        return Some(public_key);
    }

    if context.accepts_missing_secret() {
        return Some("");
    }
    None
}

fn required_field<'v>(view: &'v RequestView<'_>, name: &str) -> Result<Cow<'v, [u8]>, Rejection> {
    let value = view.form_value(name)?.filter(|value| !value.is_empty());
    value.ok_or_else(|| Rejection::missing(format!("form field {name}")))
}

fn is_base64(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=' | b'\n')
}

impl Braintree {
    /// The digests for this account's public key.
    fn offered_digests(&self, pairs: &[u8]) -> Vec<Vec<u8>> {
        pairs
            .split(|b| *b == b'&')
            .filter_map(|pair| {
                let at = pair.iter().position(|b| *b == b'|')?;
                if &pair[..at] != self.public_key.as_bytes() {
                    return None;
                }
                Encoding::Hex.decode(&pair[at + 1..])
            })
            .collect()
    }
}

impl Check for Braintree {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(view
            .form_value(SIGNATURE)?
            .is_some_and(|value| !value.is_empty()))
    }

    fn credential_name(&self) -> String {
        format!("form field {SIGNATURE}")
    }

    fn handshake_kind(&self) -> Option<&'static str> {
        Some("hmac")
    }

    /// Reads the notification's `<kind>`. Skips `<subject>`, which can contain a `<kind>` too.
    fn event_type(&self, view: &RequestView<'_>) -> Option<String> {
        let mut payload = view.form_value(PAYLOAD).ok()??.into_owned();
        payload.retain(|byte| *byte != b'\n');
        let xml = String::from_utf8(Encoding::Base64.decode(&payload)?).ok()?;

        let outside = [
            xml.split("<subject>").next()?,
            xml.rsplit("</subject>").next()?,
        ];
        outside.iter().find_map(|text| {
            let (_, after_tag) = text.split_once("<kind>")?;
            let (kind, _) = after_tag.split_once('<')?;
            Some(kind.to_owned())
        })
    }

    fn open_text(&self) -> Option<Regex> {
        Some(self.challenge.clone())
    }

    fn covers_open_text(&self, open: &OpenTexts, view: &RequestView<'_>) -> bool {
        let Ok(Some(payload)) = view.form_value(PAYLOAD) else {
            return false;
        };
        open.contains(|sink| sink(&payload))
    }

    fn challenge(&self, view: &RequestView<'_>) -> Option<Verdict> {
        if view.request.method != "GET" {
            return None;
        }

        let text = match view.query_value(CHALLENGE) {
            Ok(text) => text?,
            Err(rejection) => return Some(Verdict::Rejected(rejection.with_handshake("hmac"))),
        };
        let key = self.keys.first()?;

        if !self.challenge.is_match(&text) {
            let rejection = Rejection::malformed(format!(
                "query parameter {CHALLENGE} is not 20 to 32 hex digits"
            ));
            return Some(Verdict::Rejected(rejection.with_handshake("hmac")));
        }

        let digest = Encoding::Hex.encode(&key.digest(&text));
        Some(Verdict::Challenge(ChallengeResponse {
            status: 200,
            headers: vec![
                ("content-type".into(), "text/plain".into()),
                ("x-content-type-options".into(), "nosniff".into()),
            ],
            body: format!("{}|{digest}", self.public_key).into_bytes(),
            kind: "hmac",
            is_signed: false,
            store_secret: None,
            confirm: None,
        }))
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let pairs = required_field(view, SIGNATURE)?;
        let payload = required_field(view, PAYLOAD)?;
        if !payload.iter().all(is_base64) {
            return Err(Rejection::bad_signature(format!(
                "form field {PAYLOAD} is not base64 of a notification"
            )));
        }

        let offered = self.offered_digests(&pairs);
        if offered.is_empty() {
            return Err(Rejection::bad_signature(
                "no signature is for this public key",
            ));
        }

        // The payload may have lost its final line break after it was signed.
        let is_match = any_mac_matches(&self.keys, &offered, &payload)
            | any_mac_matches(&self.keys, &offered, &[&payload, b"\n".as_slice()].concat());
        Rejection::check(is_match.into(), "the signature does not match the secret")?;
        Ok(None)
    }

    /// Signs the payload of a notification. Any other body becomes the payload of a new form.
    fn sign(&self, message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        let key = signing_key(&self.keys)?;
        let signature_of = |payload: &[u8]| {
            let digest = Encoding::Hex.encode(&key.digest(payload));
            format!("{}|{digest}", self.public_key)
        };

        let view = message.view();
        if let Ok(payload) = required_field(&view, PAYLOAD) {
            return changes.set_form_field(SIGNATURE, &signature_of(&payload), message);
        }

        let payload = Encoding::Base64.encode(message.body) + "\n";
        changes.set_form(&[
            (
                SIGNATURE.into(),
                signature_of(payload.as_bytes()).into_bytes(),
            ),
            (PAYLOAD.into(), payload.into_bytes()),
        ]);
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("HMAC-SHA1 of the payload in {}", self.credential_name()),
            body_warning: None,
            covers_time: false,
        }
    }
}
