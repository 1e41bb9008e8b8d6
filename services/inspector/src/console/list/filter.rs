//! Checks the filters in the list's address, and turns them into a filter for events.

use crate::events::EventFilter;
use crate::events::api::event_filter;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::cause::FailureGroup;
use crate::ui::list_address::{ListAddress, Param, Tab};

/// Reads the filter of the list. It leaves out the relay's own events, unless their source or a
/// subscription is chosen.
pub fn parse_filter(
    context: &RequestContext,
    address: &ListAddress,
    limit: usize,
) -> Result<EventFilter, Error> {
    chosen_cause(address)?;

    Ok(EventFilter {
        without_system: !address.has(Param::Subscription),
        includes_skipped: true,
        limit,
        ..event_filter(
            context,
            address.only(&Param::FILTERS).query().deserialize()?,
        )?
    })
}

/// The cause of failure that the list is limited to, if any.
pub(super) fn chosen_cause(address: &ListAddress) -> Result<Option<FailureGroup>, Error> {
    let cause = address.value(Param::Cause)?;
    let is_possible = address.has(Param::Subscription) && address.tab() == Some(Tab::Failures);
    if cause.is_some() && !is_possible {
        return Err(Error::invalid(
            "cause: requires a subscription and the tab Failures",
        ));
    }
    Ok(cause)
}
