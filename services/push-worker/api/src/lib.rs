//! What the push-worker offers to the inspector and hooksctl: its section of hooks.yaml, and the
//! settings and states of subscriptions (docs/design/codebase.md#shared-crates).

pub mod alerts;
pub mod config;
mod debounce;
pub mod declared;
pub mod encrypted;
pub mod encrypted_settings;
mod lag;
pub mod oauth2;
mod ordering;
pub mod rejection;
mod removed_credential;
mod retry;
pub mod settings;
mod signing;
mod states;
pub mod timeout;

pub use debounce::Debounce;
pub use lag::{Lag, LagCause};
pub use ordering::{BlockedKey, KeyPreview, KeyRule, OrderingKey};
pub use removed_credential::RemovedCredential;
pub use retry::RetrySchedule;
pub use signing::SigningScheme;
pub use states::*;
pub use timeout::Timeout;
