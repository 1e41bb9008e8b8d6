//! Snapshots of a cluster's disk. Restoring one changes neither the timeline nor the database's id.

use super::cluster::{Cluster, StopMode};
use super::seed;
use super::server::Server;

/// A copy of a cluster's data.
#[derive(Debug)]
pub struct Snapshot(Server);

impl Snapshot {
    /// Changes a setting for the server that starts from this copy.
    pub fn set(&self, name: &str, value: &str) {
        self.0.append_conf(&format!("{name} = '{value}'\n"));
    }
}

impl Cluster {
    /// Stops the server, copies its data, and starts it again.
    pub async fn snapshot(&self) -> Snapshot {
        let copy = Server::prepare(self.server.storage);

        self.stop(StopMode::Fast).await;
        seed::copy(&self.server.data(), &copy);
        self.start_again().await;
        Snapshot(copy)
    }

    /// Replaces the server by one with the data of `snapshot`, at the same address.
    pub async fn restore(&self, snapshot: &Snapshot) {
        self.stop(StopMode::Fast).await;
        std::fs::remove_dir_all(self.server.data()).expect("remove the newer data");
        seed::copy(&snapshot.0.data(), &self.server);
        self.start_again().await;
    }
}
