//! Why ingest cannot store events, for the overview and `hooksctl doctor`.

use hooks_core::text_enum;

text_enum! {
    /// Why ingest cannot store events.
    StoreProblem {
        /// No database server responds.
        Unreachable = "unreachable",
        /// The database rejects ingest's role, its password or the database's name.
        LoginRejected = "login_rejected",
        /// The database accepts no writes.
        ReadOnly = "read_only",
        /// Commits wait for a synchronous standby.
        NoStandby = "no_standby",
        /// The database's disk is full.
        DiskFull = "disk_full",
        /// The database has no free connections or memory.
        Exhausted = "exhausted",
        /// Another session keeps a lock that ingest needs.
        Locked = "locked",
        /// The database does not store events in time.
        Slow = "slow",
        /// A transaction pooler doesn't support prepared statements.
        Pooler = "pooler",
        /// The database rejects ingest's statements for another reason.
        Rejected = "rejected",
    }
}

impl StoreProblem {
    /// The header of ingest's `/healthz` that names the problem, while there is one.
    pub const HEADER: &str = "x-hooks-store-problem";

    /// Parses the name of a problem. An unknown name, which a newer ingest may report, becomes
    /// [`Self::Rejected`].
    pub fn from_name(name: &str) -> Self {
        name.parse().unwrap_or(Self::Rejected)
    }

    /// Whether the problem blocks every write, so that running services can't even record their
    /// heartbeats.
    pub fn stops_all_writes(self) -> bool {
        matches!(self, Self::ReadOnly | Self::NoStandby | Self::DiskFull)
    }

    /// Describes the problem, in words that continue "ingest cannot store events: …".
    pub fn reason(self) -> &'static str {
        match self {
            Self::Unreachable => "the database is unreachable",
            Self::LoginRejected => "the database rejects the login",
            Self::ReadOnly => "the database is read-only",
            Self::NoStandby => "commits wait for a synchronous standby",
            Self::DiskFull => "the database's disk is full",
            Self::Exhausted => "the database has no free connections or memory",
            Self::Locked => "another session keeps a lock",
            Self::Slow => "the database is too slow",
            Self::Pooler => "the connection pooler is unsuitable",
            Self::Rejected => "the database rejects the statements",
        }
    }

    /// Says what an operator can do, in full sentences. A restart of ingest would lose the held
    /// webhooks, so no advice may require one, as changing the database URL would.
    pub fn advice(self) -> String {
        let remedy = match self {
            Self::Unreachable => {
                "Check PostgreSQL, the network, and that a host of ingest's database URL leads to it."
            }
            Self::LoginRejected => {
                "If the role's password was changed, set the old one again, so that ingest can \
                 store the webhooks that it holds. With password_file in its database URL, a new \
                 password needs no restart."
            }
            Self::ReadOnly => {
                "Let a host of ingest's database URL lead to the primary, or switch \
                 default_transaction_read_only off. Some providers switch it on when the disk is \
                 almost full."
            }
            Self::NoStandby => {
                "Start the standby. If you remove it from synchronous_standby_names instead, \
                 a failover can lose accepted events."
            }
            Self::DiskFull => "Enlarge the disk, or free some of it.",
            Self::Exhausted => "End idle sessions, or raise the server's max_connections.",
            Self::Locked => "Find the oldest transaction in pg_stat_activity, and end it.",
            Self::Slow => "Check its load, its disk and its standbys.",
            Self::Pooler => {
                "In transaction mode, PgBouncer needs version 1.21 or later, and \
                 max_prepared_statements above 0."
            }
            Self::Rejected => "The log of ingest has the error.",
        };

        format!("{remedy} Do not restart ingest: it holds webhooks in memory.")
    }
}
