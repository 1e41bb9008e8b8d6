//! Runs the statements that create and drop the tests' databases.
//!
//! Each test has a runtime of its own, which may already be shutting down when its database is
//! dropped. So these statements run on a runtime that lasts as long as the process.

use std::sync::LazyLock;

use parking_lot::Mutex;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio_postgres::{Client, Error};

use super::{Cluster, connect};

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("a runtime")
});

/// Connections to the shared cluster that no statement is using. Other clusters keep none, because
/// their tests stop them and count their connections.
static IDLE: Mutex<Vec<Client>> = Mutex::new(Vec::new());

impl Cluster {
    /// Runs each statement as the superuser, even if the caller does not wait for the result.
    pub(crate) fn administer(&self, statements: Vec<String>) -> JoinHandle<Result<(), Error>> {
        let url = self.url("postgres");
        let is_shared = self.is_shared();

        RUNTIME.spawn(async move {
            let idle = if is_shared { IDLE.lock().pop() } else { None };
            let client = match idle.filter(|client| !client.is_closed()) {
                Some(client) => client,
                None => connect(&url).await?,
            };

            for statement in &statements {
                client.batch_execute(statement).await?;
            }
            if is_shared {
                IDLE.lock().push(client);
            }
            Ok(())
        })
    }
}
