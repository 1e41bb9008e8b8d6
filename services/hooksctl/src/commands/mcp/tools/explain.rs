//! The tools that ask the inspector about deliveries, events and rejected requests. They may return
//! headers, because the inspector knows each source's scheme and masks all credentials.

use super::Tool;
use crate::client::Inspector;
use crate::commands::mcp::Context;
use crate::commands::mcp::arguments::{EventArgument, Limit, Source};
use crate::commands::mcp::summary::{short, shortened};
use crate::output::delivery::error_headline;
use anyhow::Result;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::events::{EventDetail, ExcludedSubscription};
use hooks_inspector_api::push::{
    Attempt, Delivery, DeliveryDetail, DeliveryQuery, StateFilter, Subscription,
};
use hooks_inspector_api::sources::RejectedRequestDetail;
use rmcp::schemars::{self, JsonSchema};
use serde::Deserialize;
use serde_json::{Value, json};

/// The maximum number of subscriptions in each list of an explanation. Each delivery takes a
/// request.
const MAX_SUBSCRIPTIONS: usize = 20;
/// How many of a delivery's most recent attempts an explanation includes.
const MAX_ATTEMPTS: usize = 5;
/// The maximum number of headers in an explanation. Providers and their proxies send about 30.
const MAX_HEADERS: usize = 64;
/// Anybody can send a request that gets rejected, so this and the following limits keep its text to
/// about 2 KB. That is enough for real header names and signatures.
const MAX_NAMES: usize = 32;
const MAX_NAME_BYTES: usize = 40;
const MAX_VALUES: usize = 6;
const MAX_VALUE_BYTES: usize = 160;
const MAX_METHOD_BYTES: usize = 10;

/// Lists the deliveries of events to subscriptions, newest first, each with its last result.
/// explain_event has the attempts and responses.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListDeliveries {
    source: Option<Source>,
    /// The name of a subscription.
    subscription: Option<String>,
    /// Only deliveries in this state. `failed` is given up, and `failures` adds those that are
    /// retrying.
    #[schemars(with = "Option<String>", extend("enum" = StateFilter::ALL))]
    state: Option<StateFilter>,
    limit: Option<Limit>,
}

impl Tool for ListDeliveries {
    const NAME: &str = "list_deliveries";

    async fn call(self, context: &Context) -> Result<Value> {
        let inspector = context.global.inspector()?;
        let Limit(limit) = self.limit.unwrap_or_default();
        let subscription = match &self.subscription {
            Some(name) => Some(inspector.subscription_id(name).await?),
            None => None,
        };

        let query = DeliveryQuery {
            subscription,
            source: self.source.as_deref().cloned(),
            state: self.state,
            limit: Some(limit.into()),
            ..DeliveryQuery::default()
        };
        let (deliveries, has_more) = inspector.deliveries(&query)?.take(limit.into()).await?;

        // An unknown source also has an empty list. Looking it up turns that into an error.
        if deliveries.is_empty()
            && let Some(source) = &self.source
        {
            inspector.source(source).await?;
        }

        let deliveries: Vec<Value> = deliveries.iter().map(delivery).collect();
        Ok(json!({"deliveries": deliveries, "has_more": has_more}))
    }
}

fn delivery(delivery: &Delivery) -> Value {
    let mut object = json!({
        "id": delivery.id,
        "event": format!("{}/{}", delivery.source, delivery.sequence),
        "subscription": delivery.subscription_name,
        "state": delivery.state,
        "attempts": delivery.attempts,
        "last_status": delivery.last_status,
        "last_outcome": delivery.last_outcome,
        "untrusted": {"last_error": delivery.last_error.as_deref().map(short)},
    });

    if delivery.unsent_total > 0 {
        object["unsent_total"] = delivery.unsent_total.into();
    }
    if let Some(event) = delivery.replacement() {
        object["replaced_by"] = event.into();
    }
    if delivery.state != DeliveryState::Delivered
        && let Some(warning) = delivery.resend_warning()
    {
        object["resend_warning"] = warning.into();
    }
    if delivery.waits_for_period {
        object["waits_for_newer_events_until"] = json!(delivery.next_attempt_at);
    }
    object
}

/// Explains what happened to an event. Returns its headers with credentials masked, its
/// `deliveries` with their last five attempts, the subscriptions whose filter has `excluded` it,
/// and those that are `behind` and have not reached it yet. A failing delivery can have a `finding`
/// under `untrusted`, which says what sets the failing events apart from the delivered ones.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExplainEvent {
    event: EventArgument,
}

impl Tool for ExplainEvent {
    const NAME: &str = "explain_event";

    async fn call(self, context: &Context) -> Result<Value> {
        let inspector = context.global.inspector()?;
        let event = inspector
            .event_detail(&self.event.source, self.event.sequence)
            .await?;
        let behind = subscriptions_behind(&inspector, &event).await?;

        let mut deliveries = Vec::new();
        for delivery in event.deliveries.iter().take(MAX_SUBSCRIPTIONS) {
            let detail = inspector.delivery(&delivery.id).await?;
            let mut object = delivery_with_attempts(&detail);
            if let Some(text) = finding(&inspector, delivery).await {
                object["untrusted"]["finding"] = text.into();
            }
            deliveries.push(object);
        }

        let exclusions: Vec<Value> = event
            .excluded
            .iter()
            .take(MAX_SUBSCRIPTIONS)
            .map(exclusion)
            .collect();
        let list_lengths = [event.deliveries.len(), event.excluded.len(), behind.len()];
        let has_more = list_lengths
            .iter()
            .any(|length| *length > MAX_SUBSCRIPTIONS);
        let headers = event
            .headers
            .iter()
            .map(|header| (header.name.as_str(), header.value.as_str()));

        Ok(json!({
            "event": self.event.to_string(),
            "received_at": event.received_at,
            "erased_at": event.erased_at,
            "duplicates": event.duplicates.count,
            "deliveries": deliveries,
            "excluded": exclusions,
            "behind": behind[..behind.len().min(MAX_SUBSCRIPTIONS)],
            "has_more": has_more,
            "untrusted": request(&event.method, &event.path, headers),
        }))
    }
}

/// Returns the *finding* that covers this delivery, if any. A finding says what a subscription's
/// failing events have in common, such as their currency.
async fn finding(inspector: &Inspector, delivery: &Delivery) -> Option<String> {
    if !delivery.is_actionable() || delivery.history_length() == 0 {
        return None;
    }

    let findings = inspector.findings(&delivery.subscription_id).await;
    let finding = findings
        .iter()
        .find(|finding| finding.sequences.contains(&delivery.sequence))?;
    Some(format!("{} {}", finding.message, finding.comparison))
}

/// Lists the subscriptions that will get the event, but have no delivery for it yet.
async fn subscriptions_behind(inspector: &Inspector, event: &EventDetail) -> Result<Vec<Value>> {
    if event.erased_at.is_some() {
        return Ok(Vec::new());
    }

    let subscriptions = inspector.subscriptions(Some(&event.source)).await?;
    Ok(subscriptions
        .iter()
        .filter(|subscription| is_behind(subscription, event))
        .map(|behind| json!({"subscription": behind.settings.name, "state": behind.state}))
        .collect())
}

fn is_behind(subscription: &Subscription, event: &EventDetail) -> bool {
    if subscription.cursor >= event.sequence {
        return false;
    }

    let has_delivery = event
        .deliveries
        .iter()
        .any(|delivery| delivery.subscription_id == subscription.id);
    let is_excluded = event
        .excluded
        .iter()
        .any(|exclusion| exclusion.subscription_id == subscription.id);
    !has_delivery && !is_excluded
}

fn exclusion(excluded: &ExcludedSubscription) -> Value {
    json!({"subscription": excluded.subscription_name, "condition": short(&excluded.condition)})
}

fn delivery_with_attempts(detail: &DeliveryDetail) -> Value {
    let attempts = &detail.attempt_history;
    let last = &attempts[attempts.len().saturating_sub(MAX_ATTEMPTS)..];

    let mut object = delivery(&detail.delivery);
    object["stale_signature_seconds"] = json!(detail.stale_signature_seconds);
    object["last_attempts"] = last.iter().map(attempt).collect();
    // The status can quote an error, and a script's error can quote the event.
    object["untrusted"]["status_message"] = short(&detail.status_message).into();
    object
}

/// Describes an attempt without its URL, whose path can be a credential, as with Slack.
fn attempt(attempt: &Attempt) -> Value {
    json!({
        "started_at": attempt.started_at,
        "duration_ms": attempt.duration_ms,
        "outcome": attempt.outcome,
        "status": attempt.status,
        "untrusted": {
            "error": attempt.error.as_deref().map(short),
            "headline": error_headline(attempt),
            "response": attempt.response.as_ref().map(|response| short(&response.0)),
        },
    })
}

fn request<'a>(
    method: &str,
    path: &str,
    headers: impl ExactSizeIterator<Item = (&'a str, &'a str)>,
) -> Value {
    let omitted = headers.len().saturating_sub(MAX_HEADERS);
    let headers: Vec<String> = headers
        .take(MAX_HEADERS)
        .map(|(name, value)| short(&format!("{name}: {value}")))
        .collect();

    json!({
        "method": short(method),
        "path": short(path),
        "headers": headers,
        "omitted_headers": omitted,
    })
}

/// Explains why a source rejected a request, for example because it was signed with another secret.
/// Call this if a webhook was sent but no event arrived. Anybody can send such a request, so the
/// result has only the names of its headers, and the values of those that the source's scheme
/// reads. Needs an administrator's token.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExplainRejection {
    source: Source,
    /// The id of a rejected request. Default: the newest one of the last day.
    id: Option<i64>,
}

impl Tool for ExplainRejection {
    const NAME: &str = "explain_rejection";

    async fn call(self, context: &Context) -> Result<Value> {
        let inspector = context.global.inspector()?;
        let detail = inspector.rejected_request(&self.source, self.id).await?;

        let rejected = &detail.rejected;
        Ok(json!({
            "id": rejected.id,
            "rejected_at": rejected.at,
            "status": rejected.status,
            "verdict": rejected.verdict,
            "certain": rejected.certain,
            "body_bytes": rejected.body_bytes,
            "untrusted": rejected_request(&detail),
        }))
    }
}

/// Describes a rejected request. It leaves out the path, the body, and the values of headers that
/// the source's scheme does not read.
fn rejected_request(detail: &RejectedRequestDetail) -> Value {
    let RejectedRequestDetail {
        rejected,
        headers,
        scheme_headers,
        ..
    } = detail;

    let names = headers
        .iter()
        .take(MAX_NAMES)
        .map(|(name, _)| shortened(name, MAX_NAME_BYTES));
    let values = headers
        .iter()
        .filter(|(name, _)| scheme_headers.contains(&name.to_ascii_lowercase()))
        .take(MAX_VALUES)
        .map(|(name, value)| format!("{name}: {}", shortened(value, MAX_VALUE_BYTES)));

    json!({
        "method": shortened(&rejected.method, MAX_METHOD_BYTES),
        "header_names": names.collect::<Vec<_>>(),
        "omitted_headers": headers.len().saturating_sub(MAX_NAMES),
        "headers": values.collect::<Vec<_>>(),
        // The reasons for rejecting a published event can quote that event.
        "reasons": rejected.reasons.iter().map(|reason| short(reason)).collect::<Vec<_>>(),
    })
}
