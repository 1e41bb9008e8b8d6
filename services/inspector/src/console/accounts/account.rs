//! The account of the signed-in user.

use super::tokens::{TokenList, confirm_revoke_in, create_in, form_page, table};
use crate::accounts::api::tokens::page as read_tokens;
use crate::accounts::password::NO_PASSWORD_HASH;
use crate::accounts::store::sessions::SessionRow;
use crate::accounts::{store, tokens, users};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, shares_cookies};
use crate::ui::confirm::{self, Confirmation};
use crate::ui::fields::{Field, button};
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::{csrf, error_note, page_with};
use crate::ui::wording::time_ago;
use hooks_inspector_api::accounts::{TokenOwner, TokenQuery, User};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use maud::{Html, html};
use uuid::Uuid;

/// Substrings of a `User-Agent` header, and the browser that each one identifies. The first match
/// wins, so the order matters: Edge's header also contains `Chrome/` and `Safari/`.
const BROWSERS: &[(&str, &str)] = &[
    ("Edg/", "Edge"),
    ("OPR/", "Opera"),
    ("Firefox/", "Firefox"),
    ("Chrome/", "Chrome"),
    ("Safari/", "Safari"),
];
/// Like [`BROWSERS`], for operating systems.
const SYSTEMS: &[(&str, &str)] = &[
    ("iPhone", "iPhone"),
    ("iPad", "iPad"),
    ("Android", "Android"),
    ("Windows", "Windows"),
    ("Mac OS X", "macOS"),
    ("Linux", "Linux"),
];

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    if context.query.raw("new").is_some() {
        return Ok(form_page(
            &context,
            TokenList::Personal,
            &Pairs::default(),
            None,
        ));
    }
    view(&context, None, None).await
}

/// Renders the account page. `password_error` comes from the form that changes the password, and
/// `connect_error` from the form that connects single sign-on.
pub(super) async fn view(
    context: &RequestContext,
    password_error: Option<&Error>,
    connect_error: Option<&Error>,
) -> Result<Response, Error> {
    let me = context.user()?;
    let query = TokenQuery {
        owner: Some(TokenOwner::User(me.id)),
        ..context.query.deserialize()?
    };
    let token_page = read_tokens(context, query).await?;

    let db = context.connection().await?;
    let mut sessions = store::sessions::list(&db, me.id).await?;
    let current_session = context.caller.session_id();
    if let Some(index) = sessions
        .iter()
        .position(|row| current_session == Some(row.id))
    {
        let this_browser = sessions.remove(index);
        sessions.insert(0, this_browser);
    }

    let credentials = store::users::by_email(&db, &me.email).await?;
    let has_password = credentials.is_some_and(|row| row.password_hash != NO_PASSWORD_HASH);
    let issuer = store::oidc::issuer(&db, me.id).await?;
    drop(db);

    let content = html! {
        (profile(me))

        div.head { h2 { "Tokens" } div.buttons { a.button href="/me?new" { "New token" } } }
        (table(&token_page.items, None, "/me/tokens"))

        h2 { "Sessions" }
        (session_table(&sessions, current_session))

        @if let Some(issuer) = &issuer {
            h2 { "Single sign-on" }
            @if let Some(error) = password_error.or(connect_error) { (error_note(error)) }
            p {
                "Connected to " code { (issuer) }
                ". Sign in there regularly to keep your tokens working."
            }
        } @else if let Some(oidc) = &context.state.config.inspector.oidc {
            h2 { "Single sign-on" }
            @if shares_cookies(&oidc.redirect_url, &context.incoming.host) {
                (connect_form(context, &oidc.provider_name(), has_password, connect_error))
            } @else {
                p { a.button href=(format!("{}/me", oidc.base_url())) { "Connect single sign-on" } }
            }
        }

        @if issuer.is_none() {
            h2 id="password" { "Password" }
            (password_form(context, has_password, password_error))
        }
    };

    let sign_out = button(context, "/logout", "Sign out", "");
    Ok(page_with(
        context,
        TokenList::Personal.title(),
        sign_out,
        content,
    ))
}

fn profile(user: &User) -> Html {
    html! { div.card { dl.facts {
        dt { "Name" } dd { (user.name) }
        dt { "Email" } dd { (user.email) }
        dt { "Role" } dd { (super::users::role_name(user.role)) }
        dt { "Sources" }
        dd {
            @if user.is_admin() { "All" }
            @else if user.sources.is_empty() { "None" }
            @else { (user.sources.join(", ")) }
        }
    } } }
}

fn connect_form(
    context: &RequestContext,
    provider: &str,
    has_password: bool,
    error: Option<&Error>,
) -> Html {
    let errors = &FormErrors::new(context, error);
    let form = html! { form.card.stack method="post" action="/me/oidc" {
        (csrf(&context.caller))
        p { "Sign in with " (provider) " instead of a password. Your other sessions end." }
        @if has_password { (current_password("password", "Your password", errors)) }
        div.buttons { button { "Connect single sign-on" } }
    } };
    errors.render_above(form)
}

fn password_form(context: &RequestContext, has_password: bool, error: Option<&Error>) -> Html {
    let errors = &FormErrors::new(context, error).rename("password", "current_password");
    let form = html! { form.card.stack method="post" action="/me/password" {
        (csrf(&context.caller))
        @if has_password { (current_password("current_password", "Current password", errors)) }
        (Field::new("new_password", "New password")
            .hint("At least 12 characters. Your other sessions end.")
            .kind("password")
            .autocomplete("new-password")
            .min_length(12)
            .required()
            .input(errors))
        div.buttons { button { @if has_password { "Change password" } @else { "Set password" } } }
    } };
    errors.render_above(form)
}

fn current_password(name: &str, label: &str, errors: &FormErrors) -> Html {
    Field::new(name, label)
        .kind("password")
        .autocomplete("current-password")
        .required()
        .input(errors)
}

fn session_table(sessions: &[SessionRow], current_session: Option<Uuid>) -> Html {
    html! { div.card.scroll { table.records {
        thead {
            tr {
                th { "Browser" } th { "IP address" } th { "Last used" }
                th { span.sr { "Sign out" } }
            }
        }
        tbody { @for session in sessions { tr {
            td.wrap title=(session.user_agent) { (browser_name(&session.user_agent)) }
            td { @if let Some(address) = session.address { (address) } }
            td data-l="last used" {
                @if current_session == Some(session.id) { "now" } @else {
                    (time_ago(session.last_used_at))
                }
            }
            td.act {
                @if current_session == Some(session.id) { span.badge { "this browser" } }
                @else {
                    @let path = format!("/me/sessions/{}/end", session.id);
                    (confirm::link(&path, "Sign out", "button small"))
                }
            }
        } } }
    } } }
}

/// The browser and the system in a `User-Agent` header, such as "Firefox on Linux".
fn browser_name(agent: &str) -> String {
    if agent.is_empty() {
        return "Unknown".to_owned();
    }

    if let Some(browser) = find_name(agent, BROWSERS)
        && let Some(system) = find_name(agent, SYSTEMS)
    {
        return format!("{browser} on {system}");
    }
    agent.to_owned()
}

fn find_name(agent: &str, names: &[(&str, &'static str)]) -> Option<&'static str> {
    let (_, name) = names.iter().find(|(part, _)| agent.contains(part))?;
    Some(name)
}

pub(crate) async fn create_token(context: RequestContext) -> Result<Response, Error> {
    create_in(&context, TokenList::Personal).await
}

/// Asks before one of the caller's tokens is revoked.
pub(crate) async fn confirm_revoke_token(context: RequestContext) -> Result<Response, Error> {
    confirm_revoke_in(&context, TokenList::Personal).await
}

pub(crate) async fn revoke_token(context: RequestContext) -> Result<Response, Error> {
    let owner = context.user()?.id;
    let id = context.uuid("id", "token")?;

    if !tokens::revoke(&context, id, Some(owner)).await? {
        return Err(Error::NotFound("token"));
    }
    Ok(Response::see_other("/me?done=revoked"))
}

pub(crate) async fn password(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let current_password = form.get("current_password").unwrap_or_default();
    let new_password = form.get("new_password").unwrap_or_default();

    match users::change_own_password(&context, current_password, new_password).await {
        Ok(()) => Ok(Response::see_other("/me?done=changed")),
        Err(error) if error.is_client_error() => {
            let page = view(&context, Some(&error), None).await?;
            Ok(page.with_status(error.status()))
        }
        Err(error) => Err(error),
    }
}

/// Asks before one of the caller's browsers is signed out.
pub(crate) async fn confirm_end_session(context: RequestContext) -> Result<Response, Error> {
    let owner = context.user()?.id;
    let id = context.uuid("id", "session")?;
    let sessions = store::sessions::list(&*context.connection().await?, owner).await?;
    let session = sessions
        .iter()
        .find(|session| session.id == id)
        .ok_or(Error::NotFound("session"))?;

    let confirmation = Confirmation {
        question: "Sign out that browser?".to_owned(),
        consequence: html! { "Whoever uses it has to sign in again." },
        facts: vec![
            ("Browser", html! { (browser_name(&session.user_agent)) }),
            ("Last used", time_ago(session.last_used_at)),
        ],
        action: format!("/me/sessions/{id}/end"),
        back: "/me".to_owned(),
        button: Some("Sign out browser".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

pub(crate) async fn end_session(context: RequestContext) -> Result<Response, Error> {
    let id = context.uuid("id", "session")?;
    let owner = context.user()?.id;

    let db = context.connection().await?;
    if !store::sessions::delete(&db, id, Some(owner)).await? {
        return Err(Error::NotFound("session"));
    }

    let entry = AuditEntry::new(AuditAction::SessionDelete, format!("session:{id}"));
    record(&db, &context.actor(), entry).await?;
    Ok(Response::see_other("/me?done=ended"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn browsers_have_short_names() {
        let chrome = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) \
                      Chrome/120.0 Safari/537.36";
        let edge =
            "Mozilla/5.0 (Windows NT 10.0) AppleWebKit/537.36 Chrome/120.0 Safari/537.36 Edg/120.0";

        assert_eq!(
            [chrome, edge, "curl/8", ""].map(browser_name),
            ["Chrome on Linux", "Edge on Windows", "curl/8", "Unknown"]
        );
    }
}
