//! A service that reads from a standby.

use super::{Setup, TestApp, fresh_event, sequences};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::proxy::{At, Proxy, Trip};
use hooks_testkit::{TIMEOUT, http, until};

/// The ring holds only the newest event, so every other one is read from the database.
pub const TINY_RING: &str = "subscribe: {keepalive: 300ms, ring_bytes: 1KiB}\n";
pub const IN_USE: &str = "hooks_standby_in_use";

pub struct StandbyApp {
    pub relay: TestApp,
    pub primary: Cluster,
    pub standby: Cluster,
    /// The service's connections to the standby.
    pub link: Proxy,
    /// Counts the pages that were read from the standby.
    pub pages: Trip,
}

impl StandbyApp {
    pub async fn start() -> Self {
        let primary = Cluster::start(ClusterOptions::default()).await;
        let db = TestDb::on(&primary).await;
        let standby = primary.standby().await;
        let link = Proxy::to(standby.address()).await;
        let pages = link.count(At::statement("log::PAGE"));

        let setup = Setup {
            settings: TINY_RING,
            ..Setup::default()
        };
        let url = db.url_for("subscribe");
        let mut config = setup.config(&url);
        config.common.read_database_url = Some(link.url(&url).into());
        let relay = setup.start_configured(db, config).await;

        Self {
            relay,
            primary,
            standby,
            link,
            pages,
        }
    }

    pub async fn append(&self, events: usize) {
        for _ in 0..events {
            self.relay.writer.append(&fresh_event()).await;
        }
    }

    /// Reads all of `events` with a new listener.
    pub async fn listen_from_start(&self, events: i64) {
        let mut stream = self.relay.listen("/subscribe/render?since=0").await;
        assert_eq!(
            sequences(&mut stream, events as usize).await,
            (1..=events).collect::<Vec<_>>()
        );
    }

    /// Waits until a new listener reads from the standby.
    pub async fn until_used(&self, events: i64) {
        self.relay.wait_metric(IN_USE, |value| value == 1.0).await;
        self.standby.caught_up_with(&self.primary, TIMEOUT).await;

        let before = self.pages.fired();
        self.listen_from_start(events).await;
        assert!(
            self.pages.fired() > before,
            "the events came from the primary"
        );
    }

    /// Waits until `/readyz` says why the standby is not used. The service stays ready.
    pub async fn until_unused(&self, reason: &str) {
        let reason = format!("read_database_url: not used: {reason}");
        until(TIMEOUT, &reason, async || {
            let response =
                http::get(self.relay.running.runtime.admin_address, "/readyz", &[]).await;
            if response.status == 200 && response.text().contains(&reason) {
                Ok(())
            } else {
                Err(response.text())
            }
        })
        .await;
        assert_eq!(self.relay.metric(IN_USE).await, 0.0);
    }
}
