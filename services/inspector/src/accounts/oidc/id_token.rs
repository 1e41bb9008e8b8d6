//! Reads and verifies an ID token.
//!
//! The crate `openidconnect` rejects a token if any standard claim has an unexpected type, such as
//! a numeric `phone_number`. This module therefore lets the crate check the claims on a copy of the
//! token without the user's profile, and checks the signature on the original text.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_verify::JwtParts;
use openidconnect::core::{CoreIdToken, CoreIdTokenVerifier, CoreProviderMetadata};
use openidconnect::{
    ClaimsVerificationError, ClientId, JsonWebKey as _, JwsSigningAlgorithm as _, Nonce,
    SignatureVerificationError,
};
use serde_json::{Map, Value, json};
use std::time::{Duration, SystemTime};

/// How far the provider's clock may be behind ours.
const CLOCK_SKEW: Duration = Duration::from_secs(60);
/// The limit of OpenID Connect Core, section 2.
const MAX_SUBJECT_BYTES: usize = 255;
/// The claims that decide whether a token is valid (OpenID Connect Core, section 3.1.3.7).
const CHECKED_CLAIMS: [&str; 7] = ["iss", "sub", "aud", "azp", "exp", "iat", "nonce"];

/// Who has signed in at the provider. Accounts are matched by `subject` only, never by `email`.
#[derive(Debug)]
pub struct Identity {
    pub subject: String,
    pub email: Option<String>,
    pub name: Option<String>,
}

impl Identity {
    /// Reads the claims of an ID token or of the userinfo endpoint. None without a valid subject.
    pub fn from_claims(claims: &Value) -> Option<Self> {
        let subject = claims["sub"].as_str()?;
        if !(1..=MAX_SUBJECT_BYTES).contains(&subject.len()) {
            return None;
        }

        Some(Self {
            subject: subject.to_owned(),
            email: claims["email"].as_str().map(str::to_owned),
            name: claims["name"].as_str().map(str::to_owned),
        })
    }
}

/// Why an ID token is rejected.
#[derive(Debug, thiserror::Error)]
pub enum InvalidToken {
    #[error("it is not a signed JWT; if the provider encrypts ID tokens, turn that off")]
    Format,
    #[error("{0}")]
    Unreadable(#[from] serde_json::Error),
    #[error("`sub` must be a string of 1 to {MAX_SUBJECT_BYTES} bytes")]
    Subject,
    #[error(
        "it is signed with the client secret ({0}); set the client's signature algorithm to RS256 \
         at the provider"
    )]
    SharedSecret(Value),
    #[error(
        "its algorithm {0} is missing from the provider's `id_token_signing_alg_values_supported`"
    )]
    UnlistedAlgorithm(Value),
    #[error("the provider's public keys do not verify its signature: {0}")]
    Signature(#[from] SignatureVerificationError),
    #[error("{0}")]
    Claims(#[from] ClaimsVerificationError),
    #[error("`azp` names another client")]
    OtherParty,
}

/// Checks the signature, issuer, audience, nonce and expiry of a token.
pub fn verify(
    text: &str,
    provider: &CoreProviderMetadata,
    client_id: &str,
    nonce: &Nonce,
) -> Result<Identity, InvalidToken> {
    let token = UnverifiedToken::parse(text)?;
    let client_id = ClientId::new(client_id.to_owned());
    let verifier = CoreIdTokenVerifier::new_public_client(
        client_id.clone(),
        provider.issuer().clone(),
        provider.jwks().clone(),
    );
    token.verify_signature(provider, &verifier)?;

    // The signature was checked above on the original text. The copy is unsigned.
    let verifier = verifier
        .insecure_disable_signature_check()
        .set_other_audience_verifier_fn(|_| true)
        .set_time_fn(|| (SystemTime::now() - CLOCK_SKEW).into());
    let claims = token.copy.claims(&verifier, nonce)?;

    // `openidconnect` does not check the authorized party (`azp`).
    if let Some(party) = claims.authorized_party()
        && *party != client_id
    {
        return Err(InvalidToken::OtherParty);
    }
    Ok(token.identity)
}

/// A token that is parsed, but not yet trusted.
struct UnverifiedToken {
    /// The header and the claims as the provider sent them.
    signed_text: String,
    signature: Vec<u8>,
    /// An unsigned copy of the token, with only the header and the [`CHECKED_CLAIMS`].
    copy: CoreIdToken,
    identity: Identity,
}

impl UnverifiedToken {
    fn parse(text: &str) -> Result<Self, InvalidToken> {
        let parts = JwtParts::split(text).ok_or(InvalidToken::Format)?;
        let claims: Value = serde_json::from_slice(&decode(parts.claims)?)?;
        let identity = Identity::from_claims(&claims).ok_or(InvalidToken::Subject)?;

        let mut checked_claims = Map::new();
        for name in CHECKED_CLAIMS {
            if let Some(value) = claims.get(name) {
                checked_claims.insert(name.to_owned(), value.clone());
            }
        }
        let reduced_payload = URL_SAFE_NO_PAD.encode(serde_json::to_vec(&checked_claims)?);

        Ok(Self {
            signed_text: parts.signed_text.to_owned(),
            signature: decode(parts.signature)?,
            copy: format!("{}.{reduced_payload}.", parts.header).parse()?,
            identity,
        })
    }

    /// Accepts only a signature by one of the provider's own keys, never `none` or the client
    /// secret.
    fn verify_signature(
        &self,
        provider: &CoreProviderMetadata,
        verifier: &CoreIdTokenVerifier<'_>,
    ) -> Result<(), InvalidToken> {
        let algorithm = self.copy.signing_alg()?;
        if algorithm.uses_shared_secret() {
            return Err(InvalidToken::SharedSecret(json!(algorithm)));
        }

        let listed_algorithms = provider.id_token_signing_alg_values_supported();
        if !listed_algorithms.contains(algorithm) {
            return Err(InvalidToken::UnlistedAlgorithm(json!(algorithm)));
        }

        let key = self.copy.signing_key(verifier)?;
        key.verify_signature(algorithm, self.signed_text.as_bytes(), &self.signature)?;
        Ok(())
    }
}

/// Decodes a part of a token. Some providers add padding.
fn decode(part: &str) -> Result<Vec<u8>, InvalidToken> {
    URL_SAFE_NO_PAD
        .decode(part.trim_end_matches('='))
        .map_err(|_| InvalidToken::Format)
}
