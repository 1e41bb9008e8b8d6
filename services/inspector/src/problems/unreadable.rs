//! The events that a subscription did not get, because its filter needs their bodies and cannot read
//! them. Push-workers record them, and retention keeps them until they are sent or dismissed.

use super::draft::{Assessment, Draft};
use super::store::SubscriptionFacts;
use super::store::unreadable::{self as store, UnreadableFacts};
use crate::http::RequestContext;
use crate::http::error::Error;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::bulk_replay::EventRange;
use hooks_inspector_api::problems::{Problem, ProblemKind, Severity, Subject, SubjectKind};
use hooks_inspector_api::push::capped_count;
use hooks_inspector_api::shell::name_or_id;
use hooks_inspector_domain::push::unreadable;
use hooks_postgres::{Connection, StoreError};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

/// What the problem's `occurrence_id` stands for: a subscription's unreadable events up to the last
/// one that was shown. They are recorded in the order of the log, so it never covers one that is
/// recorded later.
///
/// The id holds both parts instead of naming a row, so that it stays valid when some of the events
/// are sent or erased.
struct Occurrence {
    subscription_id: SubscriptionId,
    last_sequence: i64,
}

impl Occurrence {
    fn id(&self) -> Uuid {
        let hash = Sha256::digest(self.subscription_id.as_str());
        let (subscription_part, _) = Uuid::from_slice(&hash[..16])
            .expect("16 bytes")
            .as_u64_pair();
        Uuid::from_u64_pair(subscription_part, self.last_sequence.cast_unsigned())
    }

    /// None if the id belongs to no subscription.
    async fn find(db: &Connection, id: Uuid) -> Result<Option<Self>, StoreError> {
        let (_, last_sequence) = id.as_u64_pair();
        let subscription_ids = store::subscription_ids(db).await?;

        let mut candidates = subscription_ids.into_iter().map(|subscription_id| Self {
            subscription_id,
            last_sequence: last_sequence.cast_signed(),
        });
        Ok(candidates.find(|candidate| candidate.id() == id))
    }
}

/// Returns a problem for each of the subscriptions that has unreadable events.
pub(super) async fn examine(
    db: &Connection,
    subscriptions: &[SubscriptionFacts],
) -> Result<Vec<Assessment>, StoreError> {
    let affected = subscriptions
        .iter()
        .filter(|facts| facts.has_unreadable_events);
    let ids = Vec::from_iter(affected.map(|facts| &facts.id));
    if ids.is_empty() {
        return Ok(Vec::new());
    }

    let all = store::facts(db, &ids, i64::MAX).await?;
    Ok(all.iter().map(assessment).collect())
}

/// Describes the events that dismissing this id would cover. None if there are none.
pub(crate) async fn problem(db: &Connection, id: Uuid) -> Result<Option<Problem>, StoreError> {
    let Some(shown) = Occurrence::find(db, id).await? else {
        return Ok(None);
    };

    let found = store::facts(db, &[&shown.subscription_id], shown.last_sequence).await?;
    Ok(found.first().map(|facts| assessment(facts).problem))
}

/// Dismisses the events that the id in the request's path stands for. Returns false if it is the id
/// of another kind of problem. Repeating the request changes nothing.
pub(super) async fn dismiss(context: &RequestContext) -> Result<bool, Error> {
    let id = context.uuid("id", "problem")?;
    let db = context.connection().await?;
    let Some(shown) = Occurrence::find(&db, id).await? else {
        return Ok(false);
    };

    let actor = context.actor();
    unreadable::dismiss(&db, &actor, &shown.subscription_id, shown.last_sequence).await?;
    Ok(true)
}

fn assessment(facts: &UnreadableFacts) -> Assessment {
    let UnreadableFacts { name, source, .. } = facts;
    let events = EventRange {
        first: facts.first,
        last: facts.last,
    };
    let occurrence = Occurrence {
        subscription_id: facts.id.clone(),
        last_sequence: facts.last,
    };
    let id = occurrence.id();

    let count = capped_count(facts.count);
    let (noun, were, bodies, them) = match facts.count {
        1 => ("event", "was", "body", "it"),
        _ => ("events", "were", "bodies", "them"),
    };
    let cause = format!("cannot read the {bodies} of {}", event_names(facts));

    let message = format!("{count} unreadable {noun} {were} not sent. The filter {cause}.");
    let advice = format!(
        "If this receiver may have {them}, replay {them} and ignore the filter. Otherwise dismiss \
         this warning. Retention keeps {them} until then."
    );
    let alert = format!(
        "{count} {noun} {were} not sent to subscription {name}, because its filter {cause}. Look \
         at {them} with `hooksctl events list {source} --subscription {argument} --state \
         unreadable --after {before_first}`. If this receiver may have {them}, run `hooksctl \
         replay {source}/{events} --subscription {argument} --state unreadable --ignore-filter`. \
         Otherwise run `hooksctl doctor --dismiss {id}`.",
        argument = name_or_id(name, facts.id.as_str()),
        before_first = facts.first - 1,
    );

    let mut draft = Draft::new(ProblemKind::UnreadableEvents, Severity::Warning, message)
        .since(facts.since)
        .size(facts.count)
        .alert(alert)
        .advice(advice);
    draft.next_step.occurrence_id = Some(id);
    draft.next_step.events = Some(events);
    draft.about(&Subject {
        kind: SubjectKind::Subscription,
        name: name.clone(),
        source: Some(source.clone()),
        subscription_id: Some(facts.id.clone()),
    })
}

/// Names the oldest events and the last one, as in `shop/3, shop/5 and others up to shop/90`.
fn event_names(facts: &UnreadableFacts) -> String {
    let name = |sequence: &i64| format!("{}/{sequence}", facts.source);
    let named = Vec::from_iter(facts.oldest_sequences.iter().map(name)).join(", ");

    if facts.oldest_sequences.contains(&facts.last) {
        return named;
    }
    format!("{named} and others up to {}", name(&facts.last))
}
