//! The keys of `hooks.yaml` that had another name in 1.x.

/// Each old name, with the new one.
const RENAMED_KEYS: [(&str, &str); 6] = [
    ("allowed_origins", "cloudevents_origins"),
    ("catch_up_reads", "backfill_reads"),
    ("lanes", "writers"),
    ("latest_only", "debounce"),
    ("record_response", "recorded_response_bytes"),
    ("resign", "renew_signatures"),
];

/// The error message for the unknown `key`, if it is the old name of one of `valid_keys`.
pub fn rename_advice(key: &str, valid_keys: &[&str]) -> Option<String> {
    let (_, new_name) = RENAMED_KEYS.iter().find(|(old_name, _)| *old_name == key)?;
    if !valid_keys.contains(new_name) {
        return None;
    }
    Some(format!("is a name of 1.x; rename it to `{new_name}`"))
}
