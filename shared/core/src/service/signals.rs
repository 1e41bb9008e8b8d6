//! The signals that control a service.
//!
//! No service runs on Windows (ADR 56). There, this crate is only compiled for hooksctl.

#[cfg(unix)]
pub use unix::{hangup, interrupt, terminate};
#[cfg(windows)]
pub use {unsupported as hangup, unsupported as interrupt, unsupported as terminate};

#[cfg(unix)]
mod unix {
    use std::io;
    use tokio::signal::unix::{Signal, SignalKind, signal};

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

#[cfg(windows)]
pub fn unsupported() -> std::io::Result<tokio::signal::windows::CtrlC> {
    Err(std::io::ErrorKind::Unsupported.into())
}
