#![doc = include_str!("../README.md")]

// A source's `verifier` is a declarative scheme or the name of a preset, which is itself such a
// scheme. The setting is compiled into a [`Verifier`] once, when the configuration is read.
//
// Callers rely on the order of checks, which the README lists. The time is checked last, so that a
// forger learns nothing about this machine's clock.

mod config;
pub mod doctor;
mod error;
mod handler_advice;
mod handshake;
mod jwt;
mod keys;
pub mod mask;
mod message;
mod presets;
mod renewal;
mod request;
mod response_reader;
pub mod schema;
mod schemes;
mod secret_check;
mod setup;
mod signer;
mod summary;
mod verdict;
mod verifier;

pub use config::responses::Ack;
pub use config::scheme_tree::is_published;
pub use config::settings::VerifierSettings;
pub use error::{CertificateError, RecordError, SettingsError, SignError};
pub use handler_advice::{
    HANDSHAKE_NOTE, SignatureObstacle, has_handshakes, signs_forms, signs_url,
};
pub use jwt::JwtParts;
pub use keys::certificate::Certificate;
pub use keys::store::{
    Fetch, FetchError, FetchFuture, FetchRequest, KeyRequest, KeyStore, PlaidAccount,
};
pub use mask::credentials::{credentials, is_sensitive_header, is_sensitive_parameter};
pub use mask::locations::{CredentialFields, Locations};
pub use mask::source_credential::SourceCredential;
pub use message::{Message, SigningChanges};
pub use presets::{
    ExtraKey, KeyLevel, OrderingSetup, Preset, ProviderCli, SecretOrigin, SecretSetup, Setup,
    SignatureCheck, preset, presets, unknown_preset,
};
pub use renewal::Renewer;
pub use request::recorded::{OwnedRequest, RecordedRequest};
pub use request::{Header, Request};
pub use response_reader::ResponseReader;
pub use schemes::expiry::{ExpiredSignature, USUAL_TOLERANCE, signature_lifetime};
pub use schemes::renewable::{NotRenewable, Renewable, RenewedSignature};
pub use secrecy::{ExposeSecret, SecretString as Secret};
pub use secret_check::{CheckedSecret, check_secret, mistaken_secrets};
pub use signer::{Signer, allows_several_signatures, can_sign, sends_secret};
pub use summary::{EventSummary, SummaryFields};
pub use verdict::{
    ChallengeResponse, Dedupe, DuplicatePolicy, Endpoint, Reason, Rejection, SchemeSummary,
    Verdict, VerifiedEvent,
};
pub use verifier::{CompiledVerifier, Verifier, default_methods, public_address, stale_after};

#[cfg(test)]
mod tests;
