//! Keeps browsers from running a response.
//!
//! Behind a proxy, a port may share its origin with pages on which users are signed in. If a
//! response echoes a part of the URL, as the handshakes of some webhooks require, an attacker could
//! put a script there, which would act as the user who opens the link.

use actix_web::http::header::{
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderMap, HeaderValue, SET_COOKIE,
    X_CONTENT_TYPE_OPTIONS,
};
use hooks_input::media_type::is_active_content;

/// A document with this policy has its own origin, runs no script, and loads nothing.
const POLICY: &str = "default-src 'none'; sandbox";

/// Overrides the headers with which a response could act on the pages' origin.
pub(super) fn apply(headers: &mut HeaderMap) {
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));

    // The policy does not stop a page from loading the response as a script, worker or style sheet.
    // With `nosniff`, the content type decides that.
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    let is_active = headers
        .get_all(CONTENT_TYPE)
        .any(|value| is_active_content(&String::from_utf8_lossy(value.as_bytes())));
    if is_active {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
    }

    // An echoed cookie could replace the user's session.
    headers.remove(SET_COOKIE);
}
