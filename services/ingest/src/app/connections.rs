//! Divides `ingest.max_connections` among the parts of the service.

use hooks_ingest_api::config::IngestSettings;
use hooks_postgres::{ConnectionOptions, DatabaseTarget, Pool};
use std::time::Duration;

/// The number of connections outside writers and pools: one for NOTIFY, and one for recovery.
/// Recovery's connection is always reserved, because a reload can switch recovery on.
const FIXED_CONNECTIONS: u32 = 2;
/// The number of connections that the four pools need together if they are separate.
const SEPARATE_POOL_CONNECTIONS: u32 = 7;
/// How long a task waits for a free connection of a pool.
const CONNECTION_WAIT: Duration = Duration::from_secs(3);

/// The number of writers, and the pools for all other work.
///
/// The pools are separate if there are enough connections, so that a flood of rejected requests or
/// invalid tokens delays nothing else. Otherwise they are all the same pool. Each writer always has
/// its own connection.
#[derive(Debug)]
pub struct Connections {
    pub writers: usize,
    pub general: Pool,
    pub side_tasks: Pool,
    pub known_tokens: Pool,
    pub unknown_tokens: Pool,
}

impl Connections {
    /// Divides the connections, without opening any.
    pub fn new(target: &DatabaseTarget, settings: &IngestSettings) -> Self {
        // Writers may take half of the connections, or all that separate pools do not need.
        let available = settings.max_connections - FIXED_CONNECTIONS;
        let max_writers = (available / 2).max(available.saturating_sub(SEPARATE_POOL_CONNECTIONS));
        let writers = settings.writers.min(max_writers as usize);
        let pool_connections = available - writers as u32;

        if pool_connections < SEPARATE_POOL_CONNECTIONS {
            let shared_pool = pool(target, "hooks-ingest", pool_connections);
            return Self {
                writers,
                general: shared_pool.clone(),
                side_tasks: shared_pool.clone(),
                known_tokens: shared_pool.clone(),
                unknown_tokens: shared_pool,
            };
        }

        Self {
            writers,
            general: pool(target, "hooks-ingest", 2),
            side_tasks: pool(target, "hooks-ingest record", 2),
            known_tokens: pool(target, "hooks-ingest publish", 2),
            unknown_tokens: pool(target, "hooks-ingest publish", 1),
        }
    }
}

fn pool(target: &DatabaseTarget, application_name: &'static str, size: u32) -> Pool {
    let options = ConnectionOptions::service(application_name);
    hooks_postgres::pool(target, options, size, CONNECTION_WAIT)
}
