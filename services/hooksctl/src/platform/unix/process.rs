//! How this process starts and ends.

use std::io;
use std::process::ExitCode;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Runs the program.
pub fn run(main: fn() -> ExitCode) -> ExitCode {
    // The scripts of `--transform` run in child processes of this same program.
    hooks_outgoing::script::run_if_child();
    main()
}

/// The signals that end a command: Ctrl-C, SIGTERM and SIGHUP.
#[derive(Debug)]
pub struct Signals {
    sigint: Signal,
    sigterm: Signal,
    sighup: Signal,
}

impl Signals {
    pub fn watch() -> io::Result<Self> {
        Ok(Self {
            sigint: signal(SignalKind::interrupt())?,
            sigterm: signal(SignalKind::terminate())?,
            sighup: signal(SignalKind::hangup())?,
        })
    }

    /// Waits for the next signal. SIGHUP means that the terminal was closed.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.sigint.recv() => {}
            _ = self.sigterm.recv() => {}
            _ = self.sighup.recv() => {}
        }
    }
}
