//! Signing in, signing up, and signing in to the command line.

use crate::accounts::session::{self, SignedIn, sign_in as begin_session, sign_out as end_session};
use crate::accounts::signup::{Signup, check_not_ended, means_ended, sign_up as create_user};
use crate::accounts::tokens::may_grant_scope;
use crate::accounts::{device, login_link, store};
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode, shares_cookies};
use crate::ui::fields::{Field, check, copyable};
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::layout::{anonymous_page, csrf, error_note, page};
use crate::ui::wording::time_ago;
use hooks_inspector_api::shell::quoted;
use maud::{Html, html};

/// The path to redirect to after signing in. Anything but a path within the inspector becomes `/`,
/// so that a crafted link can't send the user to another site.
pub(super) fn safe_next(next: Option<&str>) -> &str {
    let Some(path) = next else { return "/" };

    let is_local = path.starts_with('/') && !path.starts_with("//");
    let has_unsafe_character = path.contains('\\') || path.chars().any(char::is_control);
    // `..` could lead out of the path prefix in `public_url`.
    let decoded_path = path.to_ascii_lowercase().replace("%2e", ".");
    let has_parent_segment = decoded_path.split(['/', '?', '#']).any(|part| part == "..");

    if !is_local || has_unsafe_character || has_parent_segment {
        return "/";
    }
    path
}

/// The button for single sign-on, if that is configured. The sign-in needs a cookie on the host of
/// `redirect_url`, so on any other host the button is a link to `page` on that host.
fn provider_form(context: &RequestContext, page: &str, fields: Html) -> Html {
    let Some(oidc) = &context.state.config.inspector.oidc else {
        return html! {};
    };

    let label = format!("Sign in with {}", oidc.provider_name());
    html! {
        @if shares_cookies(&oidc.redirect_url, &context.incoming.host) {
            form.stack.card method="post" action="/login/oidc" { (fields) button.primary { (label) } }
        } @else {
            div.card { a.button.primary href=(format!("{}{page}", oidc.base_url())) { (label) } }
        }
    }
}

fn login_form(context: &RequestContext, next: &str, email: &str, error: Option<&Error>) -> Html {
    let errors = &FormErrors::default();
    let here = format!("/login?next={}", encode(next));

    html! {
        // The error is not attached to a field, so that it doesn't reveal whether the email address
        // or the password was wrong.
        @if let Some(error) = error { (error_note(error)) }
        (provider_form(context, &here, html! { input type="hidden" name="next" value=(next); }))
        @if !context.state.config.inspector.requires_oidc() {
            form.stack.card method="post" action="/login" {
                input type="hidden" name="next" value=(next);
                (Field::new("email", "Email")
                    .kind("email")
                    .value(email)
                    .autocomplete("username")
                    .required()
                    .autofocus()
                    .input(errors))
                (Field::new("password", "Password")
                    .kind("password")
                    .autocomplete("current-password")
                    .required()
                    .input(errors))
                button.primary { "Sign in" }
            }
        }
        @if offers_link(context) { h2 { "No password?" } (link_hint(context)) }
        @else { p.quiet {
            "No account? Ask an administrator for an invite. " a href="/signup" { "Use an invite" }
        } }
    }
}

/// Shows the sign-in form, which posts to [`sign_in`].
pub(crate) async fn login(context: RequestContext) -> Result<Response, Error> {
    let next = safe_next(context.query.get("next"));
    if context.caller.browser.is_some() {
        return Ok(Response::see_other(next));
    }

    // If the database is unavailable, show the form anyway. Submitting it then reports the outage.
    let has_accounts = match context.connection().await {
        Ok(db) => store::users::any(&db).await.unwrap_or(true),
        Err(_) => true,
    };
    if !has_accounts {
        let content = first_account_instructions(&context);
        return Ok(anonymous_page(200, "Create the first account", content));
    }

    let form = login_form(&context, next, "", None);
    Ok(anonymous_page(200, "Sign in", form))
}

/// Explains how to create the first account.
///
/// Only somebody with access to the server can create the first administrator, so there is no form.
fn first_account_instructions(context: &RequestContext) -> Html {
    let url = quoted(&context.incoming.base_url(&context.state));
    let init_command = format!("HOOKS_INSPECTOR={url} hooksctl admin init");
    let invite_command =
        format!("HOOKS_INSPECTOR={url} HOOKS_TOKEN=TOKEN hooksctl users invites add --role admin");

    html! {
        div.card {
            @if offers_link(context) { (link_hint(context)) }
            @else {
                p { "With the all-in-one image, open the link in the container's log." }
                p {
                    "Otherwise, set " code { "HOOKS_DATABASE_URL" }
                    " to the database of the relay, run this, and open the link that it prints:"
                }
                div.command { (copyable("init", &init_command)) }
                details {
                    summary { "No access to the database?" }
                    p { "Use the bootstrap token with which " code { "hooksctl migrate" } " ran:" }
                    div.command { (copyable("bootstrap", &invite_command)) }
                }
            }
        }
        p.quiet { "Have an invite? " a href="/signup" { "Create your account" } }
    }
}

pub(crate) async fn sign_in(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let next = safe_next(form.get("next"));
    let email = form.get("email").unwrap_or_default();
    let password = form.get("password").unwrap_or_default();
    let old_session = context.caller.session_id();

    // PostgreSQL rejects text with NUL.
    let result = if email.contains('\0') {
        Err(Error::BadCredentials)
    } else {
        begin_session(
            &context.state,
            &context.incoming,
            old_session,
            email,
            password,
        )
        .await
    };

    match result {
        Ok(signed_in) => Ok(continue_to(next, signed_in)),
        Err(error @ (Error::BadCredentials | Error::Forbidden(_) | Error::RateLimited(_))) => {
            let form = login_form(&context, next, email, Some(&error));
            Ok(anonymous_page(error.status(), "Sign in", form))
        }
        Err(error) => Err(error),
    }
}

/// Sets the cookies of a sign-in, and redirects.
pub(super) fn continue_to(next: &str, signed_in: SignedIn) -> Response {
    Response::see_other(next)
        .with_header("Set-Cookie", signed_in.session_cookie)
        .with_header("Set-Cookie", signed_in.browser_cookie)
}

/// Whether this inspector accepts the sign-in links of `hooksctl dev`.
fn offers_link(context: &RequestContext) -> bool {
    context.state.dev.is_some() && !context.state.config.inspector.requires_oidc()
}

/// Explains how to sign in to an inspector that `hooksctl dev` has started.
fn link_hint(context: &RequestContext) -> Html {
    let in_compose = context.state.dev.as_ref().is_some_and(|dev| dev.in_compose);
    let start = if in_compose {
        "docker compose up"
    } else {
        "hooksctl dev"
    };
    let open = if in_compose {
        "docker compose run --rm hooksctl open"
    } else {
        "hooksctl open"
    };

    html! {
        p {
            "Run this in the folder where you started " code { (start) }
            ". It prints a link that signs you in."
        }
        div.command { (copyable("open", open)) }
    }
}

/// The page that a single-use sign-in link from `hooksctl dev` opens. It only shows a "Sign in"
/// button.
///
/// Opening the page doesn't use up the link, because browsers and chat programs prefetch links.
pub(crate) async fn enter(context: RequestContext) -> Result<Response, Error> {
    let code = context.query.get("code").unwrap_or_default();

    let response = if login_link::is_open(&context.state, &context.incoming, code)? {
        anonymous_page(200, "Sign in", link_form(code))
    } else if context.caller.browser.is_some() {
        Response::see_other("/")
    } else {
        expired_link_page(&context)
    };
    Ok(without_referrer(response))
}

fn link_form(code: &str) -> Html {
    html! {
        form.stack.card method="post" action="/enter" {
            input type="hidden" name="code" value=(code);
            button.primary autofocus { "Sign in" }
        }
        p.quiet { "The link works once." }
    }
}

pub(crate) async fn use_link(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;

    let code = form.get("code").unwrap_or_default();
    let old_session = context.caller.session_id();

    let response =
        match login_link::sign_in(&context.state, &context.incoming, old_session, code).await? {
            Some(signed_in) => continue_to("/", signed_in),
            None => expired_link_page(&context),
        };
    Ok(without_referrer(response))
}

fn expired_link_page(context: &RequestContext) -> Response {
    anonymous_page(
        410,
        "This link has ended",
        html! { p { "It was used, or is older than ten minutes." } (link_hint(context)) },
    )
}

/// Keeps browsers from passing on the address of a page, because it contains a secret code.
pub(super) fn without_referrer(response: Response) -> Response {
    response.with_header("Referrer-Policy", "no-referrer")
}

pub(crate) async fn sign_out(context: RequestContext) -> Result<Response, Error> {
    let cookie = end_session(&context.state, &context.incoming, &context.caller).await?;
    Ok(Response::see_other("/login").with_header("Set-Cookie", cookie))
}

fn invite_field(code: &str) -> Html {
    html! {
        @if code.is_empty() {
            label { "Invite code" input name="code" required autocomplete="off"; }
        }
        @else { input type="hidden" name="code" value=(code); }
    }
}

fn signup_form(
    context: &RequestContext,
    code: &str,
    email: &str,
    name: &str,
    error: Option<&Error>,
) -> Html {
    let errors = &FormErrors::new(context, error).rename("new_password", "password");
    let forms = html! {
        (provider_form(context, &format!("/signup?code={}", encode(code)), invite_field(code)))
        @if !context.state.config.inspector.requires_oidc() {
            form.stack.card method="post" action="/signup" {
                (Field::new("code", "Invite code").value(code).required().input(errors))
                (Field::new("email", "Email")
                    .kind("email")
                    .value(email)
                    .autocomplete("username")
                    .required()
                    .input(errors))
                (Field::new("name", "Name")
                    .value(name)
                    .autocomplete("name")
                    .max_length(200)
                    .required()
                    .input(errors))
                (Field::new("password", "Password (at least 12 characters)")
                    .kind("password")
                    .autocomplete("new-password")
                    .min_length(12)
                    .required()
                    .input(errors))
                button.primary { "Create account" }
            }
        }
    };

    errors.render_above(forms)
}

/// Shows the form that creates an account from an invite, which posts to [`sign_up`].
pub(crate) async fn signup(context: RequestContext) -> Result<Response, Error> {
    let code = context.query.get("code").unwrap_or_default();
    if let Err(error) = check_not_ended(&context.state, code).await {
        return form_again(error, ended_invite_page);
    }

    if context.query.has("connect") {
        let here = format!("/signup?connect=1&code={}", encode(code));
        let form = provider_form(&context, &here, invite_field(code));
        return Ok(anonymous_page(200, "Connect your account", form));
    }

    let form = signup_form(&context, code, "", "", None);
    Ok(anonymous_page(200, "Create your account", form))
}

/// Says that an invite is used, expired or revoked. No input can repair that, so there is no form.
fn ended_invite_page(error: &Error) -> Response {
    let content = html! {
        (error_note(error))
        p { "If you have an account, " a href="/login" { "sign in" } "." }
    };
    anonymous_page(error.status(), "This invite has ended", content)
}

pub(crate) async fn sign_up(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let field = |name: &str| form.get(name).unwrap_or_default();
    let signup = Signup {
        code: field("code"),
        email: field("email"),
        name: field("name"),
        password: field("password"),
    };

    match create_user(&context.state, &context.incoming, &signup).await {
        Ok(user) => {
            // Begin the session directly. Signing in with the password could be rate limited,
            // because somebody else may have used up the attempts for this email or IP address.
            let db = context.connection().await?;
            let signed_in =
                session::begin(&context.state, &db, &context.incoming, None, user).await?;
            Ok(continue_to("/", signed_in))
        }
        Err(error) if means_ended(&error) => Ok(ended_invite_page(&error)),
        Err(error) => form_again(error, |error| {
            let content = signup_form(
                &context,
                signup.code,
                signup.email,
                signup.name,
                Some(error),
            );
            anonymous_page(error.status(), "Create your account", content)
        }),
    }
}

const DEVICE_TITLE: &str = "Sign in to the command line";

/// The browser's side of `hooksctl login`. It asks for the code that the command has printed, and
/// then shows the *pairing* with that code: which computer requests which access.
pub(crate) async fn device(context: RequestContext) -> Result<Response, Error> {
    let code = device::normalize_code(context.query.get("user_code").unwrap_or_default());

    if context.query.has("done") {
        let content = html! { p.quiet { "You can close this page." } };
        return Ok(page(&context, DEVICE_TITLE, content));
    }
    if code.is_empty() {
        return Ok(page(&context, DEVICE_TITLE, code_form("", None)));
    }

    let content = match device::require_pending(find_pairing(&context, &code).await?) {
        Ok(pairing) => {
            pairing_form(&context, &code, &pairing, &pairing.requested_scopes, None).await?
        }
        Err(error) => code_form(&code, Some(&error)),
    };
    Ok(page(&context, DEVICE_TITLE, content))
}

async fn find_pairing(
    context: &RequestContext,
    code: &str,
) -> Result<Option<store::pairings::Pairing>, Error> {
    Ok(store::pairings::by_code(&*context.connection().await?, code).await?)
}

fn code_form(code: &str, error: Option<&Error>) -> Html {
    let error = error.map(|error| Error::invalid_field("user_code", error));
    let errors = &FormErrors::without_input(error.as_ref());

    let form = html! {
        p.quiet { "Run " code { "hooksctl login" } " on your computer. It shows a code." }
        form.card.stack method="get" action="/device" {
            (Field::new("user_code", "Code from the command line")
                .value(code)
                .placeholder("ABCD-2345")
                .required()
                .autofocus()
                .input(errors))
            div.buttons { button.primary { "Continue" } }
        }
    };
    errors.render_above(form)
}

async fn pairing_form(
    context: &RequestContext,
    code: &str,
    pairing: &store::pairings::Pairing,
    granted_scopes: &[String],
    error: Option<&Error>,
) -> Result<Html, Error> {
    let user = context.user()?;
    // A user of single sign-on has no password to confirm.
    let issuer = store::oidc::issuer(&*context.connection().await?, user.id).await?;
    let asks_for_password = issuer.is_none();

    let may_grant = |scope: &str| may_grant_scope(user, scope);
    let errors = &FormErrors::new(context, error);

    let form = html! {
        p.note {
            "Continue only if you started " code { "hooksctl login" } " yourself and it shows "
            strong { (code) } "."
        }
        form.stack.card method="post" action="/device" {
            (csrf(&context.caller))
            input type="hidden" name="user_code" value=(code);
            dl.facts {
                dt { "IP address" }
                dd {
                    @match pairing.address { Some(address) => { (address) }, None => { "unknown" } }
                }
                dt { "Program" } dd { (pairing.user_agent) }
                dt { "Requested" } dd { (time_ago(pairing.created_at)) }
            }
            (Field::new("granted_scopes", "Access").group(errors, html! {
                @for scope in pairing.requested_scopes.iter().filter(|scope| may_grant(scope)) {
                    @let is_granted = granted_scopes.contains(scope);
                    @let hint = super::tokens::scope_hint(scope);
                    (check("checkbox", "granted_scopes", scope, scope, hint, is_granted))
                }
            }))
            @if asks_for_password {
                (Field::new("password", "Your password")
                    .kind("password")
                    .autocomplete("current-password")
                    .input(errors))
            }
            div.buttons {
                button.primary name="action" value="approve" { "Allow" }
                button name="action" value="deny" { "Deny" }
            }
        }
    };
    Ok(errors.render_above(form))
}

/// Approves or denies a pairing. If the input is rejected, shows the form again with the error.
pub(crate) async fn decide_device(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let code = device::normalize_code(form.get("user_code").unwrap_or_default());
    if form.get("action") == Some("deny") {
        device::deny(&context.state, &context.incoming, &context.caller, &code).await?;
        return Ok(Response::see_other("/device?done=denied"));
    }

    let granted_scopes: Vec<String> = form.all("granted_scopes").map(str::to_owned).collect();
    let password = form.get("password").unwrap_or_default();
    let approval = device::approve(
        &context.state,
        &context.incoming,
        &context.caller,
        &code,
        password,
        &granted_scopes,
    )
    .await;
    let error = match approval {
        Ok(()) => return Ok(Response::see_other("/device?done=approved")),
        Err(error) if error.is_client_error() => error,
        Err(error) => return Err(error),
    };

    let pairing = device::require_pending(find_pairing(&context, &code).await?);
    let content = match pairing {
        Ok(pairing) => {
            pairing_form(&context, &code, &pairing, &granted_scopes, Some(&error)).await?
        }
        Err(_) => code_form(&code, Some(&error)),
    };
    Ok(page(&context, DEVICE_TITLE, content).with_status(error.status()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sign_in_leads_nowhere_but_here() {
        assert_eq!(safe_next(Some("/events?source=a")), "/events?source=a");

        for bad in [
            "//evil.com",
            "/\\evil.com",
            "https://evil.com",
            "evil",
            "/\t/evil.com",
            "/\nx",
            "",
        ] {
            assert_eq!(safe_next(Some(bad)), "/", "{bad:?}");
        }
    }
}
