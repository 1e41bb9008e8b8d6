//! The tab "Settings" of a subscription: saves its form, and tries its filter.

use super::subscription::{Tab, page};
use super::{destination, filter_preview, settings_form};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::api::subscriptions::{change as change_settings, check, find};
use crate::push::filter::{self, DEFAULT_EVENTS};
use crate::push::ordering;
use crate::ui::fields::button;
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::{saved_warnings, sentence};
use hooks_filter::Filter;
use hooks_inspector_api::push::Subscription;
use hooks_push_api::SubscriptionState;
use hooks_push_api::settings::SubscriptionSettings;
use maud::{Markup, html};
use serde_json::{Map, Value};

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    view(&context, &subscription, None, Ok(html! {}))
}

/// Renders the settings as they were entered, with either findings about them or their errors.
fn view(
    context: &RequestContext,
    subscription: &Subscription,
    sent: Option<&Pairs>,
    result: Result<Markup, Error>,
) -> Result<Response, Error> {
    if subscription.state == SubscriptionState::Deleted {
        return Err(Error::NotFound("push subscription"));
    }

    let status = match result {
        Ok(_) => 200,
        Err(ref error) if error.status() < 500 => error.status(),
        Err(error) => return Err(error),
    };

    let errors = &FormErrors::new(result.as_ref().err());
    let content = html! {
        @if let Ok(findings) = &result { (findings) }
        @if let Some(form) = sent { (destination::lost_secrets_note(form)) }
        (errors.above(settings_form::show(context, subscription, sent, errors)))
        (danger_zone(context, subscription))
    };

    Ok(Response {
        status,
        ..page(context, subscription, Tab::Settings, content)
    })
}

fn danger_zone(context: &RequestContext, subscription: &Subscription) -> Markup {
    let action = |name: &str| format!("/push/{}/{name}", subscription.id);

    html! {
        h2 { "Danger zone" }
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

    let changes = match settings_form::changes(&form, &subscription.settings) {
        Ok(changes) => changes,
        Err(error) => return view(&context, &subscription, Some(&form), Err(error)),
    };

    let entered = settings_form::apply_form(&form, &subscription.settings);
    let overtaking = ordering::overtaking_warning(&subscription, &entered);
    if overtaking.is_some() && !form.flag(settings_form::ALLOW_OVERTAKING) {
        // The form shows the warning, and asks.
        let result = check(&context, &changes).await.map(|()| html! {});
        return view(&context, &subscription, Some(&form), result);
    }

    let mut result = change_settings(&context, &changes).await;
    if let Ok(saved) = &mut result {
        saved
            .warnings
            .retain(|warning| Some(warning) != overtaking.as_ref());
    }

    match result {
        Ok(saved) if !saved.warnings.is_empty() || saved.key_preview.is_some() => {
            let findings = html! {
                @if saved.warnings.is_empty() { p.note role="status" { "Saved." } }
                (saved_warnings(&saved.warnings))
                (filter_preview::keys(saved.key_preview.as_ref()))
            };
            view(&context, &saved.subscription, None, Ok(findings))
        }
        Ok(_) => Ok(Response::see_other(format!(
            "/push/{}/settings?done=changed",
            subscription.id
        ))),
        Err(error) => view(&context, &subscription, Some(&form), Err(error)),
    }
}

/// Applies the filter and the ordering key to the newest events, and saves nothing.
pub async fn try_filter(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let form = context.form()?;
    let entered = settings_form::apply_form(&form, &subscription.settings);
    let result = previews(&context, &subscription.source, &entered).await;

    // The button beside the status sends no settings.
    let has_settings = form.names().any(|name| name != "csrf_token");
    let sent = if has_settings { Some(&form) } else { None };
    view(&context, &subscription, sent, result)
}

async fn previews(
    context: &RequestContext,
    source: &str,
    entered: &SubscriptionSettings,
) -> Result<Markup, Error> {
    let match_all = Value::Object(Map::new());
    let filter = Filter::try_from(entered.r#where.as_ref().unwrap_or(&match_all))
        .map_err(|errors| Error::invalid_field("where", errors))?;
    if let Some(key) = &entered.ordering_key {
        key.check().map_err(|error| error.within("ordering_key"))?;
    }

    let matches = filter::preview(context, source, filter, DEFAULT_EVENTS).await?;
    let keys = ordering::try_keys(context, source, entered).await;
    Ok(html! {
        (filter_preview::show(source, &matches))
        (filter_preview::keys(keys.preview.as_ref()))
        @for warning in &keys.warnings {
            p.note.wait { (sentence(warning)) }
        }
    })
}
