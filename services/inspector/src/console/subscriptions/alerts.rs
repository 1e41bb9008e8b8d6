//! "Set up alerts": subscribes a URL to the relay's own events, and sends it a test.

use super::destination;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::api::subscriptions::{create_subscription, parse_new_subscription};
use crate::push::{subscriptions, test_requests};
use crate::ui::fields::Field;
use crate::ui::fields::MAX_URL_LENGTH;
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::layout::{csrf, detail};
use crate::ui::links::{SUBSCRIPTIONS, new_subscription_path};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::push::{Subscription, complete_url};
use hooks_inspector_api::sources::Source;
use hooks_push_api::alerts::AlertFormat;
use maud::{Html, html};
use serde_json::Map;

/// The name that the new subscription gets unless it is taken. The guide uses the same name.
const NAME: &str = "alerts";

/// A hint that links administrators to the form, as long as no subscription receives alerts.
pub fn offer(context: &RequestContext, sources: &[Source]) -> Html {
    let is_missing = !sources
        .iter()
        .any(|source| source.name == SYSTEM_SOURCE && source.subscriptions > 0);

    html! { @if is_missing && context.caller.is_admin() {
        p.hint id="no-alerts" {
            "No alert is sent when something fails. " a href="/subscriptions?alerts" { "Set up alerts" } "."
        }
    } }
}

/// Renders the choice of the format in which alerts are sent.
pub fn format_field(chosen: &str, errors: &FormErrors) -> Html {
    let formats = AlertFormat::ALL.map(|format| (format.as_str(), format.title()));
    Field::new("format", "Format")
        .hint("Choose Slack for your own Mattermost or Rocket.Chat server.")
        .value(chosen)
        .select(&formats, errors)
}

/// Renders the form, with what was entered and why it was rejected.
pub fn page(context: &RequestContext, form: &Pairs, error: Option<&Error>) -> Response {
    let errors = &FormErrors::new(context, error);
    let hint = "Create an incoming webhook in Slack, Discord, Teams, Google Chat or another chat, \
                and paste its URL.";

    let content = html! {
        form.card.stack method="post" action="/subscriptions?alerts" {
            (csrf(&context.caller))
            (Field::new("url", "Webhook URL")
                .hint(hint)
                .input_mode("url")
                .masking(destination::mask_user)
                .max_length(MAX_URL_LENGTH)
                .required()
                .input(errors))
            (format_field(form.get("format").unwrap_or_default(), errors))
            div.buttons { button.primary { "Save and send test" } a.button href="/" { "Back" } }
        }
        p.hint {
            "If your receiver needs credentials, a script or the signing secret, "
            a href=(new_subscription_path(SYSTEM_SOURCE)) { "use the full form" } "."
        }
    };

    detail(
        context,
        SUBSCRIPTIONS,
        "Set up alerts",
        errors.render_above(content),
    )
}

/// Creates the subscription, and leads to the result of its test.
pub(crate) async fn create(context: &RequestContext, form: &Pairs) -> Result<Response, Error> {
    let id = match subscribe(context, form).await {
        Ok(subscription) => subscription.id,
        Err(error) => return form_again(error, |error| page(context, form, Some(error))),
    };

    let test = test_requests::request(&*context.connection().await?, &context.actor(), &id).await?;
    Ok(Response::see_other(format!(
        "/subscriptions/{id}/tests/{test}"
    )))
}

async fn subscribe(context: &RequestContext, form: &Pairs) -> Result<Subscription, Error> {
    let source_with_name = subscriptions::source_of(&*context.connection().await?, NAME).await?;

    let mut fields = Map::new();
    fields.insert("source".to_owned(), SYSTEM_SOURCE.into());
    // Order alerts by subject, so that after an outage of the chat service, "resolved" can't arrive
    // before the alert itself. `ordered` would do that too, but then one message that the chat
    // rejects would hold back all others.
    fields.insert("ordering_key".to_owned(), "subject".into());
    if source_with_name.is_none() {
        fields.insert("name".to_owned(), NAME.into());
    }
    if let Some(url) = form.get("url") {
        fields.insert("url".to_owned(), complete_url(url.trim()).into());
    }
    if let Some(format) = form.get("format") {
        fields.insert("format".to_owned(), format.into());
    }

    let new = parse_new_subscription(context, fields)?;
    let (subscription, _secret) = create_subscription(context, &new).await?;
    Ok(subscription)
}
