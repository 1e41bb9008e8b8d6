//! Waits for Ctrl-C, and for the other signals that end a command.

use crate::error::{CommandError, Exit};
use crate::platform::process::Signals;
use std::time::{Duration, Instant};

/// Signals within this time count as one. If `timeout` or `npx` runs hooksctl, one Ctrl-C arrives
/// several times: the terminal signals the whole process group, and the wrapper passes it on too.
const REPEAT_WINDOW: Duration = Duration::from_millis(500);

/// Waits for signals that end the command.
#[derive(Debug)]
pub struct Interrupts {
    signals: Signals,
    last_at: Option<Instant>,
}

impl Interrupts {
    /// Starts watching. From now on, these signals no longer end the process by themselves.
    pub fn watch() -> std::io::Result<Self> {
        Ok(Self {
            signals: Signals::watch()?,
            last_at: None,
        })
    }

    /// Waits for the next signal that is not a repetition.
    pub async fn next(&mut self) {
        loop {
            self.signals.next().await;

            let is_repetition = self.last_at.is_some_and(|at| at.elapsed() < REPEAT_WINDOW);
            if !is_repetition {
                self.last_at = Some(Instant::now());
                return;
            }
        }
    }
}

/// Runs `work` until it ends or a signal arrives.
pub(crate) async fn unless_interrupted<T>(
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let mut interrupts = Interrupts::watch()?;

    tokio::select! {
        result = work => result,
        () = interrupts.next() => Err(CommandError::silent(Exit::Interrupted).into()),
    }
}

/// Delays Ctrl-C until a request that changes something has finished, so that the command can
/// report exactly what it has done.
#[derive(Debug)]
pub struct GracefulStop {
    interrupts: Interrupts,
    is_requested: bool,
}

impl GracefulStop {
    /// Starts watching, as [`Interrupts::watch`] does.
    pub fn watch() -> std::io::Result<Self> {
        Ok(Self {
            interrupts: Interrupts::watch()?,
            is_requested: false,
        })
    }

    /// Runs `work` until it ends or a signal arrives. If a signal has already arrived, `work` does
    /// not start.
    pub async fn abortable<T>(
        &mut self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        if !self.is_requested {
            tokio::select! {
                biased;
                () = self.interrupts.next() => self.is_requested = true,
                result = work => return result,
            }
        }
        Err(CommandError::silent(Exit::Interrupted).into())
    }

    /// Runs `request` to its end, even if a signal arrives. The first signal only calls
    /// `on_signal`, and a second aborts the request. If a signal has already arrived, `request`
    /// does not start.
    pub async fn finish<T>(
        &mut self,
        request: impl Future<Output = anyhow::Result<T>>,
        on_signal: impl FnOnce(),
    ) -> anyhow::Result<T> {
        self.abortable(async { Ok(()) }).await?;

        let mut request = std::pin::pin!(request);
        tokio::select! {
            result = &mut request => return result,
            () = self.interrupts.next() => self.is_requested = true,
        }

        on_signal();
        tokio::select! {
            result = request => result,
            () = self.interrupts.next() => Err(CommandError::silent(Exit::Interrupted).into()),
        }
    }
}
