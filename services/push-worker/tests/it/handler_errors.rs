//! What is stored of a handler's error.

use crate::support::handler_errors::{ERROR, attempt_with, debug_page, recording};
use serde_json::json;

#[tokio::test]
async fn only_the_error_of_a_long_debug_page_is_stored() {
    let attempt = attempt_with(debug_page(), recording()).await;

    assert_eq!(attempt.response.trim(), ERROR);
    assert!(attempt.key.is_some());
    assert_eq!(
        attempt.error.as_deref(),
        Some("the receiver responded with status 500")
    );
}

#[tokio::test]
async fn neither_text_nor_key_is_stored_without_recording() {
    let attempt = attempt_with(debug_page(), json!({})).await;

    assert_eq!(attempt.status, Some(500));
    assert_eq!(attempt.response, "");
    assert_eq!(attempt.key, None);
}
