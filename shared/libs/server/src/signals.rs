//! The signals that control a service.
//!
//! On Windows, this module compiles, but every handler fails to install.

use tokio_util::sync::CancellationToken;

#[cfg(unix)]
pub use unix::hangup;
#[cfg(unix)]
use unix::{interrupt, terminate};
#[cfg(windows)]
use {hangup as interrupt, hangup as terminate};

/// Returns a token that SIGTERM or SIGINT cancels.
///
/// # Errors
/// If the signal handlers cannot be installed.
pub fn cancel_on_signals() -> std::io::Result<CancellationToken> {
    let mut terminate = terminate()?;
    let mut interrupt = interrupt()?;
    let shutdown = CancellationToken::new();

    let trigger = shutdown.clone();
    tokio::spawn(async move {
        let name = tokio::select! {
            _ = terminate.recv() => "SIGTERM",
            _ = interrupt.recv() => "SIGINT",
        };
        log::info!("received {name}, stopping");
        trigger.cancel();
    });
    Ok(shutdown)
}

/// Logs the addresses of the service. Scripts read this line.
#[cfg(unix)]
mod unix {
    use std::io;
    use tokio::signal::unix::{Signal, SignalKind, signal};

    /// Listens for SIGHUP.
    ///
    /// # Errors
    /// If the handler cannot be installed.
    pub fn hangup() -> io::Result<Signal> {
        signal(SignalKind::hangup())
    }

    pub fn interrupt() -> io::Result<Signal> {
        signal(SignalKind::interrupt())
    }

    pub fn terminate() -> io::Result<Signal> {
        signal(SignalKind::terminate())
    }
}

/// Stands in for the signals that Windows lacks.
///
/// # Errors
/// Always.
#[cfg(windows)]
pub fn hangup() -> std::io::Result<tokio::signal::windows::CtrlC> {
    Err(std::io::ErrorKind::Unsupported.into())
}
