//! `***` in plans and exports. The inspector masks credentials; this adds scripts and URLs.

use anyhow::{Result, bail, ensure};
use hooks_api::push::encrypted::{EncryptedSettings, MASK};
use hooks_api::push::settings::Settings;
use hooks_http1::destination::origin;
use serde_json::{Map, Value};

/// From this length, a run of letters, or a path segment with a digit or a capital, is more likely a key than a word.
const MIN_KEY_CHARS: usize = 16;

/// A URL without its path and query.
pub fn hidden_url(url: &str) -> String {
    format!("{}/{MASK}", origin(url))
}

/// Whether a URL may be a credential: that of a chat, or one with a query or a key in its path.
fn has_secret_url(source: &str, settings: &Settings) -> bool {
    let url = &settings.url;
    let is_key = |part: &str| {
        part.len() >= MIN_KEY_CHARS
            && part.contains(|c: char| c.is_ascii_digit() || c.is_ascii_uppercase())
            || part
                .split(|c: char| !c.is_ascii_alphanumeric())
                .any(|run| run.len() >= MIN_KEY_CHARS)
    };
    settings.may_be_chat(source) || url.contains(['?', '@']) || url.split('/').skip(3).any(is_key)
}

pub fn masked(source: &str, settings: &Settings) -> Settings {
    let transform = settings.transform.as_ref().map(|_| MASK.to_owned());
    let mut masked = settings.clone().with_encrypted(EncryptedSettings {
        transform,
        ..settings.encrypted().masked()
    });
    if has_secret_url(source, settings) {
        masked.url = hidden_url(&masked.url);
    }
    masked
}

/// Replaces a masked URL or script with the stored one. Fails for any mask that stands for nothing.
pub fn restored(mut wanted: Settings, stored: &Settings) -> Result<Settings> {
    let advice = "`***` keeps a stored value, but none is stored; write the value itself";
    if wanted.url.ends_with(MASK) {
        ensure!(wanted.url == hidden_url(&stored.url), "url: {advice}");
        wanted.url.clone_from(&stored.url);
    }
    if wanted.transform.as_deref() == Some(MASK) {
        ensure!(stored.transform.is_some(), "transform_file: {advice}");
        wanted.transform.clone_from(&stored.transform);
    }
    if let Err(errors) = wanted.clone().unmasked(stored) {
        bail!(
            "{}",
            errors
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("; ")
        );
    }
    Ok(wanted)
}

/// Goes through text, so that a rate of 0.1 is not widened to 0.10000000149.
pub fn members(settings: &Settings) -> Result<Map<String, Value>> {
    Ok(serde_json::from_str(&serde_json::to_string(settings)?)?)
}
