//! Braintree: a form with a payload and a list of `public key|digest` pairs, one for each key pair of the account.

use crate::handshake::OpenTexts;
use crate::keys::algorithm::any_mac;
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeySpec;
use crate::message::{Message, Signed, first};
use crate::request::View;
use crate::schemes::check::{Check, Context, Coverage};
use crate::verdict::{ChallengeResponse, Rejection, Verdict};
use crate::{ExposeSecret as _, SignError};
use regex::bytes::Regex;
use time::{Duration, OffsetDateTime};

const SIGNATURE: &str = "bt_signature";
const PAYLOAD: &str = "bt_payload";
const CHALLENGE: &str = "bt_challenge";
/// The challenge that Braintree sends when a webhook is set up. Nothing else may be signed: notifications use the same
/// digest, so anyone could obtain a valid signature.
const CHALLENGE_PATTERN: &str = r"\A[0-9a-f]{20,32}\z";

#[derive(Debug)]
struct Braintree {
    public_key: String,
    keys: Vec<MacKey>,
    challenge: Regex,
}

pub(super) fn compile(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let in_secret = || Some(context.secrets.first()?.expose_secret().split_once('|')?.0);
    let postponed = || context.postpone_secret().then_some("");
    let Some(public_key) = context
        .fields
        .text("public_key")
        .or_else(in_secret)
        .or_else(postponed)
    else {
        context.fields.error(
            "public_key",
            "must be there, or the secret be `public key|private key`",
        );
        return None;
    };
    let keys = context.keys(&KeySpec::TEXT, |secret| {
        let after_public = secret
            .strip_prefix(public_key.as_bytes())
            .and_then(|rest| rest.strip_prefix(b"|"));
        Ok(MacKey::new(
            Hash::Sha1,
            &Hash::Sha1.digest(after_public.unwrap_or(&secret)),
        ))
    });
    Some(Box::new(Braintree {
        public_key: public_key.to_owned(),
        keys,
        challenge: Regex::new(CHALLENGE_PATTERN).ok()?,
    }))
}

impl Braintree {
    /// The digests for this account's public key.
    fn offered(&self, pairs: &[u8]) -> Vec<Vec<u8>> {
        pairs
            .split(|b| *b == b'&')
            .filter_map(|pair| {
                let at = pair.iter().position(|b| *b == b'|')?;
                (&pair[..at] == self.public_key.as_bytes())
                    .then(|| Encoding::Hex.decode(&pair[at + 1..]))?
            })
            .collect()
    }
}

impl Check for Braintree {
    fn present(&self, view: &View<'_>) -> Result<bool, Rejection> {
        Ok(view
            .form_value(SIGNATURE)?
            .is_some_and(|value| !value.is_empty()))
    }

    fn credential_name(&self) -> String {
        format!("form field {SIGNATURE}")
    }

    fn handshake(&self) -> Option<&'static str> {
        Some("hmac")
    }

    /// The `kind` of the notification. Its subject can have elements of that name too.
    fn event_type(&self, view: &View<'_>) -> Option<String> {
        let mut payload = view.form_value(PAYLOAD).ok()??.into_owned();
        payload.retain(|byte| *byte != b'\n');
        let xml = String::from_utf8(Encoding::Base64.decode(&payload)?).ok()?;
        let outside = [
            xml.split("<subject>").next()?,
            xml.rsplit("</subject>").next()?,
        ];
        outside
            .iter()
            .find_map(|text| Some(text.split_once("<kind>")?.1.split_once('<')?.0.to_owned()))
    }

    fn open_text(&self) -> Option<Regex> {
        Some(self.challenge.clone())
    }

    fn signs_any_of(&self, open: &OpenTexts, view: &View<'_>) -> bool {
        matches!(view.form_value(PAYLOAD), Ok(Some(payload)) if open.contains(|sink| sink(&payload)))
    }

    fn challenge(&self, view: &View<'_>) -> Option<Verdict> {
        if view.request.method != "GET" {
            return None;
        }
        let (text, key) = match (view.query_value(CHALLENGE), self.keys.first()) {
            (Ok(text), Some(key)) => (text?, key),
            (Err(rejection), _) => {
                return Some(Verdict::Rejected(rejection.with_handshake("hmac")));
            }
            (_, None) => return None,
        };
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
            proved: false,
            store_secret: None,
            confirm: None,
        }))
    }

    fn prove(&self, view: &View<'_>, _now: OffsetDateTime) -> Result<Option<Duration>, Rejection> {
        let required = |name: &str| {
            let value = view.form_value(name)?.filter(|value| !value.is_empty());
            value.ok_or_else(|| Rejection::missing(format!("form field {name}")))
        };
        let (pairs, payload) = (required(SIGNATURE)?, required(PAYLOAD)?);
        let is_base64 =
            |b: &u8| b.is_ascii_alphanumeric() || matches!(b, b'+' | b'/' | b'=' | b'\n');
        if !payload.iter().all(is_base64) {
            return Err(Rejection::bad_signature(format!(
                "form field {PAYLOAD} is not base64 of a notification"
            )));
        }
        let offered = self.offered(&pairs);
        if offered.is_empty() {
            return Err(Rejection::bad_signature(
                "no signature is for this public key",
            ));
        }
        let found = any_mac(&self.keys, &offered, &payload)
            | any_mac(&self.keys, &offered, &[&payload, b"\n".as_slice()].concat());
        Rejection::check(found.into(), "the signature does not match the secret")?;
        Ok(None)
    }

    /// The body becomes the payload.
    fn sign(&self, message: &Message<'_>, changes: &mut Signed) -> Result<(), SignError> {
        let payload = Encoding::Base64.encode(message.body) + "\n";
        let digest = Encoding::Hex.encode(&first(&self.keys)?.digest(payload.as_bytes()));
        changes.set_form(&[
            (
                SIGNATURE.into(),
                format!("{}|{digest}", self.public_key).into_bytes(),
            ),
            (PAYLOAD.into(), payload.into_bytes()),
        ]);
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("HMAC-SHA1 of the payload in {}", self.credential_name()),
            exposed: None,
            time: false,
        }
    }
}
