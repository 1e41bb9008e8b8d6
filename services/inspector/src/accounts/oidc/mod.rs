//! Single sign-on with OpenID Connect (docs/design/console.md#single-sign-on). An account is
//! identified by the issuer and the subject of its ID token, never by an email address.

mod failure;
pub mod flow;
mod id_token;
pub mod policy;
pub mod provider;
mod token_endpoint;
mod transport;
