//! Users and invites.

use super::tokens::{credential_in_body_note, source_boxes, unknown_sources_note};
use crate::accounts::tokens::sources_with_credential_in_body;
use crate::accounts::{invites, password, store, users};
use crate::http::error::Error;
use crate::http::form_state::Shown;
use crate::http::{Pairs, RequestContext, Response};
use crate::ui::confirm::{self, Confirmation};
use crate::ui::edit::{Edit, EditForm};
use crate::ui::fields::{Field, always_sent, copyable};
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::layout::{csrf, detail, page_with};
use crate::ui::wording::{Tone, date_and_age, json_text, sentence_case, status, time_ago};
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{
    CreatedInvite, Invite, NewInvite, Token, UpdateUserRequest, User,
};
use hooks_inspector_domain::versions::Versions;
use maud::{Html, html};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The maximum number of users that the page lists. The same limit applies to invites.
const MAX_ROWS: i64 = 500;
const LIST: (&str, &str) = ("Users", "/users");

pub(crate) async fn list(context: RequestContext) -> Result<Response, Error> {
    if context.query.raw("new").is_some() {
        return Ok(invite_page(&context, None));
    }

    let db = context.connection().await?;
    let users = store::users::list(&db, None, "", MAX_ROWS).await?;
    let open_invites = store::invites::list(&db, Some(false), None, MAX_ROWS).await?;
    let creator = context.query.get("tokens_of");
    let created_tokens = match creator.and_then(|id| id.parse().ok()) {
        Some(user) => store::tokens::created_by(&db, user).await?,
        None => Vec::new(),
    };
    drop(db);

    let active_users = users.iter().filter(|user| user.deactivated_at.is_none());
    let mut exposed_sources: Vec<String> = active_users
        .flat_map(|user| sources_with_credential_in_body(&context, user.role, &user.sources))
        .collect();
    exposed_sources.sort();
    exposed_sources.dedup();

    let content = html! {
        (credential_in_body_note(&exposed_sources))
        (unowned_tokens(&created_tokens))
        @for user in &users { (card(&context, user, &Edit::new(shown(user)), &FormErrors::default(), false)) }
        @if !open_invites.is_empty() {
            h2 { "Open invites" }
            (invite_table(&open_invites))
        }
    };
    let invite = html! { a.button.primary href="/users?new" { "Invite a user" } };
    Ok(page_with(&context, LIST.0, invite, content))
}

fn invite_table(invites: &[Invite]) -> Html {
    html! { div.card.scroll { table.records {
        thead { tr {
            th { "Role" } th { "Sources" } th { "Created" } th { "Expires" }
            th { span.sr { "Revoke" } }
        } }
        tbody { @for invite in invites { tr {
            td.lead { (role_name(invite.role)) }
            td.wrap { (sources_label(invite.role, &invite.sources)) }
            td data-l="created" { (time_ago(invite.created_at)) }
            td data-l="expires" { (time_ago(invite.expires_at)) }
            td.act {
                @let path = format!("/users/invites/{}/revoke", invite.id);
                (confirm::link(&path, "Revoke", "button small"))
            }
        } } }
    } } }
}

pub(super) fn role_name(role: Role) -> &'static str {
    match role {
        Role::Admin => "Administrator",
        Role::Operator => "Operator",
        Role::Member => "Member",
    }
}

fn sources_label(role: Role, scopes: &[String]) -> String {
    if role == Role::Admin {
        "All sources".to_owned()
    } else if scopes.is_empty() {
        "No sources".to_owned()
    } else {
        scopes.join(", ")
    }
}

/// The fields for the role and the sources, which the forms for users and invites share.
fn access_fields(
    context: &RequestContext,
    role: Role,
    scopes: &[&str],
    errors: &FormErrors,
) -> Html {
    let roles = [
        ("member", "Member", "Sees the events of the sources below."),
        (
            "operator",
            "Operator",
            "Also retries and cancels their deliveries, and pauses their subscriptions.",
        ),
        ("admin", "Administrator", "Sees and changes everything."),
    ];
    let chosen_scopes = errors.chosen("scopes");

    html! {
        (Field::new("role", "Role").value(role.as_str()).radios(&roles, errors))
        (Field::new("scopes", "Sources of a member or an operator").group(errors, html! {
            (always_sent("scopes"))
            (source_boxes(&context.state.source_names(), chosen_scopes.as_deref().unwrap_or(scopes)))
        }))
    }
}

/// What the form of a user shows.
fn shown(user: &User) -> Shown {
    let values = users::settings(user);
    Shown {
        versions: Versions::of(&values),
        values,
    }
}

struct UserForm;

impl EditForm for UserForm {
    fn changes(&self, shown: &Map<String, Value>, form: &Pairs) -> Map<String, Value> {
        let mut changes = Map::new();
        for name in ["name", "role"] {
            if let Some(text) = form.raw(name) {
                changes.insert(name.to_owned(), text.trim().into());
            }
        }
        if form.raw("scopes").is_some() {
            let sources: BTreeSet<&str> = form.all("scopes").collect();
            changes.insert("sources".to_owned(), json!(sources));
        }

        changes.retain(|name, value| shown.get(name) != Some(value));
        changes
    }

    fn setting_of<'a>(&self, field: &'a str) -> &'a str {
        if field == "scopes" { "sources" } else { field }
    }

    fn label(&self, setting: &str) -> String {
        sentence_case(setting)
    }

    fn text(&self, setting: &str, value: &Value) -> String {
        if let Value::Array(sources) = value {
            return sources.iter().map(json_text).collect::<Vec<_>>().join(", ");
        }

        let text = json_text(value);
        match text.parse() {
            Ok(role) if setting == "role" => role_name(role).to_owned(),
            _ => text,
        }
    }
}

/// The forms that edit one user.
fn card(
    context: &RequestContext,
    user: &User,
    edit: &Edit,
    errors: &FormErrors,
    is_open: bool,
) -> Html {
    let action = |name: &str| format!("/users/{}/{name}", user.id);
    let scopes: Vec<&str> = user.sources.iter().map(String::as_str).collect();

    html! { details.card.user open[is_open] {
        summary {
            strong { (user.name) } " " span.quiet { (user.email) }
            span.role {
                (role_name(user.role)) " · " (sources_label(user.role, &user.sources)) " "
                span.edit { "Edit" }
            }
            @if user.deactivated_at.is_some() { (status(Tone::Idle, "Deactivated")) }
        }
        form.stack method="post" action=(action("change")) {
            (csrf(&context.caller))
            (edit.fields(context))
            (Field::new("name", "Name")
                .id(format!("name-{}", user.id))
                .value(&user.name)
                .max_length(200)
                .input(errors))
            (access_fields(context, user.role, &scopes, errors))
            div.buttons { button { "Save" } }
        }
        @if user.deactivated_at.is_some() {
            form method="post" action=(action("reactivate")) {
                (csrf(&context.caller)) button { "Reactivate" }
            }
        } @else {
            @if context.state.config.inspector.oidc.is_some() {
                form method="post" action=(action("connect-link")) {
                    (csrf(&context.caller)) button { "Create a link to connect single sign-on" }
                }
            }
            div.buttons {
                @if password::require_enabled(&context.state.config).is_ok() {
                    (confirm::link(&action("reset-password"), "Reset password", "button"))
                }
                (confirm::link(&action("deactivate"), "Deactivate", "button danger"))
            }
        }
    } }
}

fn invite_page(context: &RequestContext, error: Option<&Error>) -> Response {
    let errors = &FormErrors::new(context, error).rename("sources", "scopes");

    let content = html! {
        form.card.stack method="post" action="/users/invites" {
            (csrf(&context.caller))
            (access_fields(context, Role::Member, &[], errors))
            p.quiet { "You get a link to send to the user. It is valid for 7 days." }
            div.buttons { button.primary { "Create invite" } a.button href="/users" { "Back" } }
        }
    };
    detail(context, LIST, "Invite a user", errors.render_above(content))
}

pub(crate) async fn invite(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let role = form.value("role")?.ok_or(Error::invalid("choose a role"))?;
    let invite = NewInvite {
        role,
        sources: Some(form.all("scopes").map(str::to_owned).collect()),
        ttl_seconds: None,
    };

    match invites::create(&context, invite).await {
        Ok(invite) => Ok(link_page(
            &context,
            "New invite",
            &invite,
            no_access_note(&invite),
        )),
        Err(error) => form_again(error, |error| invite_page(&context, Some(error))),
    }
}

pub(crate) async fn connect_link(context: RequestContext) -> Result<Response, Error> {
    let invite = invites::create_connect_link(&context, context.uuid("id", "user")?).await?;
    Ok(link_page(
        &context,
        "Connect single sign-on",
        &invite,
        html! {},
    ))
}

fn no_access_note(invite: &CreatedInvite) -> Html {
    html! { @if invite.role != Role::Admin && invite.sources.is_empty() {
        p.note.wait { "This user will see no events until you give them a source." }
    } }
}

/// Shows the link of a new invite. It can't be shown again later, because only a hash is stored.
fn link_page(
    context: &RequestContext,
    title: &str,
    invite: &CreatedInvite,
    note: Html,
) -> Response {
    let content = html! {
        (unknown_sources_note(context, &invite.sources))
        (note)
        (credential_in_body_note(&invite.credential_in_body))
        div.card {
            p {
                "Send this link to the user. It is shown only once, works once, and expires on "
                (date_and_age(invite.expires_at)) "."
            }
            div.command { (copyable("secret", &invite.url)) }
        }
        div.buttons { a.button href="/users" { "Done" } }
    };
    detail(context, LIST, title, content)
}

/// Asks before one of the listed invites is revoked.
pub(crate) async fn confirm_revoke_invite(context: RequestContext) -> Result<Response, Error> {
    let id = context.uuid("id", "invite")?;
    let open_invites =
        store::invites::list(&*context.connection().await?, Some(false), None, MAX_ROWS).await?;
    let invite = open_invites
        .iter()
        .find(|invite| invite.id == id)
        .ok_or(Error::NotFound("invite"))?;
    let sources = sources_label(invite.role, &invite.sources);

    let confirmation = Confirmation {
        question: "Revoke this invite?".to_owned(),
        consequence: html! { "Its link stops working. You cannot undo this." },
        facts: vec![
            ("Role", html! { (role_name(invite.role)) }),
            ("Sources", html! { (sources) }),
            ("Created", time_ago(invite.created_at)),
        ],
        action: format!("/users/invites/{id}/revoke"),
        back: "/users".to_owned(),
        button: Some("Revoke invite".to_owned()),
        loses_data: true,
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

pub(crate) async fn revoke_invite(context: RequestContext) -> Result<Response, Error> {
    invites::revoke(&context, context.param("id")).await?;
    Ok(Response::see_other("/users?done=revoked"))
}

pub(crate) async fn change(context: RequestContext) -> Result<Response, Error> {
    let id = context.uuid("id", "user")?;
    let user = users::require(&*context.connection().await?, id).await?;
    let edit = Edit::read(&context, &UserForm, shown(&user))?;

    let change: UpdateUserRequest =
        serde_json::from_value(edit.changes.into()).map_err(|_| Error::invalid("choose a role"))?;
    match users::update(&context, id, change).await {
        Ok(result) => Ok(after_change("changed", id, &result.unowned_tokens)),
        Err(error) => card_with_error(&context, id, error).await,
    }
}

/// Asks for a user's new password.
pub(crate) async fn confirm_reset_password(context: RequestContext) -> Result<Response, Error> {
    password::require_enabled(&context.state.config)?;
    password_page(&context, None).await
}

async fn password_page(context: &RequestContext, error: Option<&Error>) -> Result<Response, Error> {
    let id = context.uuid("id", "user")?;
    let user = users::require(&*context.connection().await?, id).await?;

    let errors = FormErrors::new(context, error);
    let field = Field::new("new_password", "New password")
        .hint("At least 12 characters. They can change it after they have signed in.")
        .kind("password")
        .autocomplete("new-password")
        .min_length(12)
        .required()
        .input(&errors);

    let confirmation = Confirmation {
        question: format!("Reset the password of {}?", user.name),
        consequence: html! {
            "Their sessions end, and they then sign in as " (user.email) " with this password"
            @if context.state.config.inspector.oidc.is_some() { " instead of single sign-on" }
            ". Their tokens keep working."
        },
        error: errors.render_above(html! {}),
        fields: field,
        action: format!("/users/{id}/reset-password"),
        back: "/users".to_owned(),
        button: Some("Reset password".to_owned()),
        ..Confirmation::default()
    };
    Ok(confirmation.respond(context))
}

pub(crate) async fn reset_password(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let new_password = form.get("new_password").unwrap_or_default();

    match users::reset_password(&context, context.uuid("id", "user")?, new_password).await {
        Ok(()) => Ok(Response::see_other("/users?done=password_reset")),
        Err(error) if error.is_client_error() => {
            let page = password_page(&context, Some(&error)).await?;
            Ok(page.with_status(error.status()))
        }
        Err(error) => Err(error),
    }
}

/// Asks before a user is deactivated.
pub(crate) async fn confirm_deactivate(context: RequestContext) -> Result<Response, Error> {
    deactivation_page(&context, None).await
}

async fn deactivation_page(
    context: &RequestContext,
    error: Option<&Error>,
) -> Result<Response, Error> {
    let id = context.uuid("id", "user")?;
    let user = users::require(&*context.connection().await?, id).await?;

    let errors = FormErrors::new(context, error);
    let label = format!("Confirmation (enter {})", user.email);
    let field = Field::new("confirm", &label).required().input(&errors);

    let confirmation = Confirmation {
        question: format!("Deactivate {}?", user.name),
        consequence: html! {
            "They can't sign in until you reactivate them. Their sessions, tokens and open invites \
             end for good."
        },
        error: errors.render_above(html! {}),
        fields: field,
        action: format!("/users/{id}/deactivate"),
        back: "/users".to_owned(),
        button: Some("Deactivate user".to_owned()),
        loses_data: true,
        ..Confirmation::default()
    };
    Ok(confirmation.respond(context))
}

pub(crate) async fn deactivate(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let confirmation = form.get("confirm").unwrap_or_default();
    let id = context.uuid("id", "user")?;

    match users::deactivate(&context, id, confirmation).await {
        Ok(result) => Ok(after_change("deactivated", id, &result.unowned_tokens)),
        Err(error @ (Error::Invalid(_) | Error::Conflict { .. })) => {
            let page = deactivation_page(&context, Some(&error)).await?;
            Ok(page.with_status(error.status()))
        }
        Err(error) => Err(error),
    }
}

/// Shows the forms of one user again, with the error in the input.
async fn card_with_error(
    context: &RequestContext,
    id: uuid::Uuid,
    error: Error,
) -> Result<Response, Error> {
    if !matches!(error, Error::Invalid(_) | Error::Conflict { .. }) {
        return Err(error);
    }

    let user = users::require(&*context.connection().await?, id).await?;

    let edit = Edit::read(context, &UserForm, shown(&user))?;

    let error = Some(&error);
    let errors = &edit.errors(context, error).rename("sources", "scopes");
    let content = errors.render_above(card(context, &user, &edit, errors, true));
    Ok(detail(context, LIST, &user.name, content).with_status(edit.status(error)))
}

/// Redirects to the list of users. If this user has created tokens without an owner, the list shows
/// those tokens, because they keep their rights when the user's rights change.
fn after_change(done: &str, user: uuid::Uuid, unowned: &[Token]) -> Response {
    let tokens = if unowned.is_empty() {
        String::new()
    } else {
        format!("&tokens_of={user}")
    };
    Response::see_other(format!("/users?done={done}{tokens}"))
}

/// Lists the tokens without an owner that were created by the user in the parameter `tokens_of`.
fn unowned_tokens(tokens: &[Token]) -> Html {
    html! { @if !tokens.is_empty() {
        h2 { "Tokens that this user created" }
        p {
            "They have no owner, so they keep their rights. " a href="/tokens" { "Revoke those" }
            " that the user may still know."
        }
        ul { @for token in tokens { li {
            strong { (token.name) } " · " (token.kind) " · " (token.scopes.join(", ")) " · "
            code { (token.id) }
        } } }
    } }
}

pub(crate) async fn reactivate(context: RequestContext) -> Result<Response, Error> {
    users::reactivate(&context, context.uuid("id", "user")?).await?;
    Ok(Response::see_other("/users?done=reactivated"))
}
