//! Asks before a subscription's secret is rotated, and before the subscription is deleted.

use super::settings::ensure_not_deleted;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::push::api::subscriptions::find;
use crate::push::{secrets, undelivered};
use crate::ui::confirm::{Confirmation, overlap_label};
use crate::ui::fields::check;
use crate::ui::wording::date_and_age;
use hooks_inspector_api::push::{Undelivered, capped_count};
use maud::{Html, html};

/// Asks before the signing secret is replaced, and how long the current one stays valid.
pub(crate) async fn rotation(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    ensure_not_deleted(&subscription)?;
    let name = &subscription.settings.name;

    let mut facts = vec![("New secret", html! { "Shown only on the next page" })];
    if let Some(until) = subscription.previous_secret_until {
        let text = html! { "Valid until " (date_and_age(until)) ", unless you stop it below" };
        facts.push(("Previous secret", text));
    }

    let overlap = overlap_label(subscription.previous_secret_until);
    let overlap_hint = if secrets::signs_with_all(&subscription.settings.signing) {
        "Requests carry a signature for each secret, so you can switch at any time."
    } else {
        "This format has room for one signature, so the new secret signs only after that."
    };
    let now_hint = "For a secret that has leaked. All earlier secrets stop too.";

    let confirmation = Confirmation {
        question: format!("Rotate the signing secret of {name}?"),
        consequence: html! { "If your receiver checks the signature, it will need the new secret." },
        facts,
        fields: html! { fieldset {
            legend { "The current secret" }
            (check("radio", "previous", "overlap", &overlap, overlap_hint, true))
            (check("radio", "previous", "now", "Stops working now", now_hint, false))
        } },
        action: format!("/subscriptions/{}/rotate-secret", subscription.id),
        back: format!("/subscriptions/{}/settings", subscription.id),
        button: Some("Rotate secret".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

/// Asks before the subscription is deleted.
pub(crate) async fn deletion(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    ensure_not_deleted(&subscription)?;
    let name = &subscription.settings.name;
    let undelivered = undelivered::count(&context, &subscription).await?;

    let confirmation = Confirmation {
        question: format!("Delete the subscription {name}?"),
        consequence: html! { "Your receiver will get no more events, and you can't undo this." },
        facts: deletion_facts(undelivered),
        action: format!("/subscriptions/{}/delete", subscription.id),
        back: format!("/subscriptions/{}/settings", subscription.id),
        button: Some(format!("Delete {name}")),
        loses_data: true,
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

fn deletion_facts(undelivered: Undelivered) -> Vec<(&'static str, Html)> {
    let backlog = html! {
        @if undelivered.backlog == 0 { "Empty" }
        @else { (undelivered.backlog_count()) " waiting or retrying, which will never be sent" }
    };
    let mut facts = vec![("Backlog", backlog)];

    if undelivered.given_up > 0 {
        let count = capped_count(undelivered.given_up);
        facts.push((
            "Given up",
            html! { (count) ", which you can no longer retry" },
        ));
    }
    if undelivered.unreadable > 0 {
        let count = capped_count(undelivered.unreadable);
        let text = html! { (count) " that its filter could not read, which will never be sent" };
        facts.push(("Unreadable", text));
    }

    facts.push(("Events", html! { "Readable until their retention ends" }));
    facts
}
