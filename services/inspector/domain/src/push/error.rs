//! Errors of operators' actions.

use hooks_core::FieldError;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::push::{StateWord, WaitingCount};
use hooks_postgres::StoreError;
use hooks_push_api::encrypted::EncryptedSetting;

/// Why an operator's action failed. The failed transaction has changed nothing, but a bulk action
/// keeps the batches that it had already committed.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    /// The subscription does not exist, or the actor may not see its source.
    #[error("subscription {0} does not exist")]
    NoSubscription(SubscriptionId),
    /// The delivery does not exist.
    #[error("delivery {0} does not exist")]
    NoDelivery(DeliveryId),
    /// The event is not in the log.
    #[error("event {source_name}/{sequence} does not exist or has expired")]
    NoEvent {
        /// The event's source.
        source_name: String,
        /// Its number within the source.
        sequence: i64,
    },
    /// The content of the event was erased.
    #[error("event {source_name}/{sequence} was erased")]
    EventErased {
        /// The event's source.
        source_name: String,
        /// Its number within the source.
        sequence: i64,
    },
    /// The source does not exist in the event log.
    #[error("source {0} does not exist")]
    NoSource(String),
    /// The actor lacks the rights. The text says which role has them.
    #[error("{0}")]
    Forbidden(&'static str),
    /// Another subscription has the same name.
    #[error(
        "another subscription already has this name; choose a different name, or update that \
         subscription"
    )]
    NameTaken,
    /// The delivery is neither pending nor failed.
    #[error(
        "the delivery is {}; only one that is waiting, retrying or given up can be cancelled",
        StateWord::from(*.state)
    )]
    NotCancellable {
        /// The state of the delivery.
        state: DeliveryState,
    },
    /// A new filter excludes waiting events, and the request doesn't accept that.
    #[error(
        "nothing was changed, because the new filter drops {0}; to accept that, repeat the request \
         with `accept_loss=true`"
    )]
    LosesEvents(WaitingCount),
    /// A new filter could not be applied to all pending deliveries in time.
    #[error(
        "nothing was changed, because the new filter could not be applied to the whole backlog in \
         time; cancel the backlog, change the filter, and replay the cancelled events"
    )]
    BacklogTooLong,
    /// The caller has no bulk action with this id.
    #[error("the action was never started, or is more than a day old")]
    NoAction,
    /// The id of a bulk action was used for another request.
    #[error("this `action_id` was used for a different request; use a new one")]
    ActionMismatch,
    /// The input is invalid.
    #[error("{}", errors.iter().map(FieldError::to_string).collect::<Vec<_>>().join("; "))]
    Invalid {
        /// All that is wrong with it.
        errors: Vec<FieldError>,
    },
    /// The signing secret cannot be decrypted.
    #[error(
        "the current secret cannot be decrypted: {0}; restore the key, or replace the secret \
         without an overlap"
    )]
    Sealed(#[from] hooks_core::secrets::sealed::OpenError),
    /// The encrypted settings cannot be decrypted, and the request does not replace them all.
    #[error(
        "the encrypted settings cannot be decrypted: {error}; add the key, or replace or remove \
         all of them in one request: {}",
        names.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
    )]
    UnreadableSettings {
        /// The settings that are stored encrypted.
        names: Vec<EncryptedSetting>,
        /// Why decrypting them failed.
        error: hooks_core::secrets::sealed::OpenError,
    },
    /// No child process could run the script. The script itself may be valid.
    #[error("the script cannot be run now: {0}")]
    ScriptsUnavailable(hooks_outgoing::script::Error),
    /// A statement failed. Every action can return this.
    #[error(transparent)]
    Database(#[from] StoreError),
}

impl From<tokio_postgres::Error> for OperatorError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Database(error.into())
    }
}

impl From<FieldError> for OperatorError {
    fn from(error: FieldError) -> Self {
        Self::Invalid {
            errors: vec![error],
        }
    }
}

impl From<hooks_outgoing::script::Error> for OperatorError {
    fn from(error: hooks_outgoing::script::Error) -> Self {
        match error {
            hooks_outgoing::script::Error::Script(error) => {
                FieldError::new("transform", error).into()
            }
            error => Self::ScriptsUnavailable(error),
        }
    }
}
