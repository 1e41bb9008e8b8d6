//! The library that every test of this repository uses: a private PostgreSQL with a database per
//! test, a proxy that breaks connections on purpose, a scripted webhook receiver, the real binaries
//! as processes, and HTTP and SSE clients that expose the raw bytes. Most tests begin with
//! [`relay::Relay::builder`].
//!
//! The kit depends on no other crate of the workspace. It starts binaries by path and signs with
//! its own code, so that a bug in the product cannot hide by also being in the test. Waits for a
//! condition go through [`until()`].

#![forbid(unsafe_code)]

mod admission;
mod alerts;
pub mod config;
pub mod db;
pub mod dump;
pub mod edge_cases;
pub mod events;
pub mod gate;
pub mod generated;
pub mod http;
pub mod load;
mod midnight;
pub mod panics;
pub mod pg;
pub mod port;
pub mod process;
pub mod proxy;
pub mod receiver;
pub mod relay;
pub mod sign;
mod sql;
pub mod sse;
pub mod tokens;
mod until;

pub use until::{Observation, TIMEOUT, until, until_done};

/// The size of a large case: the number in the environment variable `name`, or `default`.
/// `tests/README.md` lists these variables.
pub fn size<T: std::str::FromStr>(name: &str, default: T) -> T {
    let Ok(text) = std::env::var(name) else {
        return default;
    };
    text.parse()
        .unwrap_or_else(|_| panic!("{name} must be a number"))
}

/// `small` in the quick and the slow run, and `full` in `.ci/run full_size`. The small case must
/// still fail on the fault that its test guards against.
pub fn small_or_full<T>(small: T, full: T) -> T {
    if std::env::var_os("HOOKS_TEST_FULL_SIZE").is_some() {
        return full;
    }
    small
}

/// How late receivers respond and the output of processes arrives. It exposes races in tests.
fn lag() -> Option<std::time::Duration> {
    static MILLISECONDS: std::sync::LazyLock<Option<u64>> = std::sync::LazyLock::new(|| {
        let text = std::env::var("HOOKS_TEST_LAG_MS").ok()?;
        Some(
            text.parse()
                .expect("HOOKS_TEST_LAG_MS must be a number of milliseconds"),
        )
    });
    MILLISECONDS.map(std::time::Duration::from_millis)
}

/// The cryptography of the tests' TLS clients and servers.
#[expect(deprecated, reason = "the programs use ring too")]
pub fn tls_provider() -> std::sync::Arc<rustls::crypto::CryptoProvider> {
    rustls::crypto::ring::default_provider().into()
}
