//! Unwraps the JSON inside of strings: the App Store's signed tokens, the Base64 in Pub/Sub's
//! `data`, and the plain text in the `Message` of Amazon SNS.

use crate::event_log::encoded::{decode_base64, decode_claims};
use crate::ui::body::{MAX_JSON_DEPTH, quoted, read_json};
use hooks_filter::{Json, Node};

/// How many nested encodings are decoded. Apple's notifications have two, and a message queue in
/// between adds a third.
///
/// Decoding shortens a value, so each layer costs at most one more pass over the body.
pub const MAX_LAYERS: usize = 3;

/// The JSON with its encoded values replaced by their content. None if it has no such value.
pub fn decode(json: &Json) -> Option<Json> {
    let mut decoder = Decoder::default();
    decoder.write(json.root(), 0, 0);

    if !decoder.has_decoded {
        return None;
    }
    read_json(decoder.out.as_bytes())
}

#[derive(Default)]
struct Decoder {
    out: String,
    has_decoded: bool,
}

impl Decoder {
    /// Writes a value that is nested in `depth` lists or objects, and in `layers` encodings.
    fn write(&mut self, value: Node<'_>, depth: usize, layers: usize) {
        if layers < MAX_LAYERS
            && let Some(inner) = json_inside(value)
            && depth + inner.depth <= MAX_JSON_DEPTH
        {
            self.has_decoded = true;
            self.write(inner.root(), depth, layers + 1);
            return;
        }
        if value.is_leaf() {
            self.out.push_str(&value.to_string());
            return;
        }

        let members = value.members().map(|(name, member)| (Some(name), member));
        let elements = value.elements().map(|element| (None, element));

        self.out.push(if value.is_object() { '{' } else { '[' });
        for (index, (name, child)) in members.chain(elements).enumerate() {
            if index > 0 {
                self.out.push(',');
            }
            if let Some(name) = name {
                self.out.push_str(&quoted(&String::from_utf8_lossy(&name)));
                self.out.push(':');
            }
            self.write(child, depth + 1, layers);
        }
        self.out.push(if value.is_object() { '}' } else { ']' });
    }
}

/// The list or object that a string contains as plain JSON, as a signed token or as Base64.
fn json_inside(value: Node<'_>) -> Option<Json> {
    if !value.is_string() {
        return None;
    }

    let text = value.text()?;
    let json = if text.trim_start().starts_with(['{', '[']) {
        read_json(text.as_bytes())?
    } else if text.contains(' ') {
        // A sentence may contain a token, but decoding it would drop the other words.
        return None;
    } else {
        let unpadded = text.trim_end().trim_end_matches('=');
        let bytes = decode_claims(unpadded).or_else(|| decode_base64(unpadded))?;
        read_json(&bytes)?
    };

    // Short words can be valid Base64 by chance: `MQ` decodes to the number 1.
    if json.root().is_leaf() {
        return None;
    }
    Some(json)
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
    use serde_json::{Value, json};

    fn decoded(body: &Value) -> Option<String> {
        let json = read_json(body.to_string().as_bytes()).expect("JSON");
        decode(&json).map(|json| json.root().to_string())
    }

    fn token(claims: Value) -> String {
        let claims = URL_SAFE_NO_PAD.encode(claims.to_string());
        format!("eyJhbGciOiJFUzI1NiJ9.{claims}.c2ln")
    }

    #[test]
    fn app_store_refund_shows_its_transaction() {
        let transaction = json!({"productId": "pro.yearly", "transactionId": "2000000123456789"});
        let refund = |info: Value| json!({"notificationType": "REFUND", "data": {"signedTransactionInfo": info}});
        let sent = json!({"signedPayload": token(refund(token(transaction.clone()).into()))});

        let expected = json!({"signedPayload": refund(transaction)});
        assert_eq!(decoded(&sent), Some(expected.to_string()));
    }

    #[test]
    fn wrapped_message_keeps_its_digits_and_repeated_names() {
        let message = r#"{"historyId":12345678901234567890123,"a":1.10,"a":"\ud83d"}"#;

        for data in [STANDARD.encode(message), message.to_owned()] {
            let expected = format!(r#"{{"data":{message}}}"#);
            assert_eq!(decoded(&json!({"data": data})), Some(expected));
        }
    }

    #[test]
    fn ordinary_values_are_not_decoded() {
        let sentence = token(json!({"a": 1})) + " has expired";
        let body = json!([
            "",
            "MQ",
            "e30",
            "aGVsbG8=",
            "eu.example.com",
            "[urgent]",
            sentence
        ]);

        assert_eq!(decoded(&body), None);
    }

    #[test]
    fn values_beyond_the_limits_stay_encoded() {
        let wrap = |inner: Value| json!([STANDARD.encode(inner.to_string())]);
        let four_layers = wrap(wrap(wrap(wrap(json!([1])))));
        assert_eq!(decoded(&four_layers).as_deref(), Some(r#"[[[["WzFd"]]]]"#));

        let deep = "[".repeat(MAX_JSON_DEPTH) + &"]".repeat(MAX_JSON_DEPTH);
        let expected = json!([deep, [1]]).to_string();
        assert_eq!(decoded(&json!([deep, "WzFd"])), Some(expected));
    }
}
