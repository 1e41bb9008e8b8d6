//! Checks a change of a source's retention, which also applies to the events that are stored.

use crate::http::RequestContext;
use crate::http::error::Error;
use crate::sources::store::managed as store;
use hooks_core::FieldError;
use hooks_core::config::{Retention, Source};
use hooks_core::sources::{RecordedRetentions, SourceRetention};
use hooks_input::duration;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::quantity::{counted, grouped};
use hooks_inspector_api::sources::SourceSettings;
use hooks_postgres::Connection;

/// The most events that are counted, because other changes of sources wait meanwhile.
const MAX_COUNTED_EVENTS: i64 = 100_000;

/// Refuses an ambiguous retention in a request, and rewrites one such as `6mo` as `180d`. Stored
/// settings are not checked here, so that a source with an ambiguous one can still be paused.
pub(super) fn normalise(settings: &mut SourceSettings) -> Result<(), FieldError> {
    let Some(Some(text)) = &mut settings.retention else {
        return Ok(());
    };

    let retention = Retention::parse(text).map_err(|error| error.within(Retention::KEY))?;
    if duration::parse(text).is_err() {
        *text = retention.to_string();
    }
    Ok(())
}

/// Returns what to record for `source`, which is the result of `change`. The transaction must hold
/// the lock on the sources.
///
/// # Errors
/// With `keep_stored_events`, [`Error::Conflict`] if the change would make stored events expire.
pub(super) async fn decide(
    context: &RequestContext,
    db: &Connection,
    source: &Source,
    change: &SourceSettings,
    keep_stored_events: bool,
) -> Result<SourceRetention, Error> {
    let (config, name) = (&context.state.config, source.name.as_str());
    let mut recorded = RecordedRetentions::read(db, Some(&[name])).await?;
    let before = recorded.in_effect(config, name, context.state.source(name));

    if change.retention == Some(None) {
        recorded.unset(name);
    }
    let record = recorded.updated(config, source);

    if keep_stored_events
        && change.retention.is_some()
        && record.retention < before
        && let Retention::For(period) = record.retention
    {
        let count = store::count_older(db, name, period, MAX_COUNTED_EVENTS + 1).await?;
        if count > 0 {
            return Err(would_expire(name, count, before, record.retention));
        }
    }
    Ok(record)
}

fn would_expire(name: &str, count: i64, before: Retention, after: Retention) -> Error {
    let events = if count > MAX_COUNTED_EVENTS {
        format!("more than {} stored events", grouped(MAX_COUNTED_EVENTS))
    } else {
        counted(count, "stored event")
    };
    let message =
        format!("shortening the retention of `{name}` from {before} to {after} expires {events}");
    Error::conflict(ErrorCode::EventsWouldExpire, message)
}
