//! Converts the errors of operators' actions into the inspector's HTTP errors.

use crate::http::error::Error;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_domain::push::OperatorError;

impl From<OperatorError> for Error {
    fn from(error: OperatorError) -> Self {
        let message = error.to_string();

        match error {
            OperatorError::NoSubscription(_) => Error::NotFound("subscription"),
            OperatorError::NoDelivery(_) => Error::NotFound("delivery"),
            OperatorError::NoAction => Error::NotFound("action"),
            OperatorError::ActionMismatch => {
                Error::unprocessable(ErrorCode::IdempotencyMismatch, message)
            }
            OperatorError::NoEvent { .. } => Error::NotFound("event"),
            OperatorError::EventErased {
                source_name,
                sequence,
            } => Error::EventErased {
                source_name,
                sequence,
            },
            OperatorError::NoSource(_) => Error::invalid_as(ErrorCode::UnknownSource, message),
            OperatorError::Invalid { errors } => errors.into(),
            OperatorError::Forbidden(reason) => Error::Forbidden(reason),
            OperatorError::NameTaken => Error::conflict(ErrorCode::NameTaken, message),
            OperatorError::LosesEvents(_) | OperatorError::BacklogTooLong => {
                Error::conflict(ErrorCode::EventsUndelivered, message)
            }
            OperatorError::NotCancellable { .. } => {
                Error::conflict(ErrorCode::DeliveryNotCancellable, message)
            }
            OperatorError::Sealed(_) | OperatorError::UnreadableSettings { .. } => {
                Error::conflict(ErrorCode::SecretUnreadable, message)
            }
            OperatorError::ScriptsUnavailable(_) => Error::ScriptsUnavailable(message),
            OperatorError::Database(error) => error.into(),
        }
    }
}
