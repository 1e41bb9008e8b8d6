//! Checks the filters in the list's address, and turns them into a filter for events.

use crate::events::EventFilter;
use crate::events::api::event_filter;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use crate::push::cause::Cause;
use crate::ui::links::EVENT_FILTERS;

/// Reads the filter of the list. It leaves out the relay's own events, unless their source or a
/// subscription is chosen.
pub fn parse_filter(
    context: &RequestContext,
    query: &Pairs,
    limit: usize,
) -> Result<EventFilter, Error> {
    chosen_cause(query)?;

    Ok(EventFilter {
        without_system: !query.has("subscription"),
        includes_skipped: true,
        limit,
        ..event_filter(context, query.only(&EVENT_FILTERS).deserialize()?)?
    })
}

/// The cause that the list is limited to.
pub(super) fn chosen_cause(query: &Pairs) -> Result<Option<Cause>, Error> {
    let cause = query.value("cause")?;
    let is_possible = query.has("subscription") && query.get("push") == Some("failed");
    if cause.is_some() && !is_possible {
        return Err(Error::invalid(
            "cause: requires a subscription and the tab Failed",
        ));
    }
    Ok(cause)
}
