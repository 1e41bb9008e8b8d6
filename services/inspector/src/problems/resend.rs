//! Advice on how to get the webhooks that the relay has missed. It depends on whether the provider
//! retries, and on whether the source has the setting `recover`.

use crate::state::AppState;
use hooks_verify::{Preset, preset};
use std::collections::BTreeMap;

/// The maximum number of sources per provider that the advice lists by name.
const MAX_NAMED: usize = 5;

/// The preset of a source's provider, if it has one.
pub fn provider(state: &AppState, source: &str) -> Option<Preset> {
    preset(&state.schemes.get(source)?.verifier)
}

/// The advice after an outage, in which no source accepted webhooks.
pub fn after_outage(state: &AppState) -> String {
    let mut by_provider: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for source in state.sources.names() {
        if let Some(provider) = provider(state, source)
            && provider.setup.is_some_and(|setup| setup.never_retries)
            && !state.has_recovery(source)
        {
            by_provider.entry(provider.title).or_default().push(source);
        }
    }

    if by_provider.is_empty() {
        return "Most providers retry for a while, but compare that time with their delivery logs, \
                and resend what is missing."
            .to_owned();
    }

    let mut advice = String::new();
    for (provider, sources) in by_provider {
        let sources = name_sources(&sources);
        advice += &format!(
            "{provider} doesn't retry, so resend what it sent to {sources} in that time. "
        );
    }
    advice + "Check the delivery logs of other providers too."
}

fn name_sources(names: &[&str]) -> String {
    match names.len() {
        1 => format!("source {}", names[0]),
        ..=MAX_NAMED => format!("the sources {}", names.join(", ")),
        count => format!(
            "the sources {} and {} more",
            names[..MAX_NAMED].join(", "),
            count - MAX_NAMED
        ),
    }
}

/// The advice for webhooks that a source has rejected. None unless its provider is known not to
/// retry rejected webhooks.
pub fn after_rejection(state: &AppState, source: &str) -> Option<String> {
    let provider = provider(state, source)?;
    let advice = provider.setup?.resend.as_ref()?;

    // Automatic recovery skips the webhooks that ingest has rejected, so it must be run by hand.
    if state.has_recovery(source) {
        return Some(format!(
            "{} doesn't retry, so run `hooksctl sources recover {source}` to get them again.",
            provider.title
        ));
    }
    Some(advice.clone())
}
