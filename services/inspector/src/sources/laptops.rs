//! Whose laptop a `hooksctl forward` runs on, and what pages call its results (ADR 59).

use crate::http::RequestContext;
use hooks_inspector_api::sources::Listener;
use hooks_subscribe_api::forward::ForwardError;
use uuid::Uuid;

/// Whether tokens without an owner count as the caller's. Those of `dev` and Compose have none.
pub fn has_ownerless_tokens(context: &RequestContext) -> bool {
    context.state.dev.is_some() && context.caller.is_admin()
}

/// Whether a token with this owner is the caller's.
pub fn is_own(context: &RequestContext, owner_id: Option<Uuid>) -> bool {
    match owner_id {
        Some(_) => owner_id == context.caller.user_id(),
        None => has_ownerless_tokens(context),
    }
}

/// Whether a listener is a `forward` of the caller.
pub fn is_own_forward(context: &RequestContext, listener: &Listener) -> bool {
    listener.forward_target.is_some() && is_own(context, listener.owner_id)
}

/// What pages call a `forward`.
pub fn name(is_own: bool, owner_email: Option<&str>, token_name: &str) -> String {
    match owner_email {
        _ if is_own => "Your laptop".to_owned(),
        Some(email) => format!("Laptop of {email}"),
        None => format!("Laptop with the token “{token_name}”"),
    }
}

/// A reported status code, or a word such as `timeout`.
pub fn short_outcome(status: Option<i32>, error: Option<&str>) -> String {
    let error: Option<ForwardError> = error.and_then(|error| error.parse().ok());

    match (status, error) {
        (Some(status), _) => status.to_string(),
        (None, Some(ForwardError::NotListening)) => "refused".to_owned(),
        (None, Some(ForwardError::Tls)) => "TLS error".to_owned(),
        (None, Some(ForwardError::NotHttp)) => "not HTTP".to_owned(),
        (None, Some(error)) => error.as_str().replace('_', " "),
        (None, None) => "error".to_owned(),
    }
}
