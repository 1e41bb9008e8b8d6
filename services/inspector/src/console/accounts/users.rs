//! Users and invites.

use super::tokens::{credential_in_body_note, source_boxes, unknown_sources_note};
use crate::accounts::tokens::sources_with_credential_in_body;
use crate::accounts::{invites, store, users};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::ui::confirm::{self, Confirmation};
use crate::ui::fields::{Field, check, copyable};
use crate::ui::form_errors::{FormErrors, form_again};
use crate::ui::layout::{csrf, detail, page_with};
use crate::ui::wording::{Tone, date_and_age, status, time_ago};
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{
    CreatedInvite, Invite, NewInvite, Token, UpdateUserRequest, User,
};
use maud::{Markup, html};

/// The maximum number of users that the page lists. The same limit applies to invites.
const MAX_ROWS: i64 = 500;
const LIST: (&str, &str) = ("Users", "/users");

pub(crate) async fn list(context: RequestContext) -> Result<Response, Error> {
    if context.query.raw("new").is_some() {
        return Ok(invite_page(&context, &Pairs::default(), None));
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
        @for user in &users { (card(&context, user, None, &FormErrors::default())) }
        @if !open_invites.is_empty() {
            h2 { "Open invites" }
            (invite_table(&open_invites))
        }
    };
    let invite = html! { a.button.primary href="/users?new" { "Invite a user" } };
    Ok(page_with(&context, LIST.0, invite, content))
}

fn invite_table(invites: &[Invite]) -> Markup {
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
) -> Markup {
    html! {
        (Field::new("role", "Role").group(errors, html! {
            (check(
                "radio",
                "role",
                "member",
                "Member",
                "Sees the events of the sources below.",
                role == Role::Member,
            ))
            (check(
                "radio",
                "role",
                "operator",
                "Operator",
                "Also retries and cancels their deliveries, and pauses their subscriptions.",
                role == Role::Operator,
            ))
            (check(
                "radio",
                "role",
                "admin",
                "Administrator",
                "Sees and changes everything.",
                role == Role::Admin,
            ))
        }))
        (Field::new("scopes", "Sources of a member or an operator").group(errors, html! {
            // Without any checked box, the form would not contain the field.
            input type="hidden" name="scopes" value="";
            (source_boxes(&context.state.source_names(), scopes))
        }))
    }
}

/// The forms that edit one user. After a failed submission, the fields show the values in
/// `rejected_form` instead of the stored ones.
fn card(
    context: &RequestContext,
    user: &User,
    rejected_form: Option<&Pairs>,
    errors: &FormErrors,
) -> Markup {
    let action = |name: &str| format!("/users/{}/{name}", user.id);
    let entered = |name: &str| rejected_form.and_then(|form| form.raw(name));
    let role = entered("role")
        .and_then(|role| role.parse().ok())
        .unwrap_or(user.role);
    let scopes: Vec<&str> = match rejected_form {
        Some(form) if form.raw("scopes").is_some() => form.all("scopes").collect(),
        _ => user.sources.iter().map(String::as_str).collect(),
    };

    html! { details.card.user open[rejected_form.is_some()] {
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
            @let name = entered("name").unwrap_or(&user.name);
            (Field::new("name", "Name")
                .id(format!("name-{}", user.id))
                .value(name)
                .max_length(200)
                .input(errors))
            (access_fields(context, role, &scopes, errors))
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
            div.buttons { (confirm::link(&action("deactivate"), "Deactivate", "button danger")) }
        }
    } }
}

fn invite_page(context: &RequestContext, values: &Pairs, error: Option<&Error>) -> Response {
    let errors = &FormErrors::new(error).rename("sources", "scopes");
    let role = values.value("role").ok().flatten().unwrap_or(Role::Member);
    let scopes: Vec<&str> = values.all("scopes").collect();

    let content = html! {
        form.card.stack method="post" action="/users/invites" {
            (csrf(&context.caller))
            (access_fields(context, role, &scopes, errors))
            p.quiet { "You get a link to send to the user. It is valid for 7 days." }
            div.buttons { button.primary { "Create invite" } a.button href="/users" { "Back" } }
        }
    };
    detail(context, LIST, "Invite a user", errors.render_above(content))
}

fn scopes_in(form: &Pairs) -> Vec<String> {
    form.all("scopes").map(str::to_owned).collect()
}

pub(crate) async fn invite(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let role = form.value("role")?.ok_or(Error::invalid("choose a role"))?;
    let invite = NewInvite {
        role,
        sources: Some(scopes_in(&form)),
        ttl_seconds: None,
    };

    match invites::create(&context, invite).await {
        Ok(invite) => Ok(link_page(
            &context,
            "New invite",
            &invite,
            no_access_note(&invite),
        )),
        Err(error) => form_again(error, |error| invite_page(&context, &form, Some(error))),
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

fn no_access_note(invite: &CreatedInvite) -> Markup {
    html! { @if invite.role != Role::Admin && invite.sources.is_empty() {
        p.note.wait { "This user will see no events until you give them a source." }
    } }
}

/// Shows the link of a new invite. It can't be shown again later, because only a hash is stored.
fn link_page(
    context: &RequestContext,
    title: &str,
    invite: &CreatedInvite,
    note: Markup,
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
    let form = context.form()?;
    let change = UpdateUserRequest {
        name: form.get("name").map(|name| name.trim().to_owned()),
        role: form.value("role")?,
        sources: form.raw("scopes").map(|_| scopes_in(&form)),
    };
    let id = context.uuid("id", "user")?;

    match users::update(&context, id, change).await {
        Ok(result) => Ok(after_change("changed", id, &result.unowned_tokens)),
        Err(error) => card_with_error(&context, id, error).await,
    }
}

/// Asks before a user is deactivated.
pub(crate) async fn confirm_deactivate(context: RequestContext) -> Result<Response, Error> {
    deactivation_page(&context, "", None).await
}

async fn deactivation_page(
    context: &RequestContext,
    entered: &str,
    error: Option<&Error>,
) -> Result<Response, Error> {
    let id = context.uuid("id", "user")?;
    let user = users::require(&*context.connection().await?, id).await?;

    let errors = FormErrors::new(error);
    let label = format!("Confirmation (enter {})", user.email);
    let field = Field::new("confirm", &label)
        .value(entered)
        .required()
        .input(&errors);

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
            let page = deactivation_page(&context, confirmation, Some(&error)).await?;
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

    let errors = &FormErrors::new(Some(&error)).rename("sources", "scopes");
    let content = errors.render_above(card(context, &user, Some(&context.form()?), errors));
    Ok(detail(context, LIST, &user.name, content).with_status(error.status()))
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
fn unowned_tokens(tokens: &[Token]) -> Markup {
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
