//! What a transformation script may see of a stored request, and what its changes do to the
//! provider's signature. [`Locations`] says where a request has credentials and signed headers.

use super::MASK;
use super::locations::Locations;
use crate::Header;
use memchr::memmem;

impl Locations {
    /// Returns a predicate that says which headers scripts must not see: credentials, and headers
    /// that contain a copy of a credential. `target` and `headers` are those of the stored event.
    pub fn hidden_from_scripts(
        &self,
        target: &[u8],
        headers: &[Header],
    ) -> impl Fn(&[u8]) -> bool + Sync {
        let masked = self.mask_copies_and_proxy_secrets(target, headers);

        // Look for the mask itself rather than for a changed value, because `headers` may be masked
        // already, and masking again would change nothing.
        let mut with_copies: Vec<&[u8]> = Vec::new();
        for ((name, _), (_, masked_value)) in headers.iter().zip(masked.iter()) {
            if memmem::find(masked_value, MASK.as_bytes()).is_some() {
                with_copies.push(name);
            }
        }

        move |name| {
            self.hides_header(name)
                || with_copies
                    .iter()
                    .any(|header| header.eq_ignore_ascii_case(name))
        }
    }

    /// Removes the provider's signature from a script's output, if the script has changed the body,
    /// the method, or a header that the scheme uses. Returns true in that case, and the caller must
    /// then not renew the signature.
    ///
    /// `changed_headers` are the names that the script has set or removed. A signature header that
    /// the script set itself is not removed. Changing the URL breaks no signature, because
    /// providers sign the relay's URL.
    pub fn remove_broken_signature(
        &self,
        headers: &mut Vec<Header>,
        changed_body_or_method: bool,
        changed_headers: &[String],
    ) -> bool {
        let is_broken = changed_body_or_method
            || changed_headers
                .iter()
                .any(|name| self.is_used_by_scheme(name.as_bytes(), headers));

        if is_broken {
            headers.retain(|(name, _)| {
                let name = String::from_utf8_lossy(name).to_ascii_lowercase();
                changed_headers.contains(&name) || !self.is_part_of_signature(&name)
            });
        }
        is_broken
    }

    /// Whether a header belongs to the provider's signature. `name` must be in lower case.
    fn is_part_of_signature(&self, name: &str) -> bool {
        if name == "content-type" || self.is_credential_header(name.as_bytes()) {
            return false;
        }

        // Some providers send more signatures than the scheme reads, as GitHub does with SHA-1.
        let is_read = self.scheme_headers.iter().any(|header| header == name);
        is_read || name.contains("signature") || self.is_weak_signature_header(name.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn headers(lines: &[(&str, &str)]) -> Vec<Header> {
        lines
            .iter()
            .map(|(name, value)| (name.as_bytes().to_vec(), value.as_bytes().to_vec()))
            .collect()
    }

    #[test]
    fn signature_is_removed_only_if_a_script_breaks_it() {
        let verifier =
            json!({"combine": "all", "of": ["slack", {"type": "token", "from": "header:X-Pass"}]});
        let locations = Locations::from_verifier(&verifier);
        let time = "X-Slack-Request-Timestamp";
        let all = ["X-Slack-Signature", "X-Old-Signature", "X-Pass"];

        // Returns whether the signature is broken, and the names of the remaining headers.
        let after_script = |body: bool, changed_header: &str| {
            let mut request = headers(&[(time, "1"), (all[0], "a"), (all[1], "b"), (all[2], "c")]);
            let is_broken = locations.remove_broken_signature(
                &mut request,
                body,
                &[changed_header.to_lowercase()],
            );
            let names: Vec<_> = request
                .iter()
                .map(|(name, _)| String::from_utf8_lossy(name))
                .collect();
            (is_broken, names.join(" "))
        };

        assert_eq!(
            after_script(false, "X-Team"),
            (false, format!("{time} {}", all.join(" ")))
        );
        assert_eq!(after_script(true, "X-Team"), (true, "X-Pass".to_owned()));
        assert_eq!(after_script(false, time), (true, format!("{time} X-Pass")));
    }

    #[test]
    fn credentials_and_their_copies_are_hidden_from_scripts() {
        let locations =
            Locations::from_verifier(&json!({"type": "token", "from": "header:X-Pass"}));
        let request = headers(&[
            ("X-Pass", "password-1"),
            ("X-Copy", "is password-1"),
            ("X-Team", "a"),
        ]);

        let is_hidden = locations.hidden_from_scripts(b"/ingest/a", &request);
        let hidden =
            ["x-pass", "x-copy", "x-api-key", "x-team"].map(|name| is_hidden(name.as_bytes()));

        assert_eq!(hidden, [true, true, true, false]);
    }
}
