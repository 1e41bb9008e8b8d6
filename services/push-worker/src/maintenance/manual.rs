//! The two ways in which an operator makes maintenance delete what it would otherwise keep. Each is
//! planned first, so that the operator can see what it deletes.

use super::backlog::under_cursor_locks;
use super::clock::RetentionClock;
use super::error::Error;
use super::expiry::{Expiry, Period};
use super::run::{RunResult, read_retentions, run_once};
use super::settings::MaintenanceSettings;
use super::statements;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, query};
use time::OffsetDateTime;

/// A plan to set the own time of maintenance to the database's clock.
#[derive(Debug)]
pub struct CatchUp {
    clock: RetentionClock,
    /// How many events a run then deletes.
    pub events: i64,
}

impl CatchUp {
    pub async fn plan(
        connection: &Connection,
        settings: &MaintenanceSettings,
    ) -> Result<Self, Error> {
        let retentions = read_retentions(connection, settings).await?;
        let clock = RetentionClock::read(connection).await?;
        let expiry = Expiry {
            retentions: &retentions,
            now: clock.now,
        };

        let mut events = 0;
        for period in expiry.periods(connection).await? {
            let limit_before = expiry.backlog_cutoff(&period.source);
            let query = query!(statements::COUNT_DELETABLE {
                source: period.source,
                received_from: period.from,
                received_before: period.before,
                first_sequence: period.first_sequence,
                last_sequence: period.last_sequence,
                limit_before
            });
            events += connection.value::<i64>(query).await?;
        }
        Ok(Self { clock, events })
    }

    /// The time that maintenance would use without catching up.
    pub fn own_time(&self) -> OffsetDateTime {
        self.clock.advanced()
    }

    /// The time to which it catches up.
    pub fn now(&self) -> OffsetDateTime {
        self.clock.now
    }

    pub async fn apply(
        self,
        connection: &Connection,
        settings: &MaintenanceSettings,
    ) -> Result<RunResult, Error> {
        self.clock.set(connection, self.clock.now).await?;
        run_once(connection, settings).await
    }
}

/// A plan to cancel the expired events that some subscriptions keep, and to delete them.
#[derive(Debug)]
pub struct Release {
    periods: Vec<Period>,
    pub subscriptions: Vec<ReleasedSubscription>,
}

/// What one subscription loses in a [`Release`].
#[derive(Debug)]
pub struct ReleasedSubscription {
    id: SubscriptionId,
    /// The name or id that the operator has given.
    pub name: String,
    pub events: i64,
    /// The indexes of the periods in which it needs events.
    periods: Vec<usize>,
}

impl Release {
    pub async fn plan(
        connection: &Connection,
        settings: &MaintenanceSettings,
        names: &[String],
    ) -> Result<Self, Error> {
        let retentions = read_retentions(connection, settings).await?;
        let expiry = Expiry {
            retentions: &retentions,
            now: RetentionClock::read(connection).await?.advanced(),
        };
        let periods = expiry.periods(connection).await?;

        let mut subscriptions = Vec::new();
        for name in names {
            subscriptions.push(ReleasedSubscription::read(connection, name, &periods).await?);
        }
        Ok(Self {
            periods,
            subscriptions,
        })
    }

    /// Deletes the events first, and cancels their deliveries afterwards. Cancelling writes new
    /// rows, so on a full disk it needs the space that deleting has freed.
    pub async fn apply(
        self,
        connection: &Connection,
        settings: &MaintenanceSettings,
    ) -> Result<RunResult, Error> {
        let ids = self.subscriptions.iter().map(|released| &released.id);
        let settings = MaintenanceSettings {
            released: ids.cloned().collect(),
            ..settings.clone()
        };
        let result = run_once(connection, &settings).await;
        if matches!(result, Ok(RunResult::Busy)) {
            return result;
        }

        for subscription in &self.subscriptions {
            subscription.cancel(connection, &self.periods).await?;
        }
        result
    }
}

impl ReleasedSubscription {
    async fn read(connection: &Connection, name: &str, periods: &[Period]) -> Result<Self, Error> {
        let id: SubscriptionId = connection
            .find_value(query!(statements::FIND_SUBSCRIPTION { name }))
            .await?
            .ok_or_else(|| Error::UnknownSubscription(name.to_owned()))?;

        let mut events = 0;
        let mut needed_periods = Vec::new();
        for (index, period) in periods.iter().enumerate() {
            let query = query!(statements::COUNT_NEEDED {
                subscription_id: id,
                source: period.source,
                received_from: period.from,
                received_before: period.before,
                first_sequence: period.first_sequence,
                last_sequence: period.last_sequence
            });
            let count: i64 = connection.value(query).await?;
            if count > 0 {
                events += count;
                needed_periods.push(index);
            }
        }

        Ok(Self {
            id,
            name: name.to_owned(),
            events,
            periods: needed_periods,
        })
    }

    async fn cancel(&self, connection: &Connection, periods: &[Period]) -> Result<(), Error> {
        // Newest first, so that no ordering key moves on to a delivery that is about to be
        // cancelled.
        for period in self.periods.iter().rev().map(|index| &periods[*index]) {
            let query = query!(statements::CANCEL_RELEASED {
                subscription_id: self.id,
                source: period.source,
                first_sequence: period.first_sequence,
                last_sequence: period.last_sequence
            });
            under_cursor_locks(connection, &period.source, connection.run(query)).await?;
        }

        let query = query!(statements::AUDIT_RELEASE {
            subscription_id: self.id,
            events: self.events
        });
        connection.run(query).await?;
        Ok(())
    }
}
