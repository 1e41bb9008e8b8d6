//! Parts of sentences for users: durations, counts, reasons.

use hooks_inspector_api::audit;
use hooks_inspector_api::push::{
    DISABLED_BY_WORKER, StateWord, capped_count, describe_state_reason,
};
use hooks_inspector_api::quantity::noun;
pub use hooks_inspector_api::quantity::{counted, duration, grouped, time_left};
use hooks_push_api::{Lag, SignatureRenewal, WindowReason};

/// Says who paused or disabled a subscription, and why, such as ` by ada: a move`.
///
/// If the relay disabled the subscription automatically, the text has only the reason.
pub fn state_cause(by: Option<&str>, reason: Option<&str>) -> String {
    let mut cause = String::new();

    if let Some(actor) = by
        && actor != DISABLED_BY_WORKER
    {
        cause.push(' ');
        cause.push_str(&audit::by(actor));
    }
    if let Some(reason) = reason {
        cause.push_str(": ");
        cause.push_str(describe_state_reason(by, reason));
    }

    cause
}

/// Like [`counted`], with a [`capped_count`]: `1,000+ deliveries`.
pub fn capped(count: i64, singular: &str) -> String {
    format!("{} {}", capped_count(count), noun(count, singular))
}

/// The form of "are" that follows this count.
pub fn are(count: i64) -> &'static str {
    if count == 1 { "is" } else { "are" }
}

/// The form of "were" that follows this count.
pub fn were(count: i64) -> &'static str {
    if count == 1 { "was" } else { "were" }
}

/// The sentence `5 deliveries were given up.`
pub fn given_up(count: i64) -> String {
    let deliveries = capped(count, "delivery");
    format!("{deliveries} {} {}.", were(count), StateWord::GivenUp)
}

/// The number of pending deliveries: `1,204`, or `up to 49,000`. Show [`Lag::note`] with it.
pub fn pending_count(lag: &Lag) -> String {
    format!("{}{}", lag.qualifier(), grouped(lag.events))
}

/// The start of a sentence: `3 events are in the backlog`.
pub fn pending(lag: &Lag) -> String {
    events_are(StateWord::Backlog, lag)
}

/// The start of a sentence: `3 events are waiting`, or `1 event is waiting before filtering`.
pub fn events_are(state: StateWord, lag: &Lag) -> String {
    let events = counted(lag.events, "event");
    let are = are(lag.events);
    if let Some(note) = lag.note() {
        return format!("{events} {are} {state} {note}");
    }

    let up_to = if lag.is_upper_bound { "Up to " } else { "" };
    format!("{up_to}{events} {are} {state}")
}

/// The backlog as a sentence: `3 events are in the backlog, the longest for 6 h.`
pub fn pending_since(lag: &Lag) -> String {
    let backlog = pending(lag);
    match lag.oldest_seconds {
        Some(seconds) => format!("{backlog}, the longest for {}.", duration(seconds)),
        None => format!("{backlog}."),
    }
}

/// How long a problem has lasted, in whole seconds or larger units, and at least `1 s`.
pub fn age(elapsed: time::Duration) -> String {
    duration(elapsed.as_seconds_f64().max(1.0).floor())
}

/// The status of a subscription that is backing off, which means that it starts no request for
/// `wait`.
pub fn backing_off(reason: Option<WindowReason>, wait: time::Duration) -> String {
    let wait = duration(wait.as_seconds_f64().max(1.0));
    let because = hooks_inspector_api::push::window::because(reason);
    format!("The next request is delayed by {wait}{because}.")
}

/// An HTTP status with its name, such as `503 Service Unavailable`.
pub fn status_text(status: i32) -> String {
    match status_name(status) {
        Some(name) => format!("{status} {name}"),
        None => status.to_string(),
    }
}

/// The standard name of an HTTP status, such as `Service Unavailable`.
pub fn status_name(status: i32) -> Option<&'static str> {
    let number = u16::try_from(status).ok()?;
    let code = actix_web::http::StatusCode::from_u16(number).ok()?;
    code.canonical_reason()
}

/// Explains whether an attempt renewed the provider's signature (`attempts.signature`).
pub fn signature(renewal: SignatureRenewal) -> &'static str {
    match renewal {
        SignatureRenewal::Renewed => "The provider's signature was renewed.",
        SignatureRenewal::SecretMissing => {
            "The provider's signature was not renewed, because ingest had not handed over the \
             secret. Check that ingest runs with this source and with HOOKS_SECRET_KEYS."
        }
        SignatureRenewal::SecretUnreadable => {
            "The provider's signature was not renewed, because the push-worker cannot decrypt the \
             secret. Give it the same HOOKS_SECRET_KEYS as ingest."
        }
        SignatureRenewal::SecretRevoked => {
            "The provider's signature was not renewed, because the source's secret was revoked, \
             and no remaining secret verifies this event. It may be forged: check it at the \
             provider before you send it again."
        }
    }
}
