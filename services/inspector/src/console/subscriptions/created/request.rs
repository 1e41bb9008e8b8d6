//! A preview of the request that a handler would get for an event. hooks never stores the headers
//! that it sends, so the request is built for display, without credentials and with its signatures
//! masked.

use crate::console::parts::tree;
use crate::event_log::store::events;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::api::subscriptions::{listed_url, shown_url, signing_provider};
use crate::push::credential;
use crate::push::script_preview::replayed_request;
use crate::ui::body::read_json;
use crate::ui::layout::sentence;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::push::{ScriptResult, Subscription};
use hooks_server::body_memory;
use hooks_verify::Locations;
use hooks_verify::mask::MASK;
use maud::{Html, html};

/// Events with a larger body get no preview.
const MAX_BODY_BYTES: i64 = 1 << 20;
/// The length of a SHA-1 hash in hex. Shorter headers of a signature scheme hold ids, types or
/// timestamps, so they need no masking.
const MIN_SIGNATURE_LENGTH: usize = 40;

/// Builds the request for the event with this sequence, unless its body is too large.
pub(crate) async fn build(
    context: &RequestContext,
    subscription: &Subscription,
    sequence: i64,
    secret: &Secret,
) -> Result<Option<ScriptResult>, Error> {
    let _permit = body_memory::large_body_permit().await;
    let db = context.connection().await?;
    let stored = events::show(&db, &subscription.source, sequence, MAX_BODY_BYTES).await?;
    let (event, stored_bytes) = stored.ok_or(Error::NotFound("event"))?;
    drop(db);
    if stored_bytes > MAX_BODY_BYTES {
        return Ok(None);
    }

    let result = replayed_request(context, subscription, &event, secret).await?;
    Ok(Some(result))
}

/// Renders the request that [`build`] has returned, or says why there is no request.
pub fn card(
    context: &RequestContext,
    subscription: &Subscription,
    result: Option<&ScriptResult>,
    secret: &Secret,
) -> Html {
    let Some(result) = result else {
        return no_request_card("This event is too large to show");
    };
    let (method, url, headers, body, body_bytes) = match result {
        ScriptResult::Send {
            method,
            url,
            headers,
            body,
            body_bytes,
        } => (method, url, headers, body, body_bytes),
        ScriptResult::Cancel => return no_request_card("Your script cancels this event"),
        ScriptResult::Error { message } => return no_request_card(message),
    };

    let url = if subscription.settings.may_be_chat(&subscription.source) {
        listed_url(subscription)
    } else {
        shown_url(url)
    };
    let tree = read_json(body.as_bytes()).and_then(|json| tree::show(json.root()));

    html! { div.card {
        header.line { span.count { (method) } " " code.cut { (url) } }
        div.request { (header_lines(context, subscription, headers, secret)) }
        div.json tabindex="0" role="group" aria-label="Body" { @match tree {
            Some(tree) => (tree),
            None => pre { (body) @if body.len() < *body_bytes { "…" } },
        } }
    } }
}

fn no_request_card(reason: &str) -> Html {
    html! { div.card { div.empty { p { (sentence(reason)) } } } }
}

/// Renders the headers in their order, and marks the signature that the handler should check.
fn header_lines(
    context: &RequestContext,
    subscription: &Subscription,
    headers: &[[String; 2]],
    secret: &Secret,
) -> Html {
    let locations = context.state.schemes.locations(&subscription.source);
    let is_masked = |[name, value]: &[String; 2]| {
        is_signature(&locations, name, value) || value.contains(secret.expose_secret())
    };

    let is_ours = |[name, _]: &[String; 2]| name == "X-Hooks-Signature";
    let is_other_signature = |header: &[String; 2]| is_masked(header) && !is_ours(header);
    let token_headers = credential::of_source(context, &subscription.source)
        .map(|credential| credential.headers)
        .unwrap_or_default();
    let token = headers.iter().position(|[name, _]| {
        token_headers
            .iter()
            .any(|token| token.eq_ignore_ascii_case(name))
    });

    let signed_by_relay = "Signed with the relay’s secret";
    let (marked, remark) = if signing_provider(context, subscription).is_some() {
        (
            headers.iter().position(is_other_signature),
            "The provider’s signature",
        )
    } else if token.is_some() {
        (token, "The provider’s token")
    } else if subscription.settings.signing.keeps_provider_signature() {
        (headers.iter().position(is_ours), signed_by_relay)
    } else {
        (
            headers.iter().rposition(is_other_signature),
            signed_by_relay,
        )
    };

    html! { @for (index, header) in headers.iter().enumerate() {
        @let [name, value] = header;
        @let line = html! { b { (name) ":" } " " @if is_masked(header) { (MASK) } @else { (value) } };
        @if marked == Some(index) { p.kept { span.cut { (line) } " " i { (remark) } } }
        @else { p { (line) } }
    } }
}

fn is_signature(locations: &Locations, name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_long_part_of_scheme =
        locations.scheme_headers.contains(&name) && value.len() >= MIN_SIGNATURE_LENGTH;
    name.contains("sig") || name.contains("hmac") || is_long_part_of_scheme
}
