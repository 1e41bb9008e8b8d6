//! Looks for changes that a body suffered between the provider and the relay, such as a proxy that
//! reformatted its JSON.

use super::{Case, Hypothesis};
use crate::request::recorded::OwnedRequest;
use crate::schemes::transform::{escape_unicode, replace};
use hooks_decode::compression::decompress;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// Changes are not tried on a larger body.
const MAX_BODY_BYTES: usize = 1024 * 1024;
/// The maximum size of a body after decompression.
const MAX_DECOMPRESSED_BYTES: usize = 4 * 1024 * 1024;
/// JSON with more commas, lists and objects than this is not reformatted. Each costs up to 300
/// bytes when parsed, and up to 500 when indented. GitHub's largest ordinary events have about
/// 2,000.
const MAX_JSON_VALUES: usize = 10_000;

/// Undoes one change to a body. Returns `None` if that change cannot have happened to it.
type UndoChange = fn(&[u8]) -> Option<Vec<u8>>;

/// What may have happened to a body, each with the function that undoes it. Several can produce the
/// same bytes, so the simplest explanations come first.
const CHANGES: [(&str, UndoChange); 19] = [
    ("a line break at its end was removed", |body| {
        Some([body, b"\n"].concat())
    }),
    ("a line break (CR LF) at its end was removed", |body| {
        Some([body, b"\r\n"].concat())
    }),
    ("a line break or space was added at its end", |body| {
        Some(body.trim_ascii_end().to_vec())
    }),
    (
        "its line breaks became CR LF; it was signed with LF",
        |body| Some(replace(body, b"\r\n", b"\n")),
    ),
    (
        "its line breaks became LF; it was signed with CR LF",
        |body| Some(replace(&replace(body, b"\r\n", b"\n"), b"\n", b"\r\n")),
    ),
    ("a byte order mark was added at its start", |body| {
        body.strip_prefix(BOM).map(<[u8]>::to_vec)
    }),
    ("the byte order mark at its start was removed", |body| {
        Some([BOM, body].concat())
    }),
    (
        "its JSON was reformatted; it was signed in compact form",
        |body| reformat_json(body, |json| json.to_string()),
    ),
    (
        "its JSON was reformatted; it was signed with a space after each comma and colon",
        |body| reformat_json(body, |json| spaced_json(&json)),
    ),
    (
        "its JSON was reformatted; it was signed in compact form with non-ASCII characters escaped",
        |body| reformat_json(body, |json| escape_non_ascii(&json.to_string())),
    ),
    (
        "its JSON was reformatted; it was signed with spaces and non-ASCII characters escaped",
        |body| reformat_json(body, |json| escape_non_ascii(&spaced_json(&json))),
    ),
    (
        "its JSON was reformatted; it was signed in compact form with slashes escaped",
        |body| reformat_json(body, |json| json.to_string().replace('/', "\\/")),
    ),
    (
        "its JSON was reformatted; it was signed indented by two spaces",
        |body| reformat_json(body, |json| format!("{json:#}")),
    ),
    (
        "its JSON was reformatted; it was signed indented by four spaces",
        |body| reformat_json(body, |json| format!("{json:#}").replace("  ", "    ")),
    ),
    (
        "its JSON was reformatted; it was signed with sorted keys",
        |body| {
            reformat_json(body, |mut json| {
                json.sort_all_objects();
                json.to_string()
            })
        },
    ),
    ("it was converted from UTF-8 to Latin-1", latin_to_utf8),
    (
        "it was UTF-8, was mistaken for Latin-1 and encoded a second time",
        |body| utf8_to_latin(body).filter(|text| std::str::from_utf8(text).is_ok()),
    ),
    ("it was converted from Latin-1 to UTF-8", utf8_to_latin),
    ("it was compressed after it was signed", gunzip),
];

/// One hypothesis for each other form of the body that the provider may have signed. They are
/// created lazily, so that only one copy of the body is in memory at a time.
pub(super) fn hypotheses<'c>(case: &'c Case<'c>) -> impl Iterator<Item = Hypothesis> + 'c {
    let received_body = &case.request.body;
    let mut tried_digests = vec![Sha256::digest(received_body)];

    CHANGES.into_iter().filter_map(move |(what, undo)| {
        if received_body.len() > MAX_BODY_BYTES {
            return None;
        }

        let body = undo(received_body)?;
        let digest = Sha256::digest(&body);
        if tried_digests.contains(&digest) {
            return None;
        }
        tried_digests.push(digest);

        let request = OwnedRequest {
            body,
            ..case.request.clone()
        };
        let meaning = format!("The body was changed in transit: {what}.");
        Some(Hypothesis::request(request, meaning))
    })
}

/// The byte order mark in UTF-8.
const BOM: &[u8] = b"\xef\xbb\xbf";

/// The body's JSON as another library writes it. `None` if the body is not JSON, or has too many
/// values.
fn reformat_json(body: &[u8], write: fn(Value) -> String) -> Option<Vec<u8>> {
    if memchr::memchr3_iter(b',', b'[', b'{', body).count() > MAX_JSON_VALUES {
        return None;
    }

    let json = serde_json::from_slice(body).ok()?;
    Some(write(json).into_bytes())
}

/// Writes JSON as Python's `json.dumps` does, but without escaping non-ASCII characters.
fn spaced_json(value: &Value) -> String {
    match value {
        Value::Object(map) => {
            let pairs: Vec<String> = map
                .iter()
                .map(|(key, value)| {
                    format!("{}: {}", Value::from(key.as_str()), spaced_json(value))
                })
                .collect();
            format!("{{{}}}", pairs.join(", "))
        }
        Value::Array(list) => format!(
            "[{}]",
            list.iter().map(spaced_json).collect::<Vec<_>>().join(", ")
        ),
        other => other.to_string(),
    }
}

fn escape_non_ascii(text: &str) -> String {
    String::from_utf8_lossy(&escape_unicode(text.as_bytes())).into_owned()
}

fn latin_to_utf8(body: &[u8]) -> Option<Vec<u8>> {
    if std::str::from_utf8(body).is_ok() {
        return None;
    }

    let text: String = body.iter().map(|byte| char::from(*byte)).collect();
    Some(text.into_bytes())
}

fn utf8_to_latin(body: &[u8]) -> Option<Vec<u8>> {
    std::str::from_utf8(body)
        .ok()?
        .chars()
        .map(|c| u8::try_from(u32::from(c)).ok())
        .collect()
}

fn gunzip(body: &[u8]) -> Option<Vec<u8>> {
    decompress("gzip", body, MAX_DECOMPRESSED_BYTES).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn spaced_json_matches_pythons_format() {
        assert_eq!(
            spaced_json(&json!({"a": [1, 2], "b": {"c": "x, y: z"}})),
            r#"{"a": [1, 2], "b": {"c": "x, y: z"}}"#
        );
    }

    #[test]
    fn each_form_of_the_body_is_tried_once() {
        let forms = variants(br#"{"a": 1}"#);

        let mut once = forms.clone();
        once.sort();
        once.dedup();
        assert_eq!(forms.len(), once.len());
        assert!(once.contains(&br#"{"a":1}"#.to_vec()));
    }

    fn variants(body: &[u8]) -> Vec<Vec<u8>> {
        let settings = crate::VerifierSettings::default();
        let request = OwnedRequest {
            method: "POST".into(),
            target: "/".into(),
            headers: Vec::new(),
            body: body.to_vec(),
            remote_addr: None,
        };
        let now = time::OffsetDateTime::UNIX_EPOCH;
        let case = Case {
            settings: &settings,
            request: &request,
            now,
            others: &[],
        };

        hypotheses(&case)
            .filter_map(|hypothesis| hypothesis.request)
            .map(|request| request.body)
            .collect()
    }
}
