//! Conformance: which destinations the worker connects to
//! (docs/guides/deliver.md#deliver-to-private-addresses).

use crate::support::rig::{LONG_WAIT, Rig};
use futures_util::future::BoxFuture;
use hooks_http1::destination::Resolver;
use hooks_push_worker::dependencies::Dependencies;
use hooks_testkit::receiver::Receiver;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

#[tokio::test]
async fn listed_hosts_and_localhost_names_bypass_the_proxy() {
    let rig = Rig::new().await;
    let proxy = Receiver::start().await;
    let receiver = Receiver::start().await;
    let local = rig
        .subscribe(
            "local",
            &format!("http://shop.localhost:{}/", receiver.address().port()),
        )
        .await;
    rig.subscribe("listed", "http://shop.corp.invalid/").await;
    rig.events(1).await;

    let worker = rig
        .worker(&format!(
            "proxy: 'http://{}', no_proxy: [corp.invalid]",
            proxy.address()
        ))
        .await;
    rig.settled(&local, "delivered", 1).await;
    let unresolved =
        "select from attempts where error like '%shop.corp.invalid cannot be resolved%'";
    hooks_testkit::until(
        std::time::Duration::from_secs(60),
        "the listed name to be resolved here",
        async || !rig.db.query(unresolved, &[]).await.is_empty(),
    )
    .await;
    worker.stop().await;

    assert!(proxy.requests().is_empty());
}

/// Responds to the first lookup with a link-local and a loopback address. All later lookups fail.
#[derive(Default)]
struct AnswersOnce {
    lookups: AtomicUsize,
}

impl Resolver for AnswersOnce {
    fn lookup(&self, _: &str) -> BoxFuture<'static, std::io::Result<Vec<IpAddr>>> {
        if self.lookups.fetch_add(1, Ordering::SeqCst) > 0 {
            return Box::pin(async { Err(std::io::Error::other("SERVFAIL")) });
        }
        let addresses = ["fe80::1", "127.0.0.1"].map(|text| text.parse().expect("an address"));
        Box::pin(async move { Ok(addresses.to_vec()) })
    }
}

#[tokio::test]
async fn deliveries_share_a_lookup_and_use_its_allowed_address() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let url = format!("http://shop.invalid:{}/", receiver.address().port());
    rig.subscribe("one", &url).await;
    rig.many_events(100).await;

    let resolver = Arc::new(AnswersOnce::default());
    let worker = rig
        .start(rig.config(LONG_WAIT), |dependencies| Dependencies {
            resolver: resolver.clone(),
            ..dependencies
        })
        .await;
    receiver.wait_for(100, hooks_testkit::TIMEOUT).await;
    worker.stop().await;

    assert!(resolver.lookups.load(Ordering::SeqCst) < 50);
}
