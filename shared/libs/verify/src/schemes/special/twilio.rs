//! Twilio: an HMAC of the URL and, for form bodies, of all parameters in byte order. For other
//! bodies the URL contains a digest of the body.

use crate::handshake::OpenTexts;
use crate::keys::algorithm::any_mac_matches;
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeySpec;
use crate::message::{Message, SigningChanges, signing_key};
use crate::request::public_url::PublicUrl;
use crate::request::{Request, RequestView};
use crate::schemes::check::{Check, CompileContext, Coverage};
use crate::verdict::Rejection;
use crate::{ExposeSecret as _, Secret, SignError};
use hooks_decode::form::{self, FormPair};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use std::collections::{BTreeMap, BTreeSet};
use subtle::{Choice, ConstantTimeEq as _};
use time::{Duration, OffsetDateTime};
use zeroize::Zeroizing;

const SIGNATURE: &str = "X-Twilio-Signature";
const SETTINGS: &str = "X-Twilio-Webhooks-Signature-Settings";
/// The query parameter with the digest of a body that is not a form.
const BODY_DIGEST: &str = "bodySHA256";

/// What JavaScript's `encodeURIComponent` escapes.
const URI_COMPONENT: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'!')
    .remove(b'~')
    .remove(b'*')
    .remove(b'\'')
    .remove(b'(')
    .remove(b')');

#[derive(Debug)]
struct Twilio {
    tokens: Vec<Zeroizing<Vec<u8>>>,
    /// The configured `shared_keys`, by the id that the [`SETTINGS`] header names. If there are
    /// none, `tokens` are used instead.
    shared_keys: BTreeMap<String, Secret>,
    address: PublicUrl,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let shared_keys = context.scheme.shared_keys.clone();
    if !context.address.is_known() {
        let message = "Twilio signs the URL: set `public_url` to the one entered at Twilio";
        context.report.error("public_url", message);
    }

    let has_only_shared_keys = !shared_keys.is_empty() && context.secrets.is_empty();
    let tokens = if has_only_shared_keys {
        Vec::new()
    } else {
        context.keys(&KeySpec::TEXT, Ok)
    };

    Some(Box::new(Twilio {
        tokens,
        shared_keys: shared_keys.into_iter().collect(),
        address: context.address.clone(),
    }))
}

impl Twilio {
    /// The texts that Twilio may have signed for this request, one for each spelling of the URL.
    fn signed_texts(
        &self,
        view: &RequestView<'_>,
    ) -> Result<impl Iterator<Item = Vec<u8>>, Rejection> {
        let body = signed_body(view)?;
        let addresses = query_spellings(&self.address.url(view.request.target))
            .into_iter()
            .flat_map(|address| spellings(&address));
        Ok(addresses.map(move |address| [address.as_bytes(), &body].concat()))
    }

    /// The account's auth tokens as HMAC keys.
    fn token_keys(&self, hash: Hash) -> Vec<MacKey> {
        self.tokens
            .iter()
            .map(|token| MacKey::new(hash, token))
            .collect()
    }

    /// The HMAC keys to try. The [`SETTINGS`] header selects the key and the hash function. By
    /// default, the account's auth tokens are used with SHA-1.
    fn keys(&self, view: &RequestView<'_>) -> Result<Vec<MacKey>, Rejection> {
        let Some(settings) = view.header(SETTINGS)? else {
            return Ok(self.token_keys(Hash::Sha1));
        };

        let text = String::from_utf8_lossy(&settings);
        let options: BTreeMap<&str, &str> = text
            .split(',')
            .filter_map(|pair| pair.trim().split_once('='))
            .collect();
        let algorithm = options.get("algorithm").copied().unwrap_or_default();
        let hash = match algorithm.trim().to_ascii_uppercase().as_str() {
            "" | "HMAC_SHA1" => Hash::Sha1,
            "HMAC_SHA256" => Hash::Sha256,
            _ => {
                return Err(Rejection::bad_signature(format!(
                    "header {SETTINGS} names an unknown algorithm"
                )));
            }
        };

        let Some(id) = options.get("key").filter(|_| !self.shared_keys.is_empty()) else {
            return Ok(self.token_keys(hash));
        };
        let key = self.shared_keys.get(*id).ok_or_else(|| {
            Rejection::bad_signature(format!("header {SETTINGS} names an unknown key"))
        })?;
        Ok(vec![MacKey::new(hash, key.expose_secret().as_bytes())])
    }
}

/// The signed text of the parameters: each name followed by its value, in byte order and without
/// duplicates. `None` for a body that is not a form.
fn parameters(view: &RequestView<'_>) -> Option<Vec<u8>> {
    if view.request.body.is_empty() {
        return Some(Vec::new());
    }

    let distinct: BTreeSet<FormPair> = form::pairs(view.form()).into_iter().collect();
    let joined: Vec<u8> = distinct
        .into_iter()
        .flat_map(|(name, value)| [name, value].concat())
        .collect();

    if joined.is_empty() {
        return None;
    }
    Some(joined)
}

/// The part of the signed text that follows the URL. Rejects the request if the signature would not
/// cover its body.
fn signed_body(view: &RequestView<'_>) -> Result<Vec<u8>, Rejection> {
    let Some(claimed_hex) = view.query_value(BODY_DIGEST)? else {
        view.expect_short_body()?;
        return parameters(view).ok_or_else(|| {
            Rejection::bad_signature("the body is not a form, and the URL has no digest of it")
        });
    };

    let digest = Hash::Sha256.digest(view.request.body);
    let is_match = Encoding::Hex
        .decode(&claimed_hex)
        .is_some_and(|claimed| claimed.ct_eq(&digest).into());
    Rejection::check(is_match, "the digest in the URL does not match the body")?;

    // The signed URL covers the body through its digest, so nothing follows it.
    Ok(Vec::new())
}

/// The URL as it is, and with its query escaped in the other ways that Twilio's SDK tries. For
/// example, Twilio can send `'` but sign `%27`.
fn query_spellings(address: &str) -> BTreeSet<String> {
    let mut addresses = BTreeSet::from([address.to_owned()]);
    let Some((start, query)) = address.split_once('?') else {
        return addresses;
    };

    let escape = |text: &str| {
        let bytes: Vec<u8> = percent_decode_str(&text.replace('+', " ")).collect();
        percent_encode(&bytes, URI_COMPONENT).to_string()
    };
    let pairs: Vec<String> = query
        .split('&')
        .map(|pair| match pair.split_once('=') {
            Some((name, value)) => format!("{}={}", escape(name), escape(value)),
            None => escape(pair),
        })
        .collect();

    addresses.insert(format!("{start}?{}", query.replace('\'', "%27")));
    addresses.insert(format!("{start}?{}", pairs.join("&")));
    addresses
}

/// The URL with and without its port, because Twilio signs either.
fn spellings(address: &str) -> [String; 2] {
    let (scheme, rest) = address.split_once("://").unwrap_or(("https", address));
    let end = rest.find(['/', '?']).unwrap_or(rest.len());
    let (authority, path) = rest.split_at(end);
    let host = match authority.rsplit_once(':') {
        Some((host, port)) if !port.is_empty() && port.bytes().all(|b| b.is_ascii_digit()) => host,
        _ => authority,
    };

    let has_port = host.len() < authority.len();
    let default_port = if scheme == "http" { ":80" } else { ":443" };
    let added_port = if has_port { "" } else { default_port };
    [
        format!("{scheme}://{authority}{added_port}{path}"),
        format!("{scheme}://{host}{path}"),
    ]
}

impl Check for Twilio {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(view.header(SIGNATURE)?.is_some())
    }

    fn credential_name(&self) -> String {
        format!("header {SIGNATURE}")
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let value = view.required_header(SIGNATURE)?;
        let keys = self.keys(view)?;
        let offered = Encoding::Base64.decode(&value);

        let mut is_match = Choice::from(0);
        for text in self.signed_texts(view)? {
            is_match |= any_mac_matches(&keys, offered.as_slice(), &text);
        }

        Rejection::check(is_match.into(), "the signature does not match the secret")?;
        Ok(None)
    }

    fn covers_open_text(&self, open: &OpenTexts, view: &RequestView<'_>) -> bool {
        let Ok(mut texts) = self.signed_texts(view) else {
            return false;
        };
        texts.any(|text| open.contains(|sink| sink(&text)))
    }

    /// Signs the parameters of a form, and the digest of any other body.
    fn sign(&self, message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        let mut text = message.url.as_bytes().to_vec();
        if looks_like_form(message.body) {
            let request = Request {
                method: "",
                target: "",
                headers: &[],
                body: message.body,
                remote_addr: None,
            };
            text.extend(parameters(&RequestView::new(request)).unwrap_or_default());
            changes.defaults.push((
                "content-type".into(),
                "application/x-www-form-urlencoded".into(),
            ));
        } else if !message.view().is_query_only() {
            let digest = Encoding::Hex.encode(&Hash::Sha256.digest(message.body));
            let parameter = format!("{BODY_DIGEST}={digest}");

            // A subscription with `preserve_path` keeps Twilio's query, which already has the
            // digest.
            if !message.url.contains(&parameter) {
                let separator = if message.url.contains('?') { '&' } else { '?' };
                text.extend(format!("{separator}{parameter}").into_bytes());
                changes.query.push((BODY_DIGEST.into(), digest));
            }
        }

        let key = MacKey::new(Hash::Sha1, signing_key(&self.tokens)?);
        changes.set_header(SIGNATURE, Encoding::Base64.encode(&key.digest(&text)));
        changes.remove_header(SETTINGS);
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!(
                "HMAC of the address and the parameters in {}",
                self.credential_name()
            ),
            body_warning: None,
            covers_time: false,
        }
    }
}

fn looks_like_form(body: &[u8]) -> bool {
    !body.trim_ascii().is_empty()
        && serde_json::from_slice::<serde::de::IgnoredAny>(body).is_err()
        && body.contains(&b'=')
}

#[cfg(test)]
mod tests {
    use super::spellings;

    #[test]
    fn url_is_tried_with_and_without_its_port() {
        assert_eq!(
            spellings("https://e.x/p?q"),
            ["https://e.x:443/p?q", "https://e.x/p?q"].map(str::to_owned)
        );
        assert_eq!(
            spellings("http://e.x:1234"),
            ["http://e.x:1234", "http://e.x"].map(str::to_owned)
        );
    }
}
