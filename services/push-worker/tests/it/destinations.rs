//! Conformance: which destinations the worker connects to
//! (docs/guides/deliver.md#deliver-to-private-addresses).

use crate::support::rig::{LONG_WAIT, Rig, SOURCE, settings_context};
use futures_util::future::BoxFuture;
use hooks_http1::destination::{Policy, Resolver};
use hooks_inspector_domain::push::{OperatorError, SettingsContext, subscriptions};
use hooks_push_api::settings::NewSubscription;
use hooks_push_worker::attempt::sender::{OutgoingRequest, Response, SendError, Sender};
use hooks_push_worker::dependencies::Dependencies;
use hooks_testkit::receiver::Receiver;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Counts requests instead of sending them.
struct CountingSender(AtomicUsize);

impl Sender for CountingSender {
    fn send<'a>(
        &'a self,
        _: OutgoingRequest,
        _: Vec<SocketAddr>,
        _: Instant,
        _: &'a CancellationToken,
    ) -> BoxFuture<'a, Result<Response, SendError>> {
        self.0.fetch_add(1, Ordering::SeqCst);
        Box::pin(async {
            Ok(Response {
                status: 200,
                ..Response::default()
            })
        })
    }
}

/// A resolver with fixed answers. Each lookup of a name gets its next answer, and the last one
/// repeats.
#[derive(Default)]
struct FixedResolver(Mutex<Vec<(String, Vec<Vec<IpAddr>>)>>);

impl FixedResolver {
    fn response(self, name: &str, responses: &[&str]) -> Self {
        let responses = responses
            .iter()
            .map(|address| vec![address.parse().expect("an address")])
            .rev()
            .collect();
        self.0
            .lock()
            .expect("no panic")
            .push((name.to_owned(), responses));
        self
    }
}

impl Resolver for FixedResolver {
    fn lookup(&self, name: &str) -> BoxFuture<'static, std::io::Result<Vec<IpAddr>>> {
        let mut names = self.0.lock().expect("no panic");
        let known = names.iter_mut().find(|(known, _)| known == name);
        let response = known.and_then(|(_, responses)| match responses.len() {
            0 => None,
            1 => responses.last().cloned(),
            _ => responses.pop(),
        });
        Box::pin(async move { response.ok_or_else(|| std::io::Error::other("no such name")) })
    }
}

#[tokio::test]
async fn internal_addresses_are_blocked_in_every_notation() {
    let rig = Rig::new().await;
    let hosts = [
        "inner.test",
        "127.1",
        "2130706433",
        "0x7f.1",
        "0177.0.0.1",
        "[::1]",
        "[::ffff:127.0.0.1]",
        "[2002:7f00:1::1]",
        "[64:ff9b::7f00:1]",
        "169.254.169.254",
        "100.64.0.1",
        "10.0.0.1",
        "0.0.0.0",
        "flips.test",
    ];

    // The subscriptions are created while everything is allowed. This tests the check before each
    // request.
    let open = "loopback, private, 0.0.0.0/0, ::/0, 169.254.169.254/32";
    let names = Arc::new(
        FixedResolver::default()
            .response("inner.test", &["192.168.0.7"])
            .response("flips.test", &["8.8.8.8", "10.1.1.1"]),
    );
    let settings_context = SettingsContext {
        policy: Policy::parse(open).expect("a policy"),
        resolver: names.clone(),
        ..settings_context()
    };

    let operator = rig.operator().await;
    let mut all = Vec::new();
    for host in hosts {
        let new = NewSubscription {
            start: hooks_push_api::settings::StartPosition::After(0),
            ..NewSubscription::new(host, SOURCE, &format!("http://{host}/"))
        };
        let created = subscriptions::create(&operator, &settings_context, &new)
            .await
            .unwrap_or_else(|e| panic!("{host}: {e}"));
        all.push((host, created.subscription.id));
    }
    rig.events(1).await;

    let sender = Arc::new(CountingSender(AtomicUsize::new(0)));
    let mut config = rig.config(LONG_WAIT);
    config.push.policy = Policy::default();
    let counting = sender.clone();
    let dependencies = |dependencies: Dependencies| Dependencies {
        wrap_sender: Arc::new(move |_| counting.clone()),
        resolver: names.clone(),
        ..dependencies
    };
    let worker = rig.start(config, dependencies).await;

    for (host, subscription) in &all {
        let (id, row) = rig.unsent(subscription).await;
        assert_eq!(row.counts(), ("pending", 0, 0), "{host}");
        assert_eq!(row.unsent, 1, "{host}");
        assert_eq!(rig.history(&id).await, [], "{host}");
    }
    worker.stop().await;
    assert_eq!(sender.0.load(Ordering::SeqCst), 0, "no connection");
}

#[tokio::test]
async fn subscription_to_internal_address_cannot_be_created() {
    let rig = Rig::new().await;
    let operator = rig.operator().await;
    let names = FixedResolver::default().response("inner.test", &["192.168.0.7"]);
    let settings_context = SettingsContext {
        policy: Policy::default(),
        resolver: Arc::new(names),
        ..settings_context()
    };

    for host in ["inner.test", "127.1", "169.254.169.254", "168.63.129.16"] {
        let new = NewSubscription::new(host, SOURCE, &format!("http://{host}/"));
        let rejected = subscriptions::create(&operator, &settings_context, &new)
            .await
            .expect_err(host);
        assert!(
            matches!(rejected, OperatorError::Invalid { .. })
                && rejected.to_string().contains("url:"),
            "{rejected}"
        );
    }
}

#[tokio::test]
async fn proxy_receives_the_absolute_url_and_its_credentials() {
    let rig = Rig::new().await;
    let proxy = Receiver::start().await;

    // Only the proxy can resolve this name.
    let url = "http://shop.invalid:9/in?x=1";
    let subscription = rig.subscribe("one", url).await;
    rig.events(1).await;

    let address = proxy.address();
    let worker = rig.worker(&format!("proxy: 'http://u:p@{address}'")).await;
    rig.settled(&subscription, "delivered", 1).await;
    worker.stop().await;

    let requests = proxy.requests();
    assert_eq!(requests[0].head.start_line, format!("POST {url} HTTP/1.1"));
    assert_eq!(requests[0].header("host"), Some("shop.invalid:9"));
    assert_eq!(
        requests[0].header("proxy-authorization"),
        Some("Basic dTpw")
    );
}
