//! Checks who issued a JWT, for whom, and on whose behalf. A scheme of type `jws` lists the
//! accepted values in `issuer`, `audience` and `service_account`.

use super::check::CompileContext;
use crate::config::formats::texts;
use crate::verdict::Rejection;
use serde_json::{Map, Value};

/// The two ways in which Google writes itself as `iss`.
const GOOGLE_ISSUERS: [&str; 2] = ["https://accounts.google.com", "accounts.google.com"];
/// Where Google publishes the keys of these tokens, in several versions.
const GOOGLE_KEY_SETS: &str = "https://www.googleapis.com/oauth2/";

/// The accepted values of the claims `iss`, `aud` and `email`. An empty list accepts any value.
#[derive(Debug)]
pub(super) struct AcceptedParties {
    issuers: Vec<String>,
    audiences: Vec<String>,
    service_accounts: Vec<String>,
}

impl AcceptedParties {
    /// Takes `issuer`, `audience` and `service_account`. The last two are required in every scheme
    /// that trusts Google, even a custom one, because Google signs tokens for any customer.
    pub(super) fn compile(context: &CompileContext<'_>, key_set_url: Option<&str>) -> Self {
        let issuers = context.scheme.issuer.clone();
        let names_google = issuers
            .iter()
            .any(|issuer| GOOGLE_ISSUERS.contains(&issuer.as_str()));
        let has_google_keys = key_set_url.is_some_and(|url| url.starts_with(GOOGLE_KEY_SETS));

        if names_google || has_google_keys {
            let message = "is required: set it to the audience of the push subscription";
            context.require("audience", message);

            let message = "is required, because Google signs any audience for any customer: \
                    set it to the email address of the push subscription's service account";
            context.require("service_account", message);
        }

        Self {
            issuers,
            audiences: context.scheme.audience.clone(),
            service_accounts: context.scheme.service_account.clone(),
        }
    }

    /// Whether neither the audience nor the service account is checked, so that a token for any of
    /// the issuer's customers passes.
    pub(super) fn accepts_any_customer(&self) -> bool {
        self.audiences.is_empty() && self.service_accounts.is_empty()
    }

    /// Checks the claims of a token whose signature is right.
    pub(super) fn check(&self, claims: &Map<String, Value>) -> Result<(), Rejection> {
        let text = |name: &str| claims.get(name).and_then(Value::as_str);

        if !accepts(&self.issuers, text("iss").as_slice()) {
            return Err(mismatch(
                "claim iss is not the source's issuer",
                "The signature is right. Check `issuer` in the verifier.",
            ));
        }

        // Only this claim may be a list (RFC 7519, section 4.1.3).
        let audiences = claims.get("aud").and_then(texts).unwrap_or_default();
        if !accepts(&self.audiences, &audiences) {
            return Err(mismatch(
                "claim aud is not the source's audience",
                "The signature is right. Set `audience` in the verifier to exactly the audience \
                 that you entered at the provider. If you entered none, Pub/Sub uses the \
                 endpoint's URL.",
            ));
        }

        if !accepts(&self.service_accounts, text("email").as_slice()) {
            return Err(mismatch(
                "claim email is not the source's service account",
                "The signature is right, but any customer of the provider can get such a token. \
                 Check that `service_account` in the verifier is the account of your own push \
                 subscription.",
            ));
        }

        let is_verified = claims.get("email_verified") == Some(&Value::Bool(true));
        if !self.service_accounts.is_empty() && !is_verified {
            return Err(mismatch(
                "claim email_verified is not true",
                "The signature is right, but the provider does not vouch for the address. The \
                 token is not from your service account.",
            ));
        }
        Ok(())
    }

    /// Adds the claims that [`Self::check`] needs to a token that is being signed.
    pub(super) fn add_to(&self, claims: &mut Map<String, Value>) {
        let lists = [
            ("iss", &self.issuers),
            ("aud", &self.audiences),
            ("email", &self.service_accounts),
        ];
        for (name, accepted) in lists {
            if let Some(value) = accepted.first() {
                claims.insert(name.to_owned(), value.as_str().into());
            }
        }

        if !self.service_accounts.is_empty() {
            claims.insert("email_verified".to_owned(), true.into());
        }
    }
}

/// Whether one of the claimed values is accepted, or the claim is not checked.
fn accepts(accepted: &[String], claimed: &[&str]) -> bool {
    accepted.is_empty()
        || accepted
            .iter()
            .any(|value| claimed.contains(&value.as_str()))
}

fn mismatch(detail: &str, advice: &'static str) -> Rejection {
    Rejection::bad_signature(detail).with_advice(advice)
}
