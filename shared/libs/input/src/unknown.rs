//! What an error says about an unknown name.

/// How similar a name must be to be suggested, from 0 to 1. One typing error in three letters is.
const MIN_SIMILARITY: f64 = 0.6;
/// Longer names get no suggestion, because a comparison takes time for each pair of letters.
const MAX_NAME_BYTES: usize = 100;
const HIDDEN_VALUE: &str = ":…";

/// An unknown key without what follows a colon in it. If `{secret:abc}` lacks its space, YAML takes
/// the value for a part of the key.
pub(crate) fn shown_key(key: &str) -> String {
    match key.split_once(':') {
        Some((name, _value)) => format!("{name}{HIDDEN_VALUE}"),
        None => key.to_owned(),
    }
}

/// Asks about the valid name that is nearest to `written`. Empty if none is near.
pub(crate) fn suggestion(written: &str, valid: &[&str]) -> String {
    let written = written.trim_end_matches(HIDDEN_VALUE);
    if written.len() > MAX_NAME_BYTES {
        return String::new();
    }

    let nearest = valid
        .iter()
        .map(|name| (strsim::normalized_damerau_levenshtein(written, name), name))
        .max_by(|a, b| a.0.total_cmp(&b.0));
    match nearest {
        Some((similarity, name)) if similarity >= MIN_SIMILARITY => {
            format!(" (did you mean `{name}`?)")
        }
        _ => String::new(),
    }
}
