//! The ids and states of deliveries, which the push-worker writes and subscribe shows.
//! [`ids`](super::ids) generates ids.

use crate::text_enum;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Defines an id type. It accepts any text, because looking up a malformed id simply finds nothing.
macro_rules! id {
    ($(#[$($about:tt)*])* $name:ident) => {
        $(#[$($about)*])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(Serialize, Deserialize, ToSchema)]
        #[derive(derive_more::Deref, derive_more::Display, derive_more::From)]
        #[deref(forward)]
        #[from(String, &str)]
        pub struct $name(String);

        impl $name {
            /// The id as text, with its prefix.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl std::str::FromStr for $name {
            type Err = std::convert::Infallible;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Ok(text.into())
            }
        }

        crate::sql_text!($name);
    };
}

id! {
    /// The id of a subscription: `sub_…`.
    SubscriptionId
}

id! {
    /// The id of the delivery of one event to one subscription: `dlv_…`.
    DeliveryId
}

text_enum! {
    /// The state of a delivery.
    DeliveryState {
        /// Waiting for its first attempt or for a retry.
        Pending = "pending",
        /// Claimed by a worker, under a lease.
        Processing = "processing",
        /// The receiver responded with 2xx or one of `success_statuses`.
        Delivered = "delivered",
        /// No attempt follows unless an operator retries it.
        Failed = "failed",
        /// Cancelled by an operator, the subscription's script, `debounce` or an erasure, or by
        /// deleting the subscription.
        Cancelled = "cancelled",
    }
}

impl DeliveryState {
    /// Whether workers are done with the delivery.
    pub const fn is_final(self) -> bool {
        match self {
            Self::Pending | Self::Processing => false,
            Self::Delivered | Self::Failed | Self::Cancelled => true,
        }
    }
}

text_enum! {
    /// Why a delivery failed permanently.
    FailureReason {
        /// All attempts of the retry schedule failed.
        Exhausted = "exhausted",
        /// The receiver responded with 410.
        Gone = "gone",
        /// The event is no longer in the log.
        Expired = "expired",
        /// Too many workers died while they held only this delivery.
        LostClaims = "lost_claims",
    }
}
