//! Runs the real actions of operators, and stops them before each transaction.

use super::story::{Action, Customer, Order, PERIOD};
use crate::support::again;
use crate::support::rig::{Rig, SOURCE, settings_context, tester};
use hooks_core::Secret;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_filter::{Document, EventParts};
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::push::batch_replay::{RecipientEvents, find_recipients};
use hooks_inspector_domain::push::bulk_action::ActionKey;
use hooks_inspector_domain::push::bulk_cancel::{self, CancelSelection, SelectedSubscription};
use hooks_inspector_domain::push::bulk_retry::{self, BulkFilter};
use hooks_inspector_domain::push::{OperatorError, deliveries, subscriptions};
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, connect, transaction};
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::{At, Proxy, Trip};
use serde_json::{Value, json};
use std::cell::Cell;
use std::time::Duration;
use time::OffsetDateTime;

/// So that workers can run after each delivery of a bulk action.
const STEP_SIZE: i64 = 1;

/// An event that an action names.
#[derive(Clone)]
pub struct NamedEvent {
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    pub customer: Customer,
    pub delivery: Option<DeliveryId>,
}

pub struct Operator {
    db: Connection,
    gate: Gate,
    transactions: Trip,
    /// How many of them have passed the gate.
    allowed: Cell<usize>,
    _proxy: Proxy,
}

/// The id is part of each key's hash, so every story uses the same.
pub fn subscription_id() -> SubscriptionId {
    SubscriptionId::from("sub_model".to_owned())
}

pub fn body_of(customer: Customer) -> Vec<u8> {
    let key = (customer != Customer::Guest).then(|| format!("{customer:?}"));
    json!({"key": key, "n": 1}).to_string().into_bytes()
}

pub fn settings_of(order: Order) -> Value {
    json!({
        "ordered": order == Order::Ordered,
        "ordering_key": order.has_ordering_key().then_some("key"),
        "debounce": order.is_debounced().then(|| format!("{PERIOD}m")),
    })
}

pub async fn change(db: &Connection, settings: Value) {
    let changes = serde_json::from_value(settings).expect("settings");
    subscriptions::update(
        db,
        &settings_context(),
        &subscription_id(),
        &changes,
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("changed");
}

impl Operator {
    pub async fn new(rig: &Rig) -> Self {
        let url = rig.db.url_for("inspector");
        let proxy = Proxy::to_database(&url).await;
        let target = DatabaseTarget::parse(&Secret::from(proxy.url(&url))).expect("a URL");
        let db = connect(&target, &ConnectionOptions::service("test")).await;

        let gate = Gate::closed();
        Self {
            db: db.expect("a connection"),
            transactions: proxy.pause_when(At::statement("begin").always(), gate.clone()),
            allowed: Cell::new(0),
            gate,
            _proxy: proxy,
        }
    }

    /// Waits until the running action wants to begin a transaction.
    pub async fn wants_to_begin(&self) {
        while self.transactions.fired() == self.allowed.get() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    pub fn allow_transaction(&self) {
        self.allowed.set(self.allowed.get() + 1);
        self.gate.release(1);
    }

    /// The product may reject the action. The reference knows whether it must have had an effect.
    pub async fn act(&self, action: Action, events: &[NamedEvent]) {
        if let Err(OperatorError::Database(error)) = self.try_act(action, events).await {
            panic!("{action:?}: {error:?}");
        }
    }

    async fn try_act(&self, action: Action, events: &[NamedEvent]) -> Result<(), OperatorError> {
        let db = &self.db;
        let actor = &tester();
        let id = &subscription_id();
        let delivery = || events[0].delivery.as_ref().expect("a delivery");

        match action {
            Action::Pause => subscriptions::pause(db, actor, id, None).await?,
            Action::Resume => subscriptions::resume(db, actor, id).await?,
            Action::Change(order) => change(db, settings_of(order)).await,
            Action::Retry(_) => {
                again::try_retry(db, delivery()).await?;
            }
            Action::Cancel(_) => deliveries::cancel(db, actor, delivery()).await?,
            Action::RetryAll => {
                let key = ActionKey::random();
                bulk_retry::start(db, actor, &key, &BulkFilter::default(), STEP_SIZE).await?;
                bulk_retry::advance(db, actor, &key, None).await?;
            }
            Action::CancelAll => {
                let selection = CancelSelection {
                    subscriptions: vec![SelectedSubscription {
                        id: id.clone(),
                        source: None,
                        with_backlog: true,
                    }],
                    states: vec![DeliveryState::Pending],
                    ..CancelSelection::default()
                };
                let key = ActionKey::random();
                bulk_cancel::start(db, actor, &key, &selection, STEP_SIZE).await?;
                bulk_cancel::advance(db, actor, &key, None).await?;
            }
            Action::Replay(_) | Action::ReplayAll => self.replay_in_batches(events).await?,
            Action::Erase(_) | Action::EraseAll(_) => {
                let sequences: Vec<i64> = events.iter().map(|event| event.sequence).collect();
                let sources = vec![SOURCE; events.len()];
                let erase = "select hooks_relay.erase_events($1, $2)";
                transaction(db, db.execute(erase, &[&sources, &sequences])).await?;
            }
        }
        Ok(())
    }

    /// The client of a bulk replay requests one batch after another
    /// (docs/design/delivery.md#bulk-replay).
    async fn replay_in_batches(&self, events: &[NamedEvent]) -> Result<(), OperatorError> {
        let actor = &tester();
        let recipients = find_recipients(&self.db, actor, SOURCE, &ReplayTargets::All).await?;
        let recipient = &recipients[0];

        for event in events {
            let document = Document::event(&EventParts {
                event_type: None,
                method: "POST",
                target: b"/",
                headers: &[],
                body: body_of(event.customer).into(),
            });
            let examined = recipient.examine(event.sequence, event.received_at, &document);
            let events = RecipientEvents::new(recipient, vec![examined], None);
            again::replay_batch(&self.db, SOURCE, vec![events]).await?;
        }
        Ok(())
    }
}
