//! Signed requests of Mailgun, whose tokens may be used only once.

use super::SECRET;
use hooks_testkit::sign;

pub fn signature(text: &str) -> String {
    hex::encode(sign::hmac_sha256(SECRET.as_bytes(), text.as_bytes()))
}

pub fn mail(time: i64, token: &str, event: &str) -> String {
    let signature = signature(&format!("{time}{token}"));
    let proof = format!(r#"{{"timestamp":"{time}","token":"{token}","signature":"{signature}"}}"#);
    format!(r#"{{"signature":{proof},"event-data":{{"event":"{event}"}}}}"#)
}
