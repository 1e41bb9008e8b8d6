//! Masks *weak signatures*. A weak signature covers only part of the body, or covers it so loosely
//! that whoever has the signature can send another body with it
//! (docs/design/verification.md#masked-credentials).
//!
//! Like any credential, weak signatures are masked for users who read events. But push still sends
//! them, because the receiver checks them.

use super::Secrets;
use super::credentials::{WEAK_HEADER, WEAK_QUERY};
use super::locations::{Locations, is_same_name, mask_literals, replace_values};
use crate::Header;
use hooks_decode::form;
use std::borrow::Cow;

/// The headers in which the built-in scheme types have a weak signature. They are masked in every
/// source, even if they are not among its [`Locations`].
///
/// PayPal signs a CRC32 of the body. Twilio signs the parameters without separators, so text can
/// move between them.
const KNOWN_HEADERS: [&str; 2] = ["paypal-transmission-sig", "x-twilio-signature"];

impl Locations {
    /// Whether this header holds a weak signature.
    pub fn is_weak_signature_header(&self, name: &[u8]) -> bool {
        KNOWN_HEADERS
            .iter()
            .any(|listed_name| is_same_name(name, listed_name))
            || self.has_header_location(WEAK_HEADER, name)
    }

    /// Whether this query parameter holds a weak signature.
    pub(super) fn is_weak_parameter(&self, name: &[u8]) -> bool {
        self.has_location(WEAK_QUERY, name)
    }

    /// Adds the weak signatures in a request to `secrets`, so that they are masked if the
    /// receiver's response repeats them.
    pub fn add_weak_signatures(&self, secrets: &mut Secrets, target: &str, headers: &[Header]) {
        for signature in self.weak_signatures(target.as_bytes(), headers) {
            secrets.add_header(&String::from_utf8_lossy(&signature));
        }
    }

    /// Masks the copies of weak signatures in other headers.
    pub(super) fn mask_signature_copies<'h>(
        &self,
        target: &[u8],
        headers: Cow<'h, [Header]>,
    ) -> Cow<'h, [Header]> {
        let signatures = self.weak_signatures(target, &headers);
        if signatures.is_empty() {
            return headers;
        }

        let masked = replace_values(&headers, |name, value| {
            if self.is_weak_signature_header(name) {
                return None;
            }
            Some(mask_literals(value, signatures.iter().map(Vec::as_slice)))
        });
        Cow::Owned(masked.into_owned())
    }

    /// The values of a request's weak signatures. Those from the query are listed both as sent and
    /// decoded.
    fn weak_signatures(&self, target: &[u8], headers: &[Header]) -> Vec<Vec<u8>> {
        let mut signatures = Vec::new();
        for (name, value) in headers {
            if self.is_weak_signature_header(name) {
                signatures.push(value.trim_ascii().to_vec());
            }
        }

        for pair in target.split(|byte| matches!(byte, b'?' | b'&')).skip(1) {
            if let Some(at) = memchr::memchr(b'=', pair)
                && self.is_weak_parameter(&form::decode(&pair[..at]))
            {
                let value = &pair[at + 1..];
                signatures.extend([value.to_vec(), form::decode(value)]);
            }
        }
        signatures
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mask::credentials::weak_locations;
    use crate::presets::presets;
    use serde_json::json;

    #[test]
    fn signature_is_weak_unless_it_binds_the_body() {
        for (signed, is_weak) in [
            ("{body}", false),
            ("{body}{secret}", false),
            ("{secret}{body}{secret}", false),
            ("{secret}{body}", true),
            ("{json:/id}", true),
            ("{form:payload}", true),
        ] {
            let verifier =
                json!({"type": "hash", "signature": "header:X-Sig-{n}", "signed": signed});
            let locations = Locations::from_verifier(&verifier);

            assert_eq!(locations.is_reusable(b"x-sig-1", &[]), is_weak, "{signed}");
            assert_eq!(locations.hides_header(b"x-sig-1"), is_weak, "{signed}");
            assert!(!locations.is_credential_header(b"x-sig-1"), "{signed}");
        }
    }

    #[test]
    fn only_one_preset_needs_a_recorded_location() {
        let weak = presets().filter(|preset| !weak_locations(&preset.name.into()).is_empty());
        let names: Vec<&str> = weak.map(|preset| preset.name).collect();

        assert_eq!(names, ["hubspot_legacy"]);
    }

    #[test]
    fn signature_in_the_query_is_masked_only_for_readers() {
        let verifier = json!({"type": "hmac", "signature": "query:sig", "signed": "{json:/id}"});
        let locations = Locations::from_verifier(&verifier);
        let target = b"/a?sig=0123456789&key=b";

        assert_eq!(locations.masked_target(target), "/a?sig=***&key=***");
        assert_eq!(
            locations.target_for_receivers(target),
            "/a?sig=0123456789&key=***"
        );

        let copy = [(b"X-Copy".to_vec(), b"0123456789".to_vec())];
        assert_eq!(
            locations.mask_copies_and_proxy_secrets(target, &copy)[0].1,
            b"***"
        );
    }

    #[test]
    fn decoded_copy_of_a_signature_is_masked() {
        let verifier = json!({"type": "hmac", "signature": "query:sig", "signed": "{json:/id}"});
        let locations = Locations::from_verifier(&verifier);
        let copy = [(b"X-Copy".to_vec(), b"01234/56789".to_vec())];

        let masked = locations.mask_copies_and_proxy_secrets(b"/a?s%69g=01234%2F56789", &copy);

        assert_eq!(masked[0].1, b"***");
    }
}
