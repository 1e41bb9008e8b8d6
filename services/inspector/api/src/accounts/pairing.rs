//! Pairing, by which `hooksctl login` gets a token. The command shows a code and polls until a user
//! has approved that code in a browser.

use hooks_core::text_enum;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

/// The access that a command line requests.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartPairingRequest {
    /// Scopes to request. Default: `account`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scopes: Option<Vec<String>>,
    /// Also request the scope `admin`.
    #[serde(default)]
    pub admin: bool,
}

/// The codes of a new pairing.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PairingCodes {
    /// Poll with this code. Keep it secret.
    pub device_code: String,
    /// Show this code to the user, who confirms it in a browser.
    pub user_code: String,
    /// The page on which the user enters the code.
    pub verification_uri: String,
    /// The same page with the code filled in.
    pub verification_uri_complete: String,
    /// Seconds to wait between polls.
    pub interval: u32,
    /// Seconds until both codes expire.
    pub expires_in: u32,
    /// The address of the relay's subscribe service, if it is configured.
    pub subscribe_url: Option<String>,
    /// The address of the relay's ingest service, if it is configured.
    pub ingest_url: Option<String>,
}

/// The pairing whose token to fetch.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PollPairingRequest {
    /// The `device_code` that you got when you started the pairing.
    pub device_code: String,
}

/// The token of an approved pairing. While approval is pending, the response is 202 and contains
/// only `status`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct PollPairingResponse {
    /// `pending`, or missing once the pairing is approved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<PairingState>,
    /// The new token. It can be fetched only once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// Id of the user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_id: Option<Uuid>,
    /// Name of the token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The scopes that were granted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scopes: Option<Vec<String>>,
}

text_enum! {
    /// The progress of a pairing.
    PairingState {
        /// It waits for a user.
        Pending = "pending",
        /// A user has approved it. The command line can fetch its token.
        Approved = "approved",
        /// A user has denied it.
        Denied = "denied",
        /// The token was fetched.
        Done = "done",
    }
}
