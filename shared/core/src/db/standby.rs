//! Reads from a standby (`read_database_url`). Such a read sees everything that the primary had
//! committed when the read began, so callers do not need to know which server responds. If the
//! standby cannot guarantee that, callers read from the primary.

use hooks_postgres::{
    ConnectionOptions, DatabaseTarget, FromRow, Pool, PooledConnection, StoreError, pool, query,
};
use hooks_telemetry::metrics::Metrics;
use hooks_telemetry::readiness::Readiness;
use hooks_telemetry::tasks::restarting;
use prometheus_client::metrics::gauge::Gauge;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::types::PgLsn;
use tokio_util::sync::CancellationToken;

/// How long a read waits for the standby to catch up, and how often it checks. Replication usually
/// takes a few milliseconds.
const MAX_LAG: Duration = Duration::from_millis(500);
const LAG_CHECK_INTERVAL: Duration = Duration::from_millis(5);
/// How long a read waits for a connection on the standby.
const CONNECTION_WAIT: Duration = Duration::from_millis(500);
/// How long a read may take in total to decide between standby and primary. The background check
/// has no such limit, so that it has time to find another host.
const CHOICE_LIMIT: Duration = Duration::from_secs(2);
/// The time between two background checks while the standby is used, and while it is not.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

hooks_postgres::statements! {
    /// The primary's WAL position and timeline, and the identity of its cluster and database.
    WRITTEN =
        "select pg_current_wal_flush_lsn() as position, hooks_relay.current_timeline() as timeline,
             (select system_identifier from pg_control_system()) as cluster,
             current_database()::text as database";

    /// Compares this server with the primary's result of `WRITTEN`.
    ///
    /// `same_log` detects a standby that still follows the old primary after a failover, and so may
    /// have events that the new primary lacks. Ingest writes the new timeline to `log_state` before
    /// its first event, and such a standby never receives that change.
    REPLAYED =
        "select pg_is_in_recovery() as standby,
             coalesce(pg_last_wal_replay_lsn() >= $position, false) as caught_up,
             coalesce((select timeline = $timeline from hooks_relay.log_state), false) as same_log,
             (select system_identifier from pg_control_system()) = $cluster
                 and current_database()::text = $database as same_database";
}

#[derive(Debug, FromRow)]
struct PrimaryState {
    position: PgLsn,
    timeline: Option<String>,
    cluster: i64,
    database: String,
}

#[derive(Debug, FromRow)]
struct StandbyState {
    standby: bool,
    caught_up: bool,
    same_log: bool,
    same_database: bool,
}

impl StandbyState {
    /// Why the server cannot be used, however long a read waits for it.
    fn problem(&self) -> Option<&'static str> {
        if !self.standby {
            Some("the server is not a standby")
        } else if !self.same_database {
            Some("the standby belongs to another cluster or database")
        } else if self.caught_up && !self.same_log {
            Some(
                "the standby has no event of the primary's timeline; after a failover, the next \
                 event changes this",
            )
        } else {
            None
        }
    }
}

/// The standby of a service. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Standby {
    pool: Pool,
    primary: Pool,
    /// A gauge that is 1 while reads use the standby. After a failure they use the primary until
    /// the next check succeeds.
    in_use: Gauge,
    /// Wakes the background check after a read has failed to get a connection.
    failed: Arc<Notify>,
}

crate::metrics! {
    StandbyMetrics in "hooks_standby" {
        #[unstable]
        "1 if events are read from the standby, 0 if the primary replaces it"
        in_use: Gauge;
    }
}

impl Standby {
    /// Creates a pool of up to `sessions` connections, without opening one yet. Use
    /// [`DatabaseTarget::parse_standby`] for the target.
    pub fn new(
        target: &DatabaseTarget,
        options: ConnectionOptions,
        sessions: u32,
        primary: Pool,
    ) -> Self {
        let in_use = Gauge::default();
        in_use.set(1);

        Self {
            pool: pool(target, options, sessions, CONNECTION_WAIT),
            primary,
            in_use,
            failed: Arc::default(),
        }
    }

    /// Checks the standby until shutdown. `/readyz` and the log say why it is not used.
    pub fn watched(
        mut self,
        readiness: &Readiness,
        metrics: &Metrics,
        shutdown: &CancellationToken,
    ) -> Self {
        self.in_use = StandbyMetrics::register(metrics).in_use;
        self.in_use.set(1);

        let standby = self.clone();
        let readiness = readiness.clone();
        let shutdown = shutdown.clone();
        tokio::spawn(restarting("standby check", async move || {
            standby.watch(&readiness, &shutdown).await;
        }));
        self
    }

    /// Takes a connection to the standby, once the standby has everything that the primary has
    /// committed. If this returns None, the caller must read from the primary.
    pub async fn connection(&self) -> Option<PooledConnection> {
        if self.in_use.get() == 0 {
            return None;
        }

        let connection = timeout(CHOICE_LIMIT, self.caught_up_connection())
            .await
            .unwrap_or_else(|elapsed| Err(elapsed.into()));
        if let Err(error) = &connection {
            log::debug!("reading from the primary instead of the standby: {error}");
            self.in_use.set(0);
            self.failed.notify_one();
        }
        connection.ok()
    }

    async fn watch(&self, readiness: &Readiness, shutdown: &CancellationToken) {
        let mut last_problem = None;
        loop {
            let problem = self
                .caught_up_connection()
                .await
                .err()
                .map(|error| error.to_string());
            self.in_use.set(problem.is_none().into());

            match &problem {
                Some(problem) if last_problem.as_ref() != Some(problem) => {
                    log::warn!("events are read from the primary: {problem}")
                }
                None if last_problem.is_some() => {
                    log::info!("events are read from the standby again")
                }
                _ => {}
            }
            last_problem.clone_from(&problem);

            let pause = if problem.is_some() {
                RETRY_INTERVAL
            } else {
                CHECK_INTERVAL
            };
            readiness.note(
                "read_database_url",
                problem.map(|problem| format!("not used: {problem}")),
            );

            tokio::select! {
                () = sleep(pause) => {}
                () = self.failed.notified() => {}
                () = shutdown.cancelled() => return,
            }
        }
    }

    /// Takes a connection, and waits until its server has replayed what the primary has written.
    async fn caught_up_connection(&self) -> Result<PooledConnection, StoreError> {
        let primary: PrimaryState = self.primary.get().await?.one(query!(WRITTEN)).await?;
        let connection = self.pool.get().await?;
        let deadline = Instant::now() + MAX_LAG;
        let query = hooks_postgres::query!(REPLAYED {
            position: primary.position,
            timeline: primary.timeline,
            cluster: primary.cluster,
            database: primary.database
        });

        loop {
            let state: StandbyState = connection.one(query).await?;
            if let Some(problem) = state.problem() {
                return Err(StoreError::Unusable(problem.to_owned()));
            }
            if state.caught_up {
                return Ok(connection);
            }

            if Instant::now() >= deadline {
                let problem = "the standby is behind the primary";
                return Err(StoreError::Unusable(problem.to_owned()));
            }
            sleep(LAG_CHECK_INTERVAL).await;
        }
    }
}
