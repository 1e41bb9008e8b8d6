//! Makes many changes to subscriptions in one transaction, so that either all or none take effect.
//!
//! Each step is checked first, without a lock, because resolving a name or running a script may
//! take seconds. [`commit`] then locks the subscriptions. If they haven't changed since the caller
//! read them, the checks still hold.

use super::narrowing::ExcludedDeliveries;
use super::{
    CreatedSubscription, OnLoss, PreparedSubscription, SettingsEdit, check, drop_excluded, list,
    remove, save, waiting,
};
use crate::event_log::store::time_limit::allow_longer;
use crate::push::checks::SettingsContext;
use crate::push::error::OperatorError;
use crate::push::open_keys::OpenDeliveryKeys;
use crate::push::store::statements::LOCK_CURSORS;
use futures_util::future::join_all;
use hooks_core::db::notify_or_log;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::push::{EventLoss, Subscription, Undelivered};
use hooks_postgres::{Connection, query, transaction};
use hooks_push_api::settings::{NewSubscription, SubscriptionSettings};
use serde_json::{Map, Value};
use std::collections::HashMap;
use std::time::Instant;

/// How many steps send their statements without waiting for each other. With a database that is
/// 30 ms away, one step after the other would take minutes.
pub const CONCURRENT_STEPS: usize = 50;

/// Why a batch has changed nothing.
#[derive(Debug, thiserror::Error)]
pub enum BatchError {
    /// The subscription with this name was created, changed or deleted after the caller read it.
    #[error("somebody has changed the subscription `{0}` since the changes were planned")]
    Outdated(String),
    /// A step would lose events.
    #[error("the subscription `{name}` would lose events ({loss})")]
    LosesEvents {
        /// The name of the subscription.
        name: String,
        /// What it would lose.
        loss: EventLoss,
    },
    /// A step has failed.
    #[error(transparent)]
    Step(#[from] OperatorError),
}

impl From<tokio_postgres::Error> for BatchError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Step(error.into())
    }
}

/// A change to one subscription that has passed its checks.
#[derive(derive_more::Debug)]
#[debug("Step")]
pub struct Step<'a>(Action<'a>);

enum Action<'a> {
    Create {
        new: Box<PreparedSubscription>,
        replaces: Option<&'a Subscription>,
    },
    Update {
        before: &'a Subscription,
        changes: Map<String, Value>,
        edit: Box<SettingsEdit>,
    },
    Delete(&'a Subscription),
}

impl<'a> Step<'a> {
    /// Checks a new subscription, which takes the place of `replaces`.
    ///
    /// # Errors
    /// [`OperatorError::Invalid`] lists every invalid setting.
    pub async fn create(
        context: &SettingsContext,
        new: &NewSubscription,
        replaces: Option<&'a Subscription>,
    ) -> Result<Self, OperatorError> {
        let new = Box::new(PreparedSubscription::check(context, new).await?);
        Ok(Self(Action::Create { new, replaces }))
    }

    /// Checks changes to the settings of a subscription.
    ///
    /// # Errors
    /// As [`super::dry_run`].
    pub async fn update(
        db: &Connection,
        context: &SettingsContext,
        before: &'a Subscription,
        changes: Map<String, Value>,
    ) -> Result<Self, OperatorError> {
        let edit = Box::new(check(db, context, &before.id, &changes).await?);
        Ok(Self(Action::Update {
            before,
            changes,
            edit,
        }))
    }

    /// The deletion of a subscription.
    pub fn delete(subscription: &'a Subscription) -> Self {
        Self(Action::Delete(subscription))
    }

    /// The subscription that the step changes or deletes, as the caller has read it.
    pub fn existing(&self) -> Option<&'a Subscription> {
        match &self.0 {
            Action::Create { replaces, .. } => *replaces,
            Action::Update { before, .. } | Action::Delete(before) => Some(*before),
        }
    }

    /// The subscription that the step creates.
    pub fn new_subscription(&self) -> Option<&NewSubscription> {
        match &self.0 {
            Action::Create { new, .. } => Some(&new.request),
            Action::Update { .. } | Action::Delete(_) => None,
        }
    }

    /// The names of the settings that an update changes.
    pub fn changed(&self) -> &[String] {
        match &self.0 {
            Action::Update { edit, .. } => &edit.changed,
            Action::Create { .. } | Action::Delete(_) => &[],
        }
    }

    /// The subscription as an update leaves it, with masks in place of secrets.
    pub fn edited(&self) -> Option<Subscription> {
        let Action::Update { before, edit, .. } = &self.0 else {
            return None;
        };
        Some(Subscription {
            settings: masked(&edit.after),
            ..(*before).clone()
        })
    }

    /// The events that the step would lose, given the `current` state of [`Self::existing`].
    ///
    /// # Errors
    /// If a statement fails.
    pub async fn loss(
        &self,
        db: &Connection,
        current: &Subscription,
        deadline: Instant,
    ) -> Result<Option<EventLoss>, OperatorError> {
        if let Action::Update { edit, .. } = &self.0 {
            let filter = edit.after.r#where.as_ref();
            let dropped = waiting::dropped_by(db, current, filter, deadline).await?;
            return Ok((!dropped.is_none()).then_some(EventLoss::Dropped(dropped)));
        }

        let undelivered = waiting::undelivered(db, current, deadline).await?;
        let has_any = undelivered != Undelivered::default();
        Ok(has_any.then_some(EventLoss::Undelivered(undelivered)))
    }

    /// Fails if the step's subscription has changed, or would lose events. It must be locked.
    async fn verify(
        &self,
        db: &Connection,
        all: &HashMap<SubscriptionId, Subscription>,
        deadline: Instant,
    ) -> Result<(), BatchError> {
        let Some(seen) = self.existing() else {
            return Ok(());
        };

        let name = seen.settings.name.clone();
        let current = all.get(&seen.id);
        let Some(current) = current.filter(|current| current.updated_at == seen.updated_at) else {
            return Err(BatchError::Outdated(name));
        };

        match self.loss(db, current, deadline).await? {
            Some(loss) => Err(BatchError::LosesEvents { name, loss }),
            None => Ok(()),
        }
    }

    async fn write(&self, db: &Connection, context: &SettingsContext) -> Result<(), BatchError> {
        match &self.0 {
            Action::Create { new, replaces } => {
                if let Some(old) = replaces {
                    remove(db, &context.actor, &old.id).await?;
                }
                new.insert(db, context).await?;
            }
            Action::Update { edit, .. } if edit.changed.is_empty() => {}
            Action::Update {
                before,
                changes,
                edit,
            } => {
                // `verify` has found no loss, but an excluded request may be open.
                let excluded = ExcludedDeliveries::default();
                drop_excluded(db, context, &before.id, edit, excluded, OnLoss::Accept).await?;

                let keys = OpenDeliveryKeys::default();
                save(db, context, &before.id, edit, changes, keys).await?;
            }
            Action::Delete(old) => {
                remove(db, &context.actor, &old.id).await?;
            }
        }
        Ok(())
    }
}

fn masked(settings: &SubscriptionSettings) -> SubscriptionSettings {
    let encrypted = settings.encrypted().without_empty().masked();
    settings.clone().with_encrypted(encrypted)
}

/// What a batch has done.
#[derive(Debug)]
pub struct Committed {
    /// For each step, the subscription that it has created, with masks in place of secrets.
    pub created: Vec<Option<CreatedSubscription>>,
    /// The subscriptions that have a new URL and open deliveries. The caller makes their retries
    /// due.
    pub moved: Vec<SubscriptionId>,
}

/// Makes the changes of all steps, or of none. Nothing is read after the commit, because an error
/// would then lose the generated secrets.
///
/// # Errors
/// See [`BatchError`].
pub async fn commit(
    db: &Connection,
    context: &SettingsContext,
    steps: &[Step<'_>],
) -> Result<Committed, BatchError> {
    let existing = steps.iter().filter_map(Step::existing);
    let subscription_ids: Vec<_> = existing.map(|subscription| &subscription.id).collect();

    let mut stored = transaction(db, async {
        // Removing an ordering key makes all waiting deliveries due, which can take long.
        let _extra_time = allow_longer(db).await?;
        db.run(query!(LOCK_CURSORS { subscription_ids })).await?;

        let all = by_id(db).await?;
        let deadline = waiting::deadline();
        for chunk in steps.chunks(CONCURRENT_STEPS) {
            let mut checks = Vec::new();
            for step in chunk {
                checks.push(step.verify(db, &all, deadline));
            }
            first_cause(join_all(checks).await)?;
        }

        for chunk in steps.chunks(CONCURRENT_STEPS) {
            let mut writes = Vec::new();
            for step in chunk {
                writes.push(step.write(db, context));
            }
            first_cause(join_all(writes).await)?;
        }

        Ok::<_, BatchError>(by_id(db).await?)
    })
    .await?;
    notify_or_log(db, "!push").await;

    let mut created = Vec::new();
    let mut moved = Vec::new();
    for Step(action) in steps {
        created.push(match action {
            Action::Create { new, .. } => stored.remove(&new.id).map(|subscription| {
                let settings = masked(&new.request.settings);
                CreatedSubscription {
                    subscription: Subscription {
                        settings,
                        ..subscription
                    },
                    secret: new.secret.clone(),
                }
            }),
            Action::Update { .. } | Action::Delete(_) => None,
        });

        if let Action::Update { before, edit, .. } = action
            && edit.changes_url()
            && stored.get(&before.id).is_some_and(|after| after.open > 0)
        {
            moved.push(before.id.clone());
        }
    }
    Ok(Committed { created, moved })
}

async fn by_id(db: &Connection) -> Result<HashMap<SubscriptionId, Subscription>, OperatorError> {
    let all = list(db, None).await?;
    Ok(all.into_iter().map(|one| (one.id.clone(), one)).collect())
}

/// Returns the error that says most. Once a statement has failed, the database rejects those of all
/// other steps too, so a database error may be only a consequence.
fn first_cause(results: Vec<Result<(), BatchError>>) -> Result<(), BatchError> {
    let errors = results.into_iter().filter_map(Result::err);
    let is_from_database =
        |error: &BatchError| matches!(error, BatchError::Step(OperatorError::Database(_)));

    match errors.min_by_key(is_from_database) {
        Some(error) => Err(error),
        None => Ok(()),
    }
}
