//! The time limits and session settings of a connection.

use std::time::Duration;

/// The settings that every session gets. A URL that sets one of them is rejected.
pub(super) const FIXED_SETTINGS: [&str; 10] = [
    "search_path",
    "statement_timeout",
    "lock_timeout",
    "idle_in_transaction_session_timeout",
    "tcp_keepalives_idle",
    "tcp_keepalives_interval",
    "tcp_keepalives_count",
    "jit",
    "plan_cache_mode",
    "timezone",
];

/// The time limits and settings of a connection. Zero means no limit.
#[derive(Debug, Clone, Copy)]
pub struct ConnectionOptions {
    /// The session's name in `pg_stat_activity`, unless the URL has one.
    pub application_name: &'static str,
    /// How long one statement may run.
    pub statement_timeout: Duration,
    /// How long a statement may wait for a lock.
    pub lock_timeout: Duration,
    /// How long an open transaction may wait for its client.
    pub idle_in_transaction_timeout: Duration,
    /// Whether the server plans each statement only once.
    ///
    /// If false, the server plans each run with the actual values, so that it locks only the
    /// partitions that it needs. If true, the server knows neither the values nor the tables' later
    /// sizes when it plans, so the session makes it use indexes. This suits statements with large
    /// values.
    pub generic_plans: bool,
}

impl ConnectionOptions {
    /// Options for the short statements of a service.
    pub const fn service(application_name: &'static str) -> Self {
        Self {
            application_name,
            statement_timeout: Duration::from_secs(5),
            lock_timeout: Duration::from_secs(2),
            idle_in_transaction_timeout: Duration::from_secs(10),
            generic_plans: false,
        }
    }

    /// Options without limits, for migrations, maintenance and reports.
    pub const fn without_limits(application_name: &'static str) -> Self {
        Self {
            statement_timeout: Duration::ZERO,
            lock_timeout: Duration::ZERO,
            idle_in_transaction_timeout: Duration::ZERO,
            ..Self::service(application_name)
        }
    }

    /// The statements that begin a session.
    ///
    /// The server also sends keepalives. Otherwise, if a client disappears during a pipelined
    /// transaction, the server keeps its locks for two hours, the default of TCP.
    ///
    /// Our statements qualify names with their schema, so `search_path` can be fixed. That keeps
    /// the owner of a database from replacing PostgreSQL's functions with their own.
    ///
    /// Just-in-time compilation is off, because it once took 4 s for a statement that runs in 10
    /// ms.
    ///
    /// The isolation level and `synchronous_commit` are only session defaults, which a transaction
    /// pooler loses. Transactions that depend on these settings therefore set them again
    /// (docs/design/storage.md#durability).
    pub(super) fn settings(&self) -> String {
        let millis = |limit: Duration| limit.as_millis().to_string();
        let plan_cache_mode = if self.generic_plans {
            "force_generic_plan"
        } else {
            "force_custom_plan"
        };

        // In the order of `FIXED_SETTINGS`.
        let values: [&str; FIXED_SETTINGS.len()] = [
            "pg_catalog, pg_temp",
            &millis(self.statement_timeout),
            &millis(self.lock_timeout),
            &millis(self.idle_in_transaction_timeout),
            "15",  // Seconds before the first keepalive.
            "5",   // Seconds between keepalives.
            "3",   // Unanswered keepalives before the session ends.
            "off", // Just-in-time compilation.
            plan_cache_mode,
            "'UTC'",
        ];
        let mut sql: String = FIXED_SETTINGS
            .iter()
            .zip(values)
            .map(|(name, value)| format!("set {name} = {value}; "))
            .collect();

        if self.generic_plans {
            sql += "set enable_seqscan = off; set enable_bitmapscan = off; \
                    set enable_hashjoin = off; set enable_mergejoin = off; ";
        }
        sql += "set default_transaction_isolation = 'read committed'; ";
        sql += "select set_config('synchronous_commit', 'on', false) \
                where current_setting('synchronous_commit') = 'off'";
        sql
    }
}
