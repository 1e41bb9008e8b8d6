//! Decides which forwarders (running `hooksctl forward` commands) belong to the caller, and how
//! pages name forwarders and their results (docs/design/codebase.md#forward-results).

use crate::http::RequestContext;
use hooks_inspector_api::dev::{ADMIN_TOKEN, LISTENER_TOKEN};
use hooks_inspector_api::sources::Listener;
use hooks_subscribe_api::forward::ForwardError;
use uuid::Uuid;

/// Whether the caller runs this relay with `dev` or Compose.
pub fn runs_dev(context: &RequestContext) -> bool {
    context.state.dev.is_some() && context.caller.is_admin()
}

/// The names of the ownerless tokens that count as the caller's own. These are only the tokens that
/// `hooksctl dev` and Compose create, because any other token may have been given to a teammate.
pub fn built_in_tokens(context: &RequestContext) -> &'static [&'static str] {
    if runs_dev(context) {
        &[LISTENER_TOKEN, ADMIN_TOKEN, "bootstrap"]
    } else {
        &[]
    }
}

/// Whether a token with this owner and name is the caller's.
pub fn is_own(context: &RequestContext, owner_id: Option<Uuid>, token_name: &str) -> bool {
    match owner_id {
        Some(_) => owner_id == context.caller.user_id(),
        None => built_in_tokens(context).contains(&token_name),
    }
}

/// Whether a listener is a forwarder of the caller.
pub fn is_own_forwarder(context: &RequestContext, listener: &Listener) -> bool {
    let token_name = listener.token_name.as_deref().unwrap_or_default();
    listener.forward_target.is_some() && is_own(context, listener.owner_id, token_name)
}

/// The name under which pages show a forwarder, such as "Your laptop".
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
