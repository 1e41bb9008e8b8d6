//! The mechanism behind retries, cancellations and the batches of a replay
//! (docs/design/delivery.md#bulk-actions).
//!
//! A *bulk action* begins with one transaction that lists everything it has to do, divided into
//! *steps*. Each step changes one subscription, and the transaction that does so also marks the
//! step as done and stores its result. So any number of requests can work on one action, after each
//! other or at the same time: each step happens once, and every request reports the same totals.
//!
//! # Invariant: bulk actions act as one
//!
//! A subscription that delivers in order starts no request between the steps of an action
//! (docs/design/delivery.md#the-model), because each step but the last puts a *hold* on it. If the
//! action is interrupted, the hold expires after 30 seconds.

use super::error::OperatorError;
use super::rights::{OperatorAction, authorize};
use super::store::statements::{
    ADD_STEP_RESULT, END_HOLD, FIND_ACTION, HOLD, INSERT_ACTION, INSERT_STEPS, NEXT_STEP,
    SET_ACTION_SETTINGS, STEP_RESULTS, TAKE_STEP,
};
use super::transaction::lock_unless_deleted;
use crate::event_log::store::time_limit::allow_longer;
use crate::store::audit::Actor;
use hooks_core::db::notify_or_log;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, query, transaction};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Debug;
use std::time::Instant;
use tokio_postgres::types::Json;
use uuid::Uuid;

/// How many deliveries a step should have at most. Workers can't claim the subscription's deliveries
/// during a step.
pub const STEP_SIZE: i64 = 1_000;

/// Identifies a bulk action.
#[derive(Debug, Clone)]
pub struct ActionKey {
    /// The same in all requests for the action.
    pub id: Uuid,
    /// The same in all requests that may start it.
    pub request_hash: Vec<u8>,
}

impl ActionKey {
    /// The key of an action that no other request can continue.
    pub fn random() -> Self {
        Self {
            id: Uuid::new_v4(),
            request_hash: Vec::new(),
        }
    }
}

/// Whether an action has been started.
///
/// # Errors
/// If a statement fails.
pub async fn exists(db: &Connection, key: &ActionKey) -> Result<bool, OperatorError> {
    Ok(db.row(query!(FIND_ACTION { id: key.id })).await?.is_some())
}

/// Starts an action, unless it exists. `list` inserts the steps, and returns the action's settings.
pub(super) async fn start<S: Serialize + Debug + Sync>(
    db: &Connection,
    key: &ActionKey,
    list: impl Future<Output = Result<S, OperatorError>>,
) -> Result<(), OperatorError> {
    let ActionKey { id, request_hash } = key;

    transaction(db, async {
        if db.run(query!(INSERT_ACTION { id, request_hash })).await? == 0 {
            let first = db.one_row(query!(FIND_ACTION { id })).await?;
            if first.get::<_, Vec<u8>>("request_hash") != *request_hash {
                return Err(OperatorError::ActionMismatch);
            }
            return Ok(());
        }

        let _extra_time = allow_longer(db).await?;
        let settings = Json(list.await?);
        db.run(query!(SET_ACTION_SETTINGS { id, settings })).await?;
        Ok(())
    })
    .await
}

/// A step for [`insert_steps`]. `work` lists `size` deliveries or events.
pub(super) struct NewStep<W> {
    pub subscription: SubscriptionId,
    pub size: usize,
    pub work: W,
}

/// Gives a new action its steps. Those of one subscription must follow each other.
pub(super) async fn insert_steps<W: Serialize + Debug + Sync>(
    db: &Connection,
    key: &ActionKey,
    steps: &[NewStep<W>],
) -> Result<(), OperatorError> {
    let mut subscription_ids = Vec::new();
    let mut sizes = Vec::new();
    let mut works = Vec::new();
    for step in steps {
        subscription_ids.push(step.subscription.as_str());
        sizes.push(step.size as i32);
        works.push(Json(&step.work));
    }

    let query = query!(INSERT_STEPS {
        action_id: key.id,
        subscription_ids,
        sizes,
        works
    });
    db.run(query).await?;
    Ok(())
}

/// What all requests together have done for an action.
#[derive(Debug)]
pub struct Progress<S, R> {
    /// What the action was started with.
    pub settings: S,
    /// The results of the steps, in their order.
    pub results: Vec<R>,
    /// How many deliveries or events are left. The action is finished if there are none.
    pub remaining: i64,
}

/// One request's work on an action.
pub(super) struct Run<S> {
    pub settings: S,
    action_id: Uuid,
    deadline: Option<Instant>,
    /// The number of the step that this request was given last.
    last_number: Option<i32>,
}

impl<S: DeserializeOwned> Run<S> {
    /// Without a `deadline`, the run goes on until the action is finished.
    pub async fn open(
        db: &Connection,
        key: &ActionKey,
        deadline: Option<Instant>,
    ) -> Result<Self, OperatorError> {
        let row = db.row(query!(FIND_ACTION { id: key.id })).await?;
        let Json(settings) = row.ok_or(OperatorError::NoAction)?.try_get("settings")?;

        Ok(Self {
            settings,
            action_id: key.id,
            deadline,
            last_number: None,
        })
    }

    /// The next step, unless none is left or the time is up. Every run gets at least one step, so
    /// that an action advances however slow the database is.
    pub async fn next_step<W: DeserializeOwned>(
        &mut self,
        db: &Connection,
    ) -> Result<Option<Step<W>>, OperatorError> {
        let is_late = self.deadline.is_some_and(|at| Instant::now() > at);
        if is_late && self.last_number.is_some() {
            return Ok(None);
        }

        let action_id = self.action_id;
        let number = self.last_number.unwrap_or(0);
        let Some(row) = db.row(query!(NEXT_STEP { action_id, number })).await? else {
            return Ok(None);
        };

        let Json(work) = row.try_get("work")?;
        let step = Step {
            subscription: row.get("subscription_id"),
            work,
            action_id,
            number: row.get("number"),
            size: row.get("size"),
            done: row.get("done"),
            is_last: row.get("is_last"),
        };
        self.last_number = Some(step.number);
        Ok(Some(step))
    }

    /// Reads the results of all steps, whichever request has done them.
    pub async fn progress<R: DeserializeOwned>(
        self,
        db: &Connection,
    ) -> Result<Progress<S, R>, OperatorError> {
        let action_id = self.action_id;
        let rows = db.rows(query!(STEP_RESULTS { action_id })).await?;

        let mut progress = Progress {
            settings: self.settings,
            results: Vec::new(),
            remaining: 0,
        };
        for row in rows {
            let Json::<Vec<R>>(results) = row.try_get("results")?;
            progress.results.extend(results);
            progress.remaining += i64::from(row.get::<_, i32>("remaining"));
        }
        Ok(progress)
    }
}

/// A step that was unfinished when it was read.
pub(super) struct Step<W> {
    pub subscription: SubscriptionId,
    /// Lists all items of the step, also those that are done.
    pub work: W,
    /// Whether this is the action's last step for the subscription.
    pub is_last: bool,
    action_id: Uuid,
    number: i32,
    size: i32,
    done: i32,
}

impl<W> Step<W> {
    /// How many of the step's items are done.
    pub fn done(&self) -> usize {
        self.done as usize
    }

    /// How many are not.
    pub fn remaining(&self) -> usize {
        (self.size - self.done) as usize
    }

    /// Marks the step as done without a result, because its subscription is gone.
    pub async fn skip(&self, db: &Connection) -> Result<(), OperatorError> {
        self.take(db, self.remaining()).await?;
        Ok(())
    }

    /// Runs `change` for the next `count` items, unless another request has done so, and stores its
    /// result in the same transaction. By then, the subscription is locked, and the actor has the
    /// right to take the `action`.
    pub async fn commit<R: Serialize + Debug + Sync>(
        &self,
        db: &Connection,
        actor: &Actor,
        action: OperatorAction<'_>,
        count: usize,
        change: impl Future<Output = Result<R, OperatorError>>,
    ) -> Result<(), OperatorError> {
        let (action_id, number) = (self.action_id, self.number);
        let subscription_id = &self.subscription;

        transaction(db, async {
            if !self.take(db, count).await? {
                return Ok(());
            }

            let access = async {
                lock_unless_deleted(db, subscription_id).await?;
                authorize(db, actor, subscription_id, action).await
            };
            match access.await {
                Ok(_) => {}
                // The subscription was deleted meanwhile, or the actor lost access to its source.
                Err(OperatorError::NoSubscription(_)) => return Ok(()),
                Err(error) => return Err(error),
            }

            let result = Json(change.await?);
            self.hold_unless_finished(db, count).await?;
            let query = query!(ADD_STEP_RESULT {
                action_id,
                number,
                result
            });
            db.run(query).await?;
            Ok(())
        })
        .await?;

        notify_or_log(db, "!push").await;
        Ok(())
    }

    /// Marks the next `count` items as done. Returns false if another request was faster.
    async fn take(&self, db: &Connection, count: usize) -> Result<bool, OperatorError> {
        let count = count as i32;
        let query = query!(TAKE_STEP {
            action_id: self.action_id,
            number: self.number,
            done: self.done,
            count
        });
        Ok(db.run(query).await? == 1)
    }

    async fn hold_unless_finished(
        &self,
        db: &Connection,
        count: usize,
    ) -> Result<(), OperatorError> {
        let action_id = self.action_id;
        let subscription_id = &self.subscription;

        if self.is_last && count == self.remaining() {
            let query = query!(END_HOLD {
                subscription_id,
                action_id
            });
            db.run(query).await?;
        } else {
            let query = query!(HOLD {
                subscription_id,
                action_id
            });
            db.run(query).await?;
        }
        Ok(())
    }
}
