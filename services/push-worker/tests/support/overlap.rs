//! A worker that reaches the database through a proxy.

use super::rig::{Rig, Worker};
use hooks_testkit::proxy::Proxy;

pub async fn proxy_for(rig: &Rig) -> Proxy {
    Proxy::to_database(&rig.db.url_for("push_worker")).await
}

pub async fn start_behind(rig: &Rig, proxy: &Proxy, push: &str) -> Worker {
    let mut config = rig.config(push);
    config.common.database_url = proxy.url(&rig.db.url_for("push_worker")).into();
    rig.start(config, |dependencies| dependencies).await
}
