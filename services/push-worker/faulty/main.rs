//! A push-worker with a deliberate fault, which tests start as a process. The environment variable
//! `FAULT` selects it:
//!
//! * `abort`: the process aborts when it sends a body that contains `poison`.
//! * `panic`: the sender panics on such a body.
//! * `panic in MODULE`: the task that first logs in this module panics.
//! * `unsent`: host names that end in `.slow` never resolve.
//! * `old`: the worker uses an older claim protocol than the database.
//! * `ahead`, `behind`: the clock is wrong by five minutes.

use futures_util::future::BoxFuture;
use hooks_core::Clock;
use hooks_core::config::Service;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::{self, Addresses, StartError};
use hooks_http1::destination::Resolver;
use hooks_push_worker::app;
use hooks_push_worker::attempt::sender::{OutgoingRequest, Response, SendError, Sender};
use hooks_push_worker::config::PushConfig;
use hooks_push_worker::dependencies::Dependencies;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use time::OffsetDateTime;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The text in a body that makes the sender abort or panic.
const POISON: &[u8] = b"poison";
/// How far off the clock is with `ahead` and `behind`. It is much longer than a lease.
const CLOCK_SKEW: time::Duration = time::Duration::minutes(5);

fn main() -> std::process::ExitCode {
    hooks_outgoing::script::run_if_child();
    run_parent()
}

#[tokio::main]
async fn run_parent() -> std::process::ExitCode {
    let fault = std::env::var("FAULT").unwrap_or_default();
    if let Some(module) = fault.strip_prefix("panic in ") {
        hooks_testkit::panics::in_this_process(&format!("hooks_push_worker::{module}"));
    }

    service::run(Service::PushWorker, "A push-worker with a fault", start).await
}

async fn start(config: PushConfig, addresses: &Addresses) -> Result<app::Running, StartError> {
    let keyring = Keyring::required(&|name| std::env::var(name).ok())?;
    let dependencies = with_fault(Dependencies::real()?);
    app::build(config, keyring, addresses, dependencies).await
}

/// Adds the fault that `FAULT` selects.
fn with_fault(mut dependencies: Dependencies) -> Dependencies {
    let fault = std::env::var("FAULT").unwrap_or_default();

    match fault.as_str() {
        "abort" | "panic" => {
            let aborts = fault == "abort";
            dependencies.wrap_sender =
                Arc::new(move |inner| Arc::new(PoisonableSender { inner, aborts }));
        }
        "unsent" => dependencies.resolver = Arc::new(SlowResolver(dependencies.resolver)),
        "old" => dependencies.protocol = 0,
        "ahead" => dependencies.clock = Clock::fixed(OffsetDateTime::now_utc() + CLOCK_SKEW).0,
        "behind" => dependencies.clock = Clock::fixed(OffsetDateTime::now_utc() - CLOCK_SKEW).0,
        _ => {}
    }
    dependencies
}

/// A sender that aborts or panics on a body with [`POISON`].
struct PoisonableSender {
    inner: Arc<dyn Sender>,
    aborts: bool,
}

impl Sender for PoisonableSender {
    fn send<'a>(
        &'a self,
        outgoing: OutgoingRequest,
        addresses: Vec<SocketAddr>,
        deadline: Instant,
        cut_off: &'a CancellationToken,
    ) -> BoxFuture<'a, Result<Response, SendError>> {
        let body = &outgoing.request.body;
        let is_poisoned = body.windows(POISON.len()).any(|window| window == POISON);
        if is_poisoned {
            if self.aborts {
                std::process::abort();
            }
            panic!("poison");
        }

        self.inner.send(outgoing, addresses, deadline, cut_off)
    }
}

/// A resolver that never responds for names that end in `.slow`.
struct SlowResolver(Arc<dyn Resolver>);

impl Resolver for SlowResolver {
    fn lookup(&self, name: &str) -> BoxFuture<'static, std::io::Result<Vec<IpAddr>>> {
        if name.ends_with(".slow") {
            return Box::pin(std::future::pending());
        }
        self.0.lookup(name)
    }
}
