//! Shows that every key of every preset is tested: if any key changes, a recorded request gets
//! another verdict, or the preset no longer matches `tests/vectors/preset_expectations.json`.
//!
//! This tests the tests, and takes long, so only `.ci/run full_size` tries all presets.

use super::{presets, vectors};
use serde_json::{Value, json};

/// A copy of a JSON value with one change.
struct Mutant {
    /// The path of the change and what was done there, such as `timestamp.-unit`.
    path: String,
    /// The whole value after the change.
    value: Value,
    /// The part that was changed or removed.
    original: Value,
}

/// All copies of a value with one part changed or removed.
fn mutants(value: &Value) -> Vec<Mutant> {
    let mut copies = Vec::new();
    match value {
        Value::Object(map) => {
            for (key, inner) in map {
                let mut without = map.clone();
                without.remove(key);
                copies.push(Mutant {
                    path: format!("-{key}"),
                    value: Value::Object(without),
                    original: inner.clone(),
                });

                for mutant in changed(key, inner) {
                    let mut with = map.clone();
                    with.insert(key.clone(), mutant.value);
                    let path = format!("{key}{}", mutant.path);
                    copies.push(Mutant {
                        path,
                        value: Value::Object(with),
                        original: mutant.original,
                    });
                }
            }
        }
        Value::Array(list) => {
            for (index, inner) in list.iter().enumerate() {
                let mut without = list.clone();
                without.remove(index);
                copies.push(Mutant {
                    path: format!("[-{index}]"),
                    value: Value::Array(without),
                    original: inner.clone(),
                });

                for mutant in changed("", inner) {
                    let mut with = list.clone();
                    with[index] = mutant.value;
                    let path = format!("[{index}]{}", mutant.path);
                    copies.push(Mutant {
                        path,
                        value: Value::Array(with),
                        original: mutant.original,
                    });
                }
            }
        }
        _ => {}
    }
    copies
}

/// All changed copies of the value of one key.
fn changed(key: &str, value: &Value) -> Vec<Mutant> {
    let replacements = match value {
        Value::Object(_) | Value::Array(_) => {
            return mutants(value)
                .into_iter()
                .map(|mutant| Mutant {
                    path: format!(".{}", mutant.path),
                    ..mutant
                })
                .collect();
        }
        Value::Bool(flag) => vec![json!(!flag)],
        Value::Null => vec![json!(7)],
        Value::Number(number) => vec![json!(number.as_i64().unwrap() + 1), Value::Null],
        Value::String(text) => other_texts(key, text),
    };

    replacements
        .into_iter()
        .filter(|replacement| replacement != value)
        .map(|replacement| Mutant {
            path: format!("={replacement}"),
            value: replacement,
            original: value.clone(),
        })
        .collect()
}

/// Other values for the same key.
fn other_texts(key: &str, text: &str) -> Vec<Value> {
    let choices: &[&str] = match key {
        "encoding" => &["hex", "base64", "base64url", "utf8"],
        "algorithm" if text.starts_with("sha") => &["sha1", "sha256", "sha512"],
        "algorithm" => &["HS256", "ES256"],
        "unit" => &["s", "ms", "rfc3339", "http_date"],
        "split" => &[" ", ",", ";"],
        "method" => &["GET", "POST", "OPTIONS"],
        "body_size_limit" => &["1MiB"],
        _ => {
            return vec![
                json!(format!("{text}x")),
                json!(format!("x{text}")),
                json!(""),
            ];
        }
    };

    choices
        .iter()
        .filter(|choice| **choice != text)
        .map(|choice| json!(choice))
        .collect()
}

/// Why a change has no effect. `None` if it should have one.
fn why_harmless(preset: &Value, mutant: &Mutant) -> Option<&'static str> {
    let path = mutant.path.as_str();
    let original = &mutant.original;
    let ends = |end: &str| path.ends_with(end);
    // The encoding under `key` has a different default.
    let is_signature_key = !path.contains("key.");

    if ends("timestamp.-unit") && original == "s" {
        Some("seconds are the default")
    } else if ends("-encoding") && is_signature_key && original == "hex" {
        Some("hexadecimal digits are the default")
    } else if ends("encoding=\"base64url\"") && is_signature_key && original == "base64" {
        Some("takes the standard alphabet too")
    } else if ends("timestamp.-max_age") && *original == 300 {
        Some("300 seconds are the default")
    } else if ends("timestamp.-max_future") && *original == preset["timestamp"]["max_age"] {
        Some("max_age is the default")
    } else if path.contains("timestamp.stale_after=") && exceeds_max_age(preset, mutant) {
        Some("stale_after never exceeds max_age")
    } else if ends("respond.-status") && *original == 200 {
        Some("200 is the default of an answer")
    } else if ends("ack.-status") && *original == 200 {
        Some("200 is the default of a named provider")
    } else if ends("respond.-body") && original == "" {
        Some("an empty body is the default of an answer")
    } else {
        None
    }
}

/// Whether the change raises a `stale_after` that already equals `max_age`.
fn exceeds_max_age(preset: &Value, mutant: &Mutant) -> bool {
    let table = preset["of"].get(0).unwrap_or(preset);
    mutant.original == table["timestamp"]["max_age"] && !mutant.path.ends_with("null")
}

fn is_noticed(preset: &str, vectors: &[vectors::Vector], mutant: &Value) -> bool {
    vectors
        .iter()
        .any(|vector| vector.complaint_under(mutant).is_some())
        || !presets::complaints(preset, mutant).is_empty()
}

/// The vectors of a preset and of its aliases.
fn vectors_of(preset: &str, vectors: &[vectors::Vector]) -> Vec<vectors::Vector> {
    let names: Vec<&str> = crate::presets()
        .filter(|other| other.name == preset || other.alias_of == Some(preset))
        .map(|other| other.name)
        .collect();

    vectors
        .iter()
        .filter(|vector| {
            let provider = vector.recorded.provider.as_deref();
            provider.is_some_and(|provider| names.contains(&provider))
        })
        .cloned()
        .collect()
}

#[test]
fn changes_to_presets_fail_a_test() {
    let step = hooks_testkit::small_or_full(11, 1);
    let vectors = vectors::all();
    let mut survivors = Vec::new();
    let mut tried = 0;
    let mut harmless = 0;

    let originals = crate::presets().filter(|preset| preset.alias_of.is_none());
    for preset in originals.step_by(step) {
        let preset_vectors = vectors_of(preset.name, &vectors);

        for mutant in mutants(preset.verifier) {
            tried += 1;
            if !is_noticed(preset.name, &preset_vectors, &mutant.value) {
                match why_harmless(preset.verifier, &mutant) {
                    Some(_) => harmless += 1,
                    None => survivors.push(format!("{}: {}", preset.name, mutant.path)),
                }
            }
        }
    }

    assert!(tried > 1000 / step, "only {tried} changes were tried");
    assert!(
        harmless < tried / 20,
        "{harmless} of {tried} changes have no effect"
    );
    assert!(
        survivors.is_empty(),
        "{} of {tried} changes are not noticed:\n{}",
        survivors.len(),
        survivors.join("\n")
    );
}
