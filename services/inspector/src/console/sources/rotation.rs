//! Rotates the secret of a managed source.

use super::secret_form::{self, SecretOptions};
use super::setup::{self, Baseline};
use super::{path, settings_path};
use crate::console::parts::source_tile::provider_name;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::sources::api::sources::describe;
use crate::sources::managed;
use crate::ui::confirm::{self, Confirmation};
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::icons::icon;
use crate::ui::wording::date_and_age;
use hooks_inspector_api::sources::{Source, SourceStatus};
use maud::{Html, html};

/// The row of the settings page that offers to rotate the secret. If the source has no secret yet,
/// the row links to the setup guide instead.
pub fn option(source: &Source) -> Html {
    let here = path(&source.name);
    if source.status == SourceStatus::NeedsSecret {
        return html! { div.option {
            span { b { "No secret is set" } span.quiet { "Webhooks are rejected until you set one." } }
            a.button href={ (here) "/setup" } { (icon("key")) "Set the secret" }
        } };
    }

    html! { div.option {
        span {
            b { "A secret is set" }
            @if let Some(until) = source.previous_secret_expires_at {
                span.quiet { "The previous one also works until " (date_and_age(until)) "." }
            }
        }
        (confirm::link(&format!("{here}/rotate"), html! { (icon("key")) "Rotate" }, "button"))
    } }
}

/// Asks for the new secret.
pub(crate) async fn confirm(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    Ok(match SecretOptions::of(&context, &source) {
        Some(options) => page(&context, &source, options, None),
        None => Response::see_other(path(&source.name)),
    })
}

/// Saves the secret, and goes on to the setup guide, which shows whether the next request is
/// accepted.
pub(crate) async fn rotate(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let baseline = Baseline::now(&context, &source).await?;
    let secret = secret_form::read(&context.form()?);

    match managed::set_secret(&context, &source.name, secret).await {
        Ok(changed) => setup::after_change(&context, changed, baseline, "secret_saved").await,
        Err(error) => match SecretOptions::of(&context, &source) {
            Some(options) => {
                form_again(error, |error| page(&context, &source, options, Some(error)))
            }
            None => Err(error),
        },
    }
}

fn page(
    context: &RequestContext,
    source: &Source,
    options: SecretOptions,
    error: Option<&Error>,
) -> Response {
    let name = &source.name;
    let provider = provider_name(source).unwrap_or("your provider");
    let errors = FormErrors::new(context, error).rename("secrets", "secret");
    let fields = secret_form::fields(source, options, &errors);

    let confirmation = Confirmation {
        question: format!("Rotate the secret of {name}?"),
        consequence: html! {
            @if options.can_generate { "Paste or generate the new secret, and then enter it at " (provider) "." }
            @else { "Create the new secret at " (provider) ", and paste it here." }
        },
        fields: errors.render_above(fields),
        action: format!("{}/rotate", path(name)),
        back: settings_path(name),
        button: Some("Rotate secret".to_owned()),
        second_button: secret_form::generate_button(options, "large"),
        ..Confirmation::default()
    };
    confirmation.respond(context)
}
