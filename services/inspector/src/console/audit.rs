//! The audit log, one sentence per entry.

use crate::audit::api::filter;
use crate::audit::store;
use crate::audit::store::entries::AuditFilter;
use crate::console::typed_times;
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode, paging};
use crate::ui::fields::{choice, paging as paging_links, text, timestamp_field};
use crate::ui::layout::page_with;
use crate::ui::wording::{Tone, date_time, sign};
use crate::ui::wording::{counted, duration};
use hooks_inspector_api::audit::{AuditAction, AuditEvent, AuditOutcome};
use maud::{Html, html};
use serde_json::Value;
use std::collections::HashMap;

const PAGE_SIZE: i64 = 100;
/// The prefixes of actions by which the list can be filtered, each with its label.
const ACTION_GROUPS: [(&str, &str); 10] = [
    ("", "All"),
    ("session.", "Sign-ins"),
    ("user.", "Users"),
    ("invite.", "Invites"),
    ("token.", "Tokens"),
    ("device_pairing.", "Command lines"),
    ("source.", "Sources"),
    ("subscription.", "Subscriptions"),
    ("delivery.", "Deliveries"),
    ("event.", "Replays"),
];

pub(crate) async fn list(context: RequestContext) -> Result<Response, Error> {
    if let Some(redirect) = typed_times::redirect(&context)? {
        return Ok(redirect);
    }

    let filter = AuditFilter {
        limit: PAGE_SIZE,
        ..filter(context.query.deserialize()?)?
    };

    let db = context.connection().await?;
    let page = store::entries::page(&db, &filter).await?;
    let next = page.next.map(|id| paging::link(&context, &id));
    let events: Vec<AuditEvent> = page.rows.into_iter().map(AuditEvent::from).collect();

    let ids: Vec<&str> = events.iter().flat_map(named_ids).collect();
    let names = store::entries::names(&db, &ids).await?;
    drop(db);

    let content = html! {
        (filters(&context))
        div.card.scroll { table.records {
            thead { tr { th { "Time" } th { "Action" } th { "IP address" } th { "Details" } } }
            tbody {
                @for event in &events { (row(event, &names)) }
                @if events.is_empty() { tr { td.none colspan="4" {
                    // A page scans a limited number of entries, so older ones may still match.
                    @if next.is_some() {
                        "No matches among the newest entries. Go on to older ones."
                    }
                    @else { "No entries match. " a href="/audit" { "Clear filters" } }
                } } }
            }
        } }
        (paging_links(&context, next.as_deref()))
    };

    let query = context.query.with("cursor", None);
    let separator = if query.is_empty() { "" } else { "&" };
    let export = html! {
        a.button href=(format!("/api/audit/export?{query}")) { "Download CSV" }
        a.button href=(format!("/api/audit/export?{query}{separator}format=jsonl")) {
            "JSON lines"
        }
    };
    Ok(page_with(&context, "Audit log", export, content))
}

fn filters(context: &RequestContext) -> Html {
    let has_filter = !context.query.with("cursor", None).is_empty();
    let outcomes = [("", "All"), ("done", "Done"), ("rejected", "Rejected")];

    // Links can ask for a single action, which is not one of the groups.
    let requested = context.query.get("action");
    let mut groups = ACTION_GROUPS.to_vec();
    if let Some(action) = requested
        && groups.iter().all(|(group, _)| *group != action)
    {
        groups.push((action, action));
    }

    html! { form.inputs method="get" action="/audit" {
        (text(context, "actor", "User", "ada@example.com"))
        (choice("action", "Action", &groups, requested))
        (text(context, "target", "Target", "source:orders"))
        (choice("outcome", "Result", &outcomes, context.query.get("outcome")))
        (timestamp_field(context, "from", "Since"))
        button { "Show" }
        @if has_filter { a.button href="/audit" { "Clear" } }
    } }
}

/// The ids of an entry's actor, target and subscription, which the page replaces with names.
fn named_ids(event: &AuditEvent) -> impl Iterator<Item = &str> {
    [event.actor.as_str(), event.target_id.as_str()]
        .into_iter()
        .chain(detail(event, "subscription").as_str())
}

/// A member of an entry's details, or null if it is missing.
fn detail<'a>(event: &'a AuditEvent, name: &str) -> &'a Value {
    match &event.metadata {
        Some(details) => &details[name],
        None => &Value::Null,
    }
}

/// Names an actor who is not a known user.
fn actor_label(actor: &str) -> String {
    match actor.strip_prefix("token ") {
        Some(name) => format!("The token “{name}”"),
        None => actor.to_owned(),
    }
}

fn row(event: &AuditEvent, names: &HashMap<String, String>) -> Html {
    let rejected = event.outcome == AuditOutcome::Rejected;
    let lookup_name = |id: &str| names.get(&id.to_lowercase()).cloned();
    let actor = lookup_name(&event.actor).unwrap_or_else(|| actor_label(&event.actor));
    let target_name = lookup_name(&event.target_id);

    html! { tr {
        td { (date_time(event.at.0)) }
        td.wrap title=(format!("{} {}", event.action, event.target_id)) {
            @if rejected { (sign(Tone::Bad)) " " }
            a href=(format!("/audit?actor={}", encode(&event.actor))) title=(event.actor) {
                strong { (actor) }
            }
            " " (phrase(event)) " " (target(event, target_name.as_deref()))
            @if action(event) == Some(AuditAction::EventReplayToListeners) {
                @if detail(event, "own_forwarder") == true { " to their own laptop" }
                @else { " to its listeners" }
            }
        }
        td { (event.address.as_deref().unwrap_or("–")) }
        td.wrap { @for (name, value) in details(event, target_name.as_deref()) {
            @let value = match name.as_str() {
                "subscription" => lookup_name(&value).unwrap_or(value),
                _ => value,
            };
            div { span.quiet { (name.replace('_', " ")) ": " } (value) }
        } }
    } }
}

/// The action of an entry, or `None` if this version doesn't know it.
fn action(event: &AuditEvent) -> Option<AuditAction> {
    event.action.parse().ok()
}

/// What somebody did, as the middle of a sentence between their name and the target.
fn phrase(event: &AuditEvent) -> String {
    let rejected = event.outcome == AuditOutcome::Rejected;

    let Some(action) = action(event) else {
        return event.action.clone();
    };

    let text = match action {
        AuditAction::SessionCreate if rejected => "failed to sign in as",
        AuditAction::SessionCreate => "signed in",
        AuditAction::SessionDelete if is_about_other_session(event) => "ended another session",
        AuditAction::SessionDelete => "signed out",
        AuditAction::UserCreate => "created an account",
        AuditAction::UserUpdate => "changed the account of",
        AuditAction::UserDeactivate => "deactivated",
        AuditAction::UserReactivate => "reactivated",
        AuditAction::UserConnect => "connected single sign-on for",
        AuditAction::UserPasswordReset => "set a new password for",
        AuditAction::UserPasswordChange | AuditAction::DevicePairingApprove if rejected => {
            "entered a wrong password"
        }
        AuditAction::UserPasswordChange => "changed their password",
        AuditAction::InviteCreate => "created an invite",
        AuditAction::InviteRevoke => "revoked an invite",
        AuditAction::InviteConsume if rejected => "used an invalid invite",
        AuditAction::InviteConsume => "accepted an invite",
        AuditAction::TokenCreate => "created the token",
        AuditAction::TokenRevoke => "revoked the token",
        AuditAction::TokenUse => "used an invalid token",
        AuditAction::DevicePairingStart => "asked to sign in to the command line",
        AuditAction::DevicePairingApprove => "signed in to the command line",
        AuditAction::DevicePairingDeny => "denied a sign-in to the command line",
        AuditAction::SourceCreate => "created",
        AuditAction::SourceRestore => "restored",
        AuditAction::SourceUpdate => "changed",
        AuditAction::SourceDelete => "deleted",
        AuditAction::SourceSetSecret => "set the secret of",
        AuditAction::SourceRecover => "asked for the missed events of",
        AuditAction::ProblemDismiss if detail(event, "service").is_string() => {
            "dismissed the warning about a stopped service"
        }
        AuditAction::ProblemDismiss if detail(event, "last").is_number() => {
            "dismissed unreadable events of"
        }
        AuditAction::ProblemDismiss => "dismissed the warning about missing webhooks",
        AuditAction::SourceAcceptSecret => "allowed a new secret for",
        AuditAction::SourceShowSecret => "showed the secret of",
        AuditAction::SubscriptionCreate => "created the subscription",
        AuditAction::SubscriptionUpdate => "changed the settings of",
        AuditAction::SubscriptionDelete => "deleted the subscription",
        AuditAction::SubscriptionPause => "paused",
        AuditAction::SubscriptionResume => "resumed",
        AuditAction::SubscriptionRotateSecret => "rotated the secret of",
        AuditAction::SubscriptionTest => "sent a test to",
        AuditAction::DeliveryCancel => "cancelled the delivery of",
        AuditAction::DeliveryRetry if event.target_type == "subscription" => {
            return format!("retried {} to", counted(event.affected, "delivery"));
        }
        AuditAction::DeliveryRetry => {
            return format!("retried {}", counted(event.affected, "delivery"));
        }
        AuditAction::DeliveryCancelMany => {
            return format!("cancelled {} to", counted(event.affected, "delivery"));
        }
        AuditAction::EventReplay => {
            return format!("replayed {} to", counted(event.affected, "event"));
        }
        AuditAction::EventReplayToListeners => "replayed",
        // The id of a single event has a slash, as in `orders/17`.
        AuditAction::EventErase if event.target_id.contains('/') => "erased",
        AuditAction::EventErase => return erasure_phrase(event),
        AuditAction::EventExport => "exported events",
        AuditAction::EventRedeliver => "sent again",
    };
    text.to_owned()
}

fn is_about_other_session(event: &AuditEvent) -> bool {
    event.actor_session_id != event.target_id.parse().ok()
}

fn erasure_phrase(event: &AuditEvent) -> String {
    match detail(event, "deleted_rejected_requests").as_i64() {
        Some(requests @ 1..) if event.affected == 0 => {
            format!("deleted {}", counted(requests, "rejected request"))
        }
        _ => format!("erased {}", counted(event.affected, "event")),
    }
}

/// The name of the action's target, linked to its page. Empty if the [`phrase`] is complete without
/// a target, as in "changed their password".
fn target(event: &AuditEvent, name: Option<&str>) -> Html {
    let id = event.target_id.as_str();
    let path = match event.target_type.as_str() {
        "subscription" => format!("/subscriptions/{id}"),
        "delivery" => format!("/deliveries/{id}"),
        "source" => format!("/sources/{}", encode(id)),
        "user"
            if action(event) == Some(AuditAction::UserCreate)
                || action(event) == Some(AuditAction::UserPasswordChange) =>
        {
            return html! {};
        }
        "user" => "/users".to_owned(),
        "token" if action(event) == Some(AuditAction::TokenUse) => return html! {},
        "token" => "/tokens".to_owned(),
        "account" => return html! { (id) },
        "" if id.contains('/') => format!("/events/{id}"),
        _ => return html! {},
    };

    let label = name.unwrap_or(id);
    html! { a href=(path) { (label) } }
}

/// The details of an entry, except for those that its sentence already contains.
fn details(event: &AuditEvent, target_name: Option<&str>) -> Vec<(String, String)> {
    let Some(Value::Object(members)) = &event.metadata else {
        return Vec::new();
    };
    if action(event) == Some(AuditAction::EventReplayToListeners) {
        return Vec::new();
    }

    members
        .iter()
        .map(|(name, value)| label_and_text(name, value))
        .filter(|(_, text)| !text.is_empty() && target_name != Some(text.as_str()))
        .collect()
}

/// Puts a detail into words. Seconds become a duration.
fn label_and_text(name: &str, value: &Value) -> (String, String) {
    match (name.strip_suffix("_seconds"), value.as_f64()) {
        (Some("ttl"), Some(seconds)) => ("valid for".to_owned(), duration(seconds)),
        (Some(label), Some(seconds)) => (label.to_owned(), duration(seconds)),
        _ => (name.to_owned(), value_text(value)),
    }
}

fn value_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items
            .iter()
            .filter_map(Value::as_str)
            .collect::<Vec<_>>()
            .join(", "),
        Value::Null => String::new(),
        other => other.to_string(),
    }
}
