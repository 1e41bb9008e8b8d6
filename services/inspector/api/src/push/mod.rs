//! Subscriptions and their deliveries.

mod advice;
mod apply;
mod changes;
mod deliveries;
mod findings;
mod preview;
mod script_preview;
mod short_url;
mod subscriptions;
mod undelivered;
mod waiting;
pub mod window;
mod wording;

pub use advice::*;
pub use apply::*;
pub use changes::{CreateSubscriptionRequest, SettingsChange};
pub use deliveries::*;
pub use findings::*;
pub use preview::*;
pub use script_preview::*;
pub use short_url::complete_url;
pub use subscriptions::*;
pub use undelivered::Undelivered;
pub use waiting::WaitingCount;
pub use wording::{StateWord, capped_count};
