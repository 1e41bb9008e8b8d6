//! Parses the lifetime of tokens and invites (`--expires-in`).

use hooks_core::FieldError;
use hooks_core::secrets::token;
use hooks_input::duration;
use hooks_inspector_api::invite;
use std::time::Duration;

const MIN_LIFETIME: Duration = Duration::from_secs(60);
const SECONDS_PER_DAY: u64 = 86_400;

pub fn parse_for_token(text: &str) -> Result<Duration, FieldError> {
    parse_up_to(text, token::MAX_LIFETIME)
}

pub fn parse_for_invite(text: &str) -> Result<Duration, FieldError> {
    parse_up_to(text, invite::MAX_LIFETIME)
}

/// Parses a lifetime. A lifetime above the maximum is an error, because the server would silently
/// shorten it.
fn parse_up_to(text: &str, max_lifetime: Duration) -> Result<Duration, FieldError> {
    let lifetime = duration::parse(text)?;

    if lifetime < MIN_LIFETIME {
        return Err("must be at least 1m".into());
    }
    if lifetime > max_lifetime {
        let max_days = max_lifetime.as_secs() / SECONDS_PER_DAY;
        return Err(format!("must be at most {max_days}d").into());
    }
    Ok(lifetime)
}
