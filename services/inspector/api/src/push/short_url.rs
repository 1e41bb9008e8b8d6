//! The short forms of a receiver's URL, which commands and forms accept.

use hooks_core::config::dev::{COMPOSE_HOST, in_compose};
use std::borrow::Cow;

/// Expands `3000`, `:3000/webhooks` and `localhost:3000/webhooks` to full URLs. Any other text is
/// returned unchanged.
pub fn complete_url(text: &str) -> Cow<'_, str> {
    let local = text.strip_prefix(':').unwrap_or(text);
    let authority = local.split(['/', '?']).next().unwrap_or_default();

    let is_only_port = !authority.is_empty() && authority.bytes().all(|byte| byte.is_ascii_digit());
    if is_only_port {
        let host = if in_compose() {
            COMPOSE_HOST
        } else {
            "localhost"
        };
        return format!("http://{host}:{local}").into();
    }

    let has_port = authority
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if has_port && !text.contains("://") {
        return format!("http://{text}").into();
    }

    text.into()
}
