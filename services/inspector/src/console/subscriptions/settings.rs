//! The settings page of a subscription.

use super::form::{
    ALLOW_OVERTAKING, FormInput, FormPreview, SettingsForm, SubscriptionForm, agrees_to_drop,
};
use super::subscription::title;
use crate::http::error::Error;
use crate::http::form_state::Shown;
use crate::http::{RequestContext, Response};
use crate::push::api::subscriptions::{change as change_settings, check, find};
use crate::push::ordering;
use crate::push::subscriptions::waiting;
use crate::ui::confirm;
use crate::ui::edit::Edit;
use crate::ui::layout::{crumb, notice, saved_warnings, title_row};
use crate::ui::task::TaskPage;
use hooks_inspector_api::push::{Subscription, WaitingCount};
use hooks_push_api::SubscriptionState;
use maud::{Html, html};

/// What the form is shown with.
enum Outcome {
    /// The warnings about a change that was saved. There are none if the form was only opened.
    Saved(Vec<String>),
    Preview,
    /// Nothing was saved, because the user has to agree first, or because of this error.
    NotSaved(Option<Error>),
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    view(&context, Outcome::Saved(Vec::new())).await
}

/// Shows the form again with a new preview, and saves nothing.
pub(crate) async fn preview(context: RequestContext) -> Result<Response, Error> {
    view(&context, Outcome::Preview).await
}

/// Reads the subscription, and what its form shows.
async fn load(context: &RequestContext) -> Result<(Subscription, Shown), Error> {
    let mut subscription = find(context).await?;
    ensure_not_deleted(&subscription)?;

    let stored = SettingsForm::shown(context, &mut subscription).await?;
    Ok((subscription, stored))
}

fn read_edit(
    context: &RequestContext,
    subscription: &Subscription,
    stored: Shown,
) -> Result<Edit, Error> {
    let form = SettingsForm {
        context,
        subscription,
    };
    Edit::read(context, &form, stored)
}

/// Counts the waiting events that the entered filter would drop.
async fn dropped_events(
    context: &RequestContext,
    subscription: &Subscription,
    entered: &FormInput<'_>,
) -> Result<WaitingCount, Error> {
    let filter = entered.settings().r#where;
    let db = context.connection().await?;
    Ok(waiting::dropped_by(&db, subscription, filter.as_ref(), waiting::deadline()).await?)
}

/// Renders the settings as they are stored now, with the user's changes unless those were saved.
async fn view(context: &RequestContext, outcome: Outcome) -> Result<Response, Error> {
    let (subscription, stored) = load(context).await?;
    let subscription = &subscription;
    let edit = match outcome {
        Outcome::Saved(_) => Edit::new(stored),
        Outcome::Preview | Outcome::NotSaved(_) => read_edit(context, subscription, stored)?,
    };
    let entered = FormInput::editing(context, subscription, &edit.touched);

    let (status, error, dropped) = match &outcome {
        Outcome::Saved(_) | Outcome::Preview => (200, None, WaitingCount::default()),
        Outcome::NotSaved(error) => {
            let dropped = dropped_events(context, subscription, &entered).await?;
            (edit.status(error.as_ref()), error.as_ref(), dropped)
        }
    };
    let preview = FormPreview::read(context, &entered).await;
    let form = SubscriptionForm {
        context,
        entered: &entered,
        preview: &preview,
        errors: &edit.errors(context, error),
    };

    let path = format!("/subscriptions/{}", subscription.id);
    let back = (subscription.settings.name.as_str(), path.as_str());
    let page = TaskPage {
        title: &format!("Settings · {}", title(subscription)),
        work: html! {
            div { (crumb(back)) (title_row("Settings", Html::default())) (notice(context)) }
            @if let Outcome::Saved(warnings) = &outcome { (saved_warnings(warnings)) }
            (form.fields(html! { (edit.fields(context)) (form.narrowing(dropped)) }))
            (other_actions(&path))
        },
        effect_label: "Preview",
        effect: form.effect(entered.changes().ok()),
    };
    Ok(page.respond(context).with_status(status))
}

/// Renders the actions below the form: rotating the secret, and deleting the subscription.
fn other_actions(path: &str) -> Html {
    html! { div.options.card {
        div.option {
            span {
                b { "Signing secret" }
                span.quiet { "After you rotate it, the old one can stay valid while you switch." }
            }
            (confirm::link(&format!("{path}/rotate-secret"), "Rotate", "button"))
        }
        div.option {
            span {
                b { "Delete this subscription" }
                span.quiet { "Its backlog is cancelled, and you can't restore it." }
            }
            (confirm::link(&format!("{path}/delete"), "Delete", "button danger"))
        }
    } }
}

/// Fails with "not found" for a deleted subscription, which still has a page but no settings to
/// edit.
pub(super) fn ensure_not_deleted(subscription: &Subscription) -> Result<(), Error> {
    if subscription.state == SubscriptionState::Deleted {
        return Err(Error::NotFound("subscription"));
    }
    Ok(())
}

/// Saves the form. Shows it again if there is an error, a question or a warning.
pub(crate) async fn change(context: RequestContext) -> Result<Response, Error> {
    let (subscription, stored) = load(&context).await?;
    let edit = read_edit(&context, &subscription, stored)?;
    let entered = FormInput::editing(&context, &subscription, &edit.touched);

    match save(&context, &subscription, &entered).await {
        Ok(Outcome::Saved(warnings)) if warnings.is_empty() => {
            let path = format!("/subscriptions/{}/settings?done=changed", subscription.id);
            Ok(Response::see_other(path))
        }
        Ok(outcome) => view(&context, outcome).await,
        Err(error) if error.is_client_error() => {
            view(&context, Outcome::NotSaved(Some(error))).await
        }
        Err(error) => Err(error),
    }
}

async fn save(
    context: &RequestContext,
    subscription: &Subscription,
    entered: &FormInput<'_>,
) -> Result<Outcome, Error> {
    let changes = entered.changes()?;

    let overtaking = ordering::overtaking_warning(subscription, &entered.settings());
    let asks_to_overtake = overtaking.is_some() && !entered.sent.flag(ALLOW_OVERTAKING);
    let asks_to_drop = !agrees_to_drop(entered)
        && !dropped_events(context, subscription, entered)
            .await?
            .is_none();
    if asks_to_overtake || asks_to_drop {
        // Validate the changes, so that the form shows their errors together with its question.
        check(context, &changes).await?;
        return Ok(Outcome::NotSaved(None));
    }

    let saved = change_settings(context, &changes, agrees_to_drop(entered));
    let mut warnings = saved.await?.warnings;
    warnings.retain(|warning| Some(warning) != overtaking.as_ref());
    Ok(Outcome::Saved(warnings))
}
