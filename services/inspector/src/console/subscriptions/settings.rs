//! The tab "Settings" of a subscription.

use super::form::{ALLOW_OVERTAKING, Entered, Form, Preview};
use super::subscription::{Tab, header, title};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::api::subscriptions::{change as change_settings, check, find};
use crate::push::ordering;
use crate::ui::fields::button;
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::saved_warnings;
use crate::ui::task::TaskPage;
use hooks_inspector_api::push::Subscription;
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    view(&context, &subscription, &Pairs::default(), Ok(Vec::new())).await
}

/// Shows the form again with a new preview, and saves nothing.
pub async fn preview(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    view(&context, &subscription, &context.form()?, Ok(Vec::new())).await
}

/// Renders the settings as they were entered, with either the warnings of a save or its errors.
async fn view(
    context: &RequestContext,
    subscription: &Subscription,
    sent: &Pairs,
    result: Result<Vec<String>, Error>,
) -> Result<Response, Error> {
    if subscription.state == SubscriptionState::Deleted {
        return Err(Error::NotFound("push subscription"));
    }

    let status = match result {
        Ok(_) => 200,
        Err(ref error) if error.status() < 500 => error.status(),
        Err(error) => return Err(error),
    };

    let entered = Entered::editing(context, subscription, sent);
    let preview = Preview::read(context, &entered).await;
    let form = Form {
        context,
        entered: &entered,
        preview: &preview,
        errors: &FormErrors::new(result.as_ref().err()),
    };

    let page = TaskPage {
        title: &title(subscription),
        work: html! {
            div { (header(context, subscription, Tab::Settings)) }
            @if let Ok(warnings) = &result { (saved_warnings(warnings)) }
            (form.fields())
            section { (danger_zone(context, subscription)) }
        },
        effect_label: "Preview",
        effect: form.effect(entered.changes().ok()),
    };
    Ok(page.respond(context).with_status(status))
}

fn danger_zone(context: &RequestContext, subscription: &Subscription) -> Markup {
    let action = |name: &str| format!("/push/{}/{name}", subscription.id);

    html! {
        h2.label { "Danger zone" }
        ul.findings.danger {
            li {
                div {
                    strong { "Rotate secret" } br;
                    "Creates a new signing secret. The old one stays valid for 24 hours."
                }
                div.buttons {
                    (button(
                        context,
                        &action("rotate-secret"),
                        "Rotate secret",
                        "",
                        Some("Create a new signing secret? The old one stays valid for 24 hours."),
                    ))
                }
            }
            li {
                div {
                    strong { "Delete subscription" } br;
                    "Cancels its pending deliveries. This cannot be undone."
                }
                div.buttons {
                    (button(
                        context,
                        &action("delete"),
                        "Delete",
                        "danger",
                        Some("Delete this subscription and cancel its pending deliveries?"),
                    ))
                }
            }
        }
    }
}

/// Saves the form. Shows it again if there is an error, or something to check.
pub async fn change(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let form = context.form()?;
    let entered = Entered::editing(&context, &subscription, &form);

    let changes = match entered.changes() {
        Ok(changes) => changes,
        Err(error) => return view(&context, &subscription, &form, Err(error)).await,
    };

    let overtaking = ordering::overtaking_warning(&subscription, &entered.settings());
    if overtaking.is_some() && !form.flag(ALLOW_OVERTAKING) {
        // The form shows the warning, and asks.
        let result = check(&context, &changes).await.map(|()| Vec::new());
        return view(&context, &subscription, &form, result).await;
    }

    let mut saved = match change_settings(&context, &changes).await {
        Ok(saved) => saved,
        Err(error) => return view(&context, &subscription, &form, Err(error)).await,
    };
    saved
        .warnings
        .retain(|warning| Some(warning) != overtaking.as_ref());

    if saved.warnings.is_empty() {
        let path = format!("/push/{}/settings?done=changed", subscription.id);
        return Ok(Response::see_other(path));
    }
    view(
        &context,
        &saved.subscription,
        &Pairs::default(),
        Ok(saved.warnings),
    )
    .await
}
