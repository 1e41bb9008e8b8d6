//! Lets the forms of retries and cancellations be sent any number of times
//! (docs/design/delivery.md#bulk-actions).

use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::api::bulk::{ACTION_ID, BulkRequest, action_id};
use crate::ui::confirm::Confirmation;

use crate::ui::links::with_query;
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::grouped;
use maud::html;

/// The field of a form that continues an action. `replay.js` submits such a form by itself.
const RESUME: &str = "resume";

/// The request for the action that a form starts or continues.
pub(super) fn request(
    context: &RequestContext,
    kind: &str,
    form: &Pairs,
) -> Result<BulkRequest, Error> {
    BulkRequest::new(context, kind, action_id(form)?, form.flag(RESUME))
}

/// The response to a form whose action has `remaining` deliveries left, after it has changed
/// `done`. `verb` is, for example, "Retrying".
pub(super) fn unfinished_page(
    context: &RequestContext,
    form: &Pairs,
    verb: &str,
    done: i64,
    remaining: i64,
) -> Response {
    let confirmation = Confirmation {
        question: format!("{verb} deliveries"),
        consequence: html! { "Keep this page open until the end. If you leave, the rest stays as it is." },
        facts: vec![
            ("Done", html! { (grouped(done)) }),
            ("Left", html! { (grouped(remaining)) }),
        ],
        fields: html! {
            @for name in [ACTION_ID, Param::Subscription.name()] {
                @if let Some(value) = form.get(name) { input type="hidden" name=(name) value=(value); }
            }
            input type="hidden" name=(RESUME) value="1";
        },
        action: with_query(&context.incoming.path, &context.query),
        back: ListAddress::filters_of(&context.query).path(),
        button: Some("Continue".to_owned()),
        ..Confirmation::default()
    };
    confirmation.respond(context)
}
