//! Reads everything that the page of an event shows.

use super::forward_results::ForwardResults;
use crate::audit::store::entries::AuditRow;
use crate::events::api::find;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::problems::Problems;
use crate::push::api::deliveries::details;
use crate::push::filter::stored_exclusions;
use crate::push::status::{self, StatusDetails};
use crate::push::{self, subscriptions};
use crate::{audit, sources};
use hooks_core::db::duplicates;
use hooks_core::event::Duplicates;
use hooks_core::event::Event;
use hooks_core::event::delivery::SubscriptionId;
use hooks_filter::{Exclusion, UnreadableBody};
use hooks_inspector_api::problems::ProblemQuery;
use hooks_inspector_api::push::{DeliveryDetail, Subscription};
use hooks_inspector_api::sources::Listener;
use hooks_postgres::Connection;
use time::{Duration, OffsetDateTime};

/// The largest body that a page shows. Larger ones can only be downloaded.
pub const MAX_BODY_BYTES: i64 = 1 << 20;
/// Within this time, a forwarder has usually made all its attempts for a new event.
const FORWARD_TIME: Duration = Duration::seconds(15);
/// How often the page refreshes the event's status while the user waits for a forward result.
const WAITING_REFRESH_SECONDS: i32 = 1;
/// How often the page refreshes the status while a delivery is unfinished.
const BUSY_REFRESH_SECONDS: i32 = 2;
/// How often the page refreshes the status otherwise.
const IDLE_REFRESH_SECONDS: i32 = 15;

/// An event and everything that happened to it.
#[derive(Debug)]
pub struct EventData {
    pub event: Event,
    pub body_bytes: i64,
    /// Whether a credential in the body of `event` has been masked.
    pub is_body_masked: bool,
    pub deliveries: Vec<DeliveryDetail>,
    /// Subscriptions that have not reached the event yet, each with its status.
    pub pending_subscriptions: Vec<(Subscription, StatusDetails)>,
    /// Subscriptions that skipped the event, because it was in a backlog that was cancelled.
    pub skipping_subscriptions: Vec<Subscription>,
    /// Subscriptions that have no delivery and whose current filter needs the body, which is broken.
    pub unreadable_for: Vec<(Subscription, UnreadableBody)>,
    /// Subscriptions that have no delivery and whose current filter excludes the event, each with
    /// the condition that excludes it.
    pub exclusions: Vec<(Subscription, Exclusion)>,
    pub subscriptions: Vec<Subscription>,
    /// All subscriptions whose filter excludes the event now, with or without a delivery.
    pub excluding_ids: Vec<SubscriptionId>,
    pub listeners: Vec<Listener>,
    /// Whether the source had a listener within a minute of the event.
    pub had_listener: bool,
    pub forward_results: ForwardResults,
    pub duplicates: Duplicates,
    /// The audit log's entries about the event. Empty unless the caller is an administrator.
    pub actions: Vec<AuditRow>,
}

impl EventData {
    pub async fn read(context: &RequestContext) -> Result<Self, Error> {
        let (mut event, body_bytes) = find(context, MAX_BODY_BYTES).await?;
        let db = context.connection().await?;
        let source = event.source.as_str();
        let sequence = event.sequence;

        let ids = push::store::deliveries::ids_by_event(&db, source, sequence).await?;
        let subscriptions = subscriptions::list(&db, Some(source)).await?;
        let listeners = sources::store::listeners::listeners(&db, Some(source)).await?;
        let had_listener =
            sources::store::listeners::had_listener(&db, source, event.received_at).await?;
        let forward_results = ForwardResults::read(context, &db, &event).await?;
        let duplicates = duplicates::for_event(&db, source, sequence).await?;
        let actions = operator_actions(context, &db, &event).await?;
        let deliveries = details(context, &db, &ids).await?;

        let mut exclusion_by_id =
            stored_exclusions(&db, &event, body_bytes, &subscriptions).await?;
        let excluding_ids = exclusion_by_id.keys().cloned().collect();

        // Find out why each subscription without a delivery has none.
        let skipping_ids =
            push::store::deliveries::skipped_by(&db, &subscriptions, sequence).await?;
        let mut skipping_subscriptions = Vec::new();
        let mut unreadable_for = Vec::new();
        let mut exclusions = Vec::new();
        let mut lagging_subscriptions = Vec::new();
        for subscription in &subscriptions {
            let has_delivery = deliveries
                .iter()
                .any(|detail| detail.delivery.subscription_id == subscription.id);
            if has_delivery {
                continue;
            }

            if let Some(exclusion) = exclusion_by_id.remove(&subscription.id) {
                match exclusion.unreadable {
                    Some(reason) => unreadable_for.push((subscription.clone(), reason)),
                    None => exclusions.push((subscription.clone(), exclusion)),
                }
            } else if subscription.cursor < sequence {
                lagging_subscriptions.push(subscription.clone());
            } else if skipping_ids.contains(&subscription.id) {
                skipping_subscriptions.push(subscription.clone());
            }
        }
        drop(db);
        let pending_subscriptions = with_statuses(context, lagging_subscriptions).await?;

        let is_body_masked = context.state.schemes.mask_body(&mut event);
        Ok(Self {
            event,
            body_bytes,
            is_body_masked,
            deliveries,
            pending_subscriptions,
            skipping_subscriptions,
            unreadable_for,
            exclusions,
            subscriptions,
            excluding_ids,
            listeners,
            had_listener,
            forward_results,
            duplicates,
            actions,
        })
    }

    /// The listeners that the event was or will be sent to. A listener that connected later and has
    /// passed the event is left out, because nobody knows whether it got the event.
    pub fn targeted_listeners(&self) -> impl Iterator<Item = &Listener> {
        let event = &self.event;
        self.listeners_without_report().filter(|listener| {
            listener.cursor < event.sequence || listener.since.0 <= event.received_at
        })
    }

    /// The listeners for which only the cursor shows whether they got the event. This leaves out
    /// forwarders that have reached the event, because they report their own results.
    pub fn listeners_without_report(&self) -> impl Iterator<Item = &Listener> {
        self.listeners.iter().filter(|listener| {
            let is_behind = listener.cursor < self.event.sequence
                && !self.forward_results.has_result_of(listener);
            listener.forward_target.is_none() || is_behind
        })
    }

    /// Seconds until the page refreshes the event's status.
    pub fn refresh_seconds(&self) -> i32 {
        let is_open = |detail: &DeliveryDetail| !detail.delivery.state.is_final();
        let has_forward = self
            .listeners
            .iter()
            .any(|listener| listener.forward_target.is_some());
        let is_new = OffsetDateTime::now_utc() - self.event.received_at < FORWARD_TIME;
        // A forward result can also arrive for an old event, because the caller can send it again
        // from the terminal at any time.
        let may_get_result = has_forward && (is_new || self.forward_results.has_own());

        if self.forward_results.is_awaited() {
            WAITING_REFRESH_SECONDS
        } else if !self.pending_subscriptions.is_empty()
            || self.deliveries.iter().any(is_open)
            || may_get_result
        {
            BUSY_REFRESH_SECONDS
        } else {
            IDLE_REFRESH_SECONDS
        }
    }
}

/// The audit log's entries about an event. Empty unless the caller is an administrator.
async fn operator_actions(
    context: &RequestContext,
    db: &Connection,
    event: &Event,
) -> Result<Vec<AuditRow>, Error> {
    if !context.caller.is_admin() {
        return Ok(Vec::new());
    }

    let subjects = [format!("{}/{}", event.source, event.sequence)];
    Ok(audit::store::entries::by_subjects(db, &subjects).await?)
}

/// Pairs each subscription with its status. All subscriptions must belong to the same source.
async fn with_statuses(
    context: &RequestContext,
    subscriptions: Vec<Subscription>,
) -> Result<Vec<(Subscription, StatusDetails)>, Error> {
    let Some(first) = subscriptions.first() else {
        return Ok(Vec::new());
    };
    let query = ProblemQuery {
        source: Some(first.source.clone()),
        subscription: None,
    };
    let problems = Problems::read(context, &[], Some(&query)).await?;

    let db = context.connection().await?;
    let statuses = status::read(&db, &subscriptions, &problems).await?;
    Ok(subscriptions.into_iter().zip(statuses).collect())
}
