//! Expired signatures are recognized without a source or a secret.

use super::signing::{NOW, signable, signed_request};
use crate::ExpiredSignature;
use time::Duration;

fn expired_after(preset: &str, seconds: i64) -> Option<ExpiredSignature> {
    let request = signed_request(preset).unwrap();
    ExpiredSignature::find(&request.as_request(), NOW + Duration::seconds(seconds))
}

#[test]
fn signature_expires_with_the_limit_of_its_sdk() {
    for (preset, seconds) in [
        ("paddle", 5),
        ("contentful", 30),
        ("linear", 60),
        ("livekit", 300),
        ("standard_webhooks", 300),
        ("stripe", 300),
    ] {
        assert_eq!(expired_after(preset, seconds), None, "{preset}");

        let expired = expired_after(preset, seconds + 1).expect(preset);
        assert!(expired.presets.contains(&preset), "{expired:?}");
    }
}

#[test]
fn fresh_or_timeless_signature_has_not_expired() {
    for preset in signable() {
        assert_eq!(expired_after(preset, 1), None, "{preset}");
    }
    assert_eq!(expired_after("github", 1_000_000), None);
}
