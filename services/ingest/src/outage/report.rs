//! Reports that ingest can't store events. `/readyz` and the metrics show the outage at once. The
//! console's overview and `hooksctl doctor` learn of it from the name of a database session. After
//! the outage, an event on `hooks.system` describes it.

use super::{OutageStatus, Outages};
use crate::sources::CurrentSources;
use crate::store;
use crate::store::notifier::Notifier;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db;
use hooks_core::event::ids;
use hooks_ingest_api::store_problems::StoreProblem;
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, Pool, StoreError, query};
use hooks_telemetry::readiness::Readiness;
use hooks_telemetry::tasks::restarting;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

/// The readiness condition that the writers can store events.
pub const STORE: &str = "store";

/// How often the state of the outage is read.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The pause between statements, so that they add little load to a database that is in trouble.
const DATABASE_INTERVAL: Duration = Duration::from_secs(1);

/// The task that reports outages.
pub struct OutageReporter {
    pub outages: Outages,
    pub readiness: Readiness,
    pub pool: Pool,
    /// The database's address that bypasses any transaction pooler, because a pooler would lend the
    /// named session to other clients.
    pub direct: DatabaseTarget,
    pub notifier: Notifier,
    pub sources: CurrentSources,
    pub instance: Uuid,
}

impl OutageReporter {
    pub fn start(self, shutdown: CancellationToken) -> JoinHandle<()> {
        tokio::spawn(restarting("outage reports", async move || {
            self.run(&shutdown).await;
        }))
    }

    /// Runs until shutdown, and then until the last outage is reported. Each kind of report has its
    /// own loop, because two of the loops wait for a database that may not respond.
    async fn run(&self, shutdown: &CancellationToken) {
        tokio::select! {
            () = self.update_health() => {}
            () = self.name_session() => {}
            () = self.announce_all(shutdown) => {}
        }
    }

    /// Keeps `/readyz` and the metric `outage_seconds` current.
    async fn update_health(&self) {
        let shared = &self.outages.0;
        loop {
            if self.readiness.fails(db::DATABASE) || shared.target.waits_for_standby() {
                self.outages.request_test_write();
            }

            let status = self.outages.status();
            let seconds = match &status {
                // Zero means that there is no outage.
                Some(status) => status.lasted.as_secs().max(1),
                None => 0,
            };
            shared.metrics.outage_seconds.set(seconds as i64);
            self.update_readiness(status.as_ref());

            sleep(POLL_INTERVAL).await;
        }
    }

    /// Fails the readiness condition in a total outage. A partial one only adds a note.
    fn update_readiness(&self, status: Option<&OutageStatus>) {
        let Some(status) = status else {
            self.readiness.pass(STORE);
            self.readiness.note(STORE, None);
            return;
        };

        let reason = format!("{}: {}", status.problem.reason(), status.detail);
        let mut note = None;
        if !status.is_total {
            self.readiness.pass(STORE);
            note = Some(format!("some events wait: {reason}"));
        } else if status.problem == StoreProblem::LoginRejected {
            self.readiness.fail(STORE, reason);
        } else {
            self.readiness.fail_in_outage(STORE, reason);
        }
        self.readiness.note(STORE, note);
    }

    /// Keeps a session open during an outage, with the problem in its `application_name`.
    ///
    /// A server that is full, read-only or without its standby can't store a report in a table, but
    /// it still lists its sessions. The view `store_problems` reads their names.
    async fn name_session(&self) {
        let mut session = None;
        loop {
            session = match self.outages.status().map(|status| status.problem) {
                None | Some(StoreProblem::Unreachable | StoreProblem::LoginRejected) => None,
                Some(problem) => match self.set_session_name(session, problem).await {
                    Ok(session) => Some(session),
                    Err(error) => {
                        log::debug!("cannot report the outage in the database: {error}");
                        None
                    }
                },
            };
            sleep(DATABASE_INTERVAL).await;
        }
    }

    async fn set_session_name(
        &self,
        session: Option<Connection>,
        problem: StoreProblem,
    ) -> Result<Connection, StoreError> {
        let session = match session {
            Some(session) => session,
            None => {
                hooks_postgres::connect_allowing_read_only(
                    &self.direct,
                    &ConnectionOptions::service("hooks-ingest"),
                )
                .await?
            }
        };

        session.run(query!(store::NAME_SESSION { problem })).await?;
        Ok(session)
    }

    /// Stores an event on `hooks.system` for each outage that has ended.
    async fn announce_all(&self, shutdown: &CancellationToken) {
        loop {
            let is_last_round = shutdown.is_cancelled();
            let ended = self.outages.0.state.lock().unreported.take();
            if let Some(outage) = ended {
                // Every attempt has the same id, so the event is stored once.
                let event_id = ids::event_id(outage.until);
                let data = outage.data(self.instance);
                while let Err(error) = self.announce(&event_id, &data).await {
                    log::debug!("cannot store the event about an outage yet: {error}");
                    sleep(DATABASE_INTERVAL).await;
                }
            } else if is_last_round {
                return;
            }

            shutdown.run_until_cancelled(sleep(POLL_INTERVAL)).await;
        }
    }

    async fn announce(&self, event_id: &str, data: &serde_json::Value) -> Result<(), StoreError> {
        // Record the lost webhooks in a separate commit, because the event below may still fail to
        // be stored before the process stops.
        if !data["lost_since"].is_null() {
            let query = query!(store::RECORD_DROPPED { event_id, data });
            self.pool.get().await?.run(query).await?;
        }

        let public_url = self.sources.all().snapshot.config().public_url.clone();
        let query = query!(store::REPORT_OUTAGE {
            event_id,
            data,
            public_url
        });
        self.pool.get().await?.run(query).await?;

        self.notifier.notify([SYSTEM_SOURCE]);
        Ok(())
    }
}
