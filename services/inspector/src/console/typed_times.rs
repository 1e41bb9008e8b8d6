//! Resolves the times that a user has typed into the fields of a period, such as `yesterday`.
//!
//! The browser is redirected to an address with exact times, so that later pages, exports and
//! replays mean the same period, whenever and wherever they are opened.

use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::links::with_query;
use hooks_core::timing::timestamp;
use hooks_core::{FieldError, Timestamp};
use hooks_input::moment::{self, Moment, Zone};
use time::OffsetDateTime;

/// The parameter in which `times.js` names the browser's time zone.
const ZONE: &str = "zone";

/// The redirect to the same page with exact times. None if the address has no others.
pub(super) fn redirect(context: &RequestContext) -> Result<Option<Response>, Error> {
    let query = &context.query;
    let is_exact = |name| {
        query
            .get(name)
            .is_none_or(|at| timestamp::parse(at).is_ok())
    };
    if !query.has(ZONE) && is_exact("from") && is_exact("until") {
        return Ok(None);
    }

    let zone = query.get(ZONE).map_or(Ok(Zone::UTC), Zone::named);
    let zone = zone.map_err(|error| error.within(ZONE))?;
    let now = OffsetDateTime::now_utc();
    let parse = |name: &str| -> Result<Option<Moment>, FieldError> {
        let parsed = query.get(name).map(|text| moment::parse(text, now, &zone));
        parsed.transpose().map_err(|error| error.within(name))
    };
    let from = parse("from")?;
    let until = parse("until")?.map(|until| until.as_end(from, &zone));
    let from = from.map(|from| from.at);

    let mut exact = query.replacing(ZONE, None);
    for (name, at) in [("from", from), ("until", until)] {
        let text = at.map(|at| Timestamp(at).to_string());
        exact = exact.replacing(name, text.as_deref());
    }
    Ok(Some(Response::see_other(with_query(
        &context.incoming.path,
        exact,
    ))))
}
