//! The administrators' list of all tokens. The account page reuses its table and form.

use crate::accounts::api::tokens::page as read_page;
use crate::accounts::store::ANY_OWNER;
use crate::accounts::{store, tokens};
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, encode};
use crate::ui::confirm::Confirmation;
use crate::ui::fields::{Field, check, copyable, paging};
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::layout::{csrf, detail, page_with};
use crate::ui::wording::{Tone, status, time_ago, time_ago_or};
use hooks_core::secrets::token::{
    ACCOUNT_SCOPE, ADMIN_SCOPE, CREDENTIALS_SCOPE, OPERATOR_SCOPE, is_reserved_scope,
};
use hooks_inspector_api::TokenKind;
use hooks_inspector_api::accounts::{CreatedToken, NewToken, Token, credential_in_body_warning};
use maud::{Html, html};
use std::collections::HashMap;
use uuid::Uuid;

/// The maximum number of users that are read to show the email addresses of token owners. Any
/// further owners appear by their id.
const MAX_USERS: i64 = 500;
const SECONDS_PER_DAY: i64 = 86_400;
/// The lifetimes that the form offers, in days, with their labels.
const LIFETIMES: [(&str, &str); 5] = [
    ("", "Never"),
    ("7", "In 7 days"),
    ("30", "In 30 days"),
    ("90", "In 90 days"),
    ("365", "In a year"),
];

/// The page on which tokens are listed and created.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenList {
    /// The administrators' list of all tokens. A token that is created there has no owner.
    All,
    /// The caller's account page.
    Personal,
}

impl TokenList {
    pub fn title(self) -> &'static str {
        match self {
            Self::All => "Tokens",
            Self::Personal => "Your account",
        }
    }

    fn path(self) -> &'static str {
        match self {
            Self::All => "/tokens",
            Self::Personal => "/me",
        }
    }

    fn form_action(self) -> &'static str {
        match self {
            Self::All => "/tokens",
            Self::Personal => "/me/tokens",
        }
    }
}

/// The email addresses of token owners, by user id.
pub type Owners = HashMap<Uuid, String>;

pub(crate) async fn list(context: RequestContext) -> Result<Response, Error> {
    if context.query.raw("new").is_some() {
        return Ok(form_page(&context, TokenList::All, &Pairs::default(), None));
    }

    let token_page = read_page(&context, context.query.deserialize()?).await?;
    let users = store::users::list(&*context.connection().await?, None, "", MAX_USERS).await?;
    let owners: Owners = users
        .into_iter()
        .map(|user| (user.id, user.email))
        .collect();

    let includes_ended = context.query.flag("include_revoked");
    let content = html! {
        @if context.query.has("owner") {
            p { "Only the tokens of one owner. " a href="/tokens" { "Show all" } }
        }
        (table(&token_page.items, Some(&owners), "/tokens"))
        (paging(&context, token_page.next.as_deref()))
        p {
            @if includes_ended { a href="/tokens" { "Only valid tokens" } }
            @else { a href="/tokens?include_revoked=1" { "Include expired and revoked" } }
        }
    };

    let actions = html! { a.button.primary href="/tokens?new" { "New token" } };
    Ok(page_with(
        &context,
        TokenList::All.title(),
        actions,
        content,
    ))
}

/// A table of tokens, whose "Revoke" buttons lead to `{path}/{id}/revoke`. `owners` is None on the
/// account page, which has no owner column.
pub fn table(tokens: &[Token], owners: Option<&Owners>, path: &str) -> Html {
    let new_token_path = if owners.is_some() {
        "/tokens?new"
    } else {
        "/me?new"
    };

    html! { div.card.scroll { table.records {
        thead { tr {
            th { "Name" } th { "Type" } th { "Access" }
            @if owners.is_some() { th { "Owner" } }
            th { "Created" } th { "Last used" } th { "Expires" } th { span.sr { "Revoke" } }
        } }
        tbody {
            @for token in tokens { tr {
                td.lead { (token.name) }
                td { (kind_label(token.kind)) }
                td.wrap { (access_text(token.shown_scopes())) }
                @if let Some(owners) = owners { td data-l="owner" { (owner(token, owners)) } }
                td data-l="created" { (time_ago(token.created_at)) }
                td data-l="last used" { (time_ago_or(token.last_used_at, "never")) }
                td data-l="expires" { (time_ago_or(token.expires_at, "never")) }
                td.act { (revoke_button(token, path)) }
            } }
            @if tokens.is_empty() {
                tr { td.none colspan="8" {
                    "No tokens yet. A token gives access to a script or a server. "
                    a.button href=(new_token_path) { "Create a token" }
                } }
            }
        }
    } } }
}

/// The button that revokes a token, or the token's status if it is no longer valid.
fn revoke_button(token: &Token, path: &str) -> Html {
    if token.revoked_at.is_some() {
        return status(Tone::Idle, "Revoked");
    }
    let now = time::OffsetDateTime::now_utc();
    if token.expires_at.is_some_and(|at| at.0 < now) {
        return status(Tone::Idle, "Expired");
    }

    html! {
        a.button.small href=(format!("{path}/{}/revoke", token.id)) data-dialog
            aria-label=(format!("Revoke {}", token.name))
        {
            "Revoke…"
        }
    }
}

/// Says what a token with these scopes may do.
fn access_text(scopes: &[String]) -> String {
    if scopes.is_empty() {
        return "None".to_owned();
    }

    let words = scopes.iter().map(|scope| match scope.as_str() {
        ADMIN_SCOPE => "Administration",
        ACCOUNT_SCOPE => "Acts as its owner, with all their sources",
        OPERATOR_SCOPE => "Retries, cancels and pauses",
        CREDENTIALS_SCOPE => "Sees credentials",
        source => source,
    });
    words.collect::<Vec<_>>().join(" · ")
}

/// Explains a scope to somebody who is about to grant it. A source's name needs no explanation.
pub fn scope_hint(scope: &str) -> &'static str {
    match scope {
        ACCOUNT_SCOPE => {
            "Acts as you: sees all your sources, whichever are selected, and manages your tokens."
        }
        OPERATOR_SCOPE => {
            "Retries and cancels deliveries, and pauses subscriptions, of the sources that it sees."
        }
        CREDENTIALS_SCOPE => {
            "Gets keys and cookies in headers unmasked, and so can send events to sources that use \
             a key."
        }
        ADMIN_SCOPE => "Everything that an administrator may do.",
        _ => "",
    }
}

fn kind_label(kind: TokenKind) -> &'static str {
    match kind {
        TokenKind::Pat => "Personal token",
        TokenKind::Publish => "Publisher",
        TokenKind::Listener => "Listener",
    }
}

fn owner(token: &Token, owners: &Owners) -> Html {
    let Some(id) = token.owner_user_id else {
        return html! { span.quiet { "No owner" } };
    };

    html! { a href=(format!("/tokens?owner={}", encode(&id.to_string()))) {
        @match owners.get(&id) {
            Some(email) => (email),
            None => code { (&id.to_string()[..8]) },
        }
    } }
}

/// The form for a new token. It offers only the sources that the caller may see.
pub fn form_page(
    context: &RequestContext,
    list: TokenList,
    values: &Pairs,
    error: Option<&Error>,
) -> Response {
    let errors = &FormErrors::new(context, error);
    let kind = values.get("kind").unwrap_or("listener");
    let scopes: Vec<&str> = values.all("scopes").collect();

    let content = html! {
        form.card.stack method="post" action=(list.form_action()) {
            (csrf(&context.caller))
            (Field::new("name", "Name")
                .hint("What the token is for, such as the name of a server.")
                .value(values.get("name").unwrap_or_default())
                .max_length(200)
                .required()
                .input(errors))
            (Field::new("kind", "Type").group(errors, kind_choices(context, kind)))
            (Field::new("scopes", "Access").group(errors, scope_boxes(context, &scopes, list)))
            (Field::new("days", "Expires")
                .value(values.get("days").unwrap_or_default())
                .select(&LIFETIMES, errors))
            div.buttons { button.primary { "Create token" } a.button href=(list.path()) { "Back" } }
        }
    };

    detail(
        context,
        (list.title(), list.path()),
        "New token",
        errors.render_above(content),
    )
}

/// Radio buttons for the kinds of token that the caller may create.
fn kind_choices(context: &RequestContext, chosen_kind: &str) -> Html {
    let radio = |kind, label, hint| check("radio", "kind", kind, label, hint, kind == chosen_kind);

    html! {
        (radio("listener", "Listener", "Receives events, for example with hooksctl forward."))
        @if context.caller.is_admin() {
            (radio("publish", "Publisher", "Publishes events of your own application."))
        }
        (radio("pat", "Personal token", "Uses the API and hooksctl."))
    }
}

/// Checkboxes for everything that a token may access.
fn scope_boxes(context: &RequestContext, selection: &[&str], list: TokenList) -> Html {
    let names = match context.caller.visible_sources() {
        VisibleSources::All => context.state.source_names(),
        VisibleSources::Only(names) => names,
    };

    let scope_box = |scope: &str, label: &str| {
        let is_selected = selection.contains(&scope);
        check(
            "checkbox",
            "scopes",
            scope,
            label,
            scope_hint(scope),
            is_selected,
        )
    };

    html! {
        (source_boxes(&names, selection))
        @if list == TokenList::Personal { (scope_box(ACCOUNT_SCOPE, "Your account")) }
        @if context.caller.is_operator() { (scope_box(OPERATOR_SCOPE, "Operator")) }
        @if context.caller.is_admin() {
            (scope_box(CREDENTIALS_SCOPE, "Credentials"))
            (scope_box(ADMIN_SCOPE, "Administration"))
        }
    }
}

/// A checkbox for each source. Chosen sources that are not configured any more stay in the list.
pub fn source_boxes(names: &[String], selection: &[&str]) -> Html {
    let mut choices: Vec<&str> = names.iter().map(String::as_str).collect();
    for &scope in selection {
        let is_configured = names.iter().any(|name| name == scope);
        if !is_configured && !is_reserved_scope(scope) {
            choices.push(scope);
        }
    }

    html! { div.choices { @for name in choices {
        (check("checkbox", "scopes", name, name, "", selection.contains(&name)))
    } } }
}

fn parse_form(form: &Pairs) -> Result<NewToken, Error> {
    Ok(NewToken {
        name: form.get("name").unwrap_or_default().to_owned(),
        kind: Some(form.value("kind")?.unwrap_or(TokenKind::Listener)),
        scopes: form.all("scopes").map(str::to_owned).collect(),
        expires_in_seconds: form
            .number("days", 1, 365)?
            .map(|days| days * SECONDS_PER_DAY),
    })
}

/// Creates a token from the form and shows it. Invalid input leads back to the form.
pub(crate) async fn create_in(
    context: &RequestContext,
    list: TokenList,
) -> Result<Response, Error> {
    let form = context.form()?;
    let result = match parse_form(&form) {
        Ok(request) if list == TokenList::All => tokens::create_system(context, request).await,
        Ok(request) => tokens::create_own(context, request).await,
        Err(error) => Err(error),
    };

    match result {
        Ok(token) => Ok(new_token_page(context, list, &token)),
        Err(error) => form_again(error, |error| form_page(context, list, &form, Some(error))),
    }
}

/// Shows a new token. It can't be shown again later, because only its hash is stored.
fn new_token_page(context: &RequestContext, list: TokenList, result: &CreatedToken) -> Response {
    let content = html! {
        (unknown_sources_note(context, &result.token.scopes))
        (credential_in_body_note(&result.credential_in_body))
        div.card {
            p { "Copy the token now. It is shown only once." }
            div.command { (copyable("secret", &result.plaintext)) }
            p.quiet { "Access: " (access_text(result.token.shown_scopes())) }
        }
        div.buttons { a.button href=(list.path()) { "Done" } }
    };
    detail(
        context,
        (list.title(), list.path()),
        &result.token.name,
        content,
    )
}

/// Warns about scopes that are not the name of a configured source.
pub fn unknown_sources_note(context: &RequestContext, scopes: &[String]) -> Html {
    let names = tokens::unknown_sources(context, scopes).join(", ");
    html! {
        @if !names.is_empty() {
            p.note.wait {
                "There is no source named " (names)
                ". There is nothing to access until it is added."
            }
        }
    }
}

/// Warns that these sources have a credential in the body of their events, which anybody who reads
/// the events can see.
pub fn credential_in_body_note(sources: &[String]) -> Html {
    html! {
        @if let Some(warning) = credential_in_body_warning(sources) { p.note.wait { (warning) } }
    }
}

pub(crate) async fn create(context: RequestContext) -> Result<Response, Error> {
    create_in(&context, TokenList::All).await
}

/// Asks before a token is revoked. On the account page, it must be the caller's own token.
pub(crate) async fn confirm_revoke_in(
    context: &RequestContext,
    list: TokenList,
) -> Result<Response, Error> {
    let id = context.uuid("id", "token")?;
    let token = store::tokens::get(&*context.connection().await?, id)
        .await?
        .ok_or(Error::NotFound("token"))?;
    if list == TokenList::Personal && token.owner_user_id != Some(context.user()?.id) {
        return Err(Error::NotFound("token"));
    }

    let confirmation = Confirmation {
        question: format!("Revoke the token {}?", token.name),
        consequence: html! { "Whatever uses it loses its access. You cannot undo this." },
        facts: vec![
            ("Type", html! { (kind_label(token.kind)) }),
            ("Access", html! { (access_text(token.shown_scopes())) }),
            ("Last used", time_ago_or(token.last_used_at, "never")),
        ],
        action: format!("{}/{id}/revoke", list.form_action()),
        back: list.path().to_owned(),
        button: Some("Revoke token".to_owned()),
        loses_data: true,
        ..Confirmation::default()
    };
    Ok(confirmation.respond(context))
}

/// Asks before anybody's token is revoked.
pub(crate) async fn confirm_revoke(context: RequestContext) -> Result<Response, Error> {
    confirm_revoke_in(&context, TokenList::All).await
}

pub(crate) async fn revoke(context: RequestContext) -> Result<Response, Error> {
    let id = context.uuid("id", "token")?;

    if !tokens::revoke(&context, id, ANY_OWNER).await? {
        return Err(Error::NotFound("token"));
    }
    Ok(Response::see_other("/tokens?done=revoked"))
}
