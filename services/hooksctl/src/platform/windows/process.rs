//! How this process starts and ends.

use std::io;
use std::process::ExitCode;
use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};

/// The stack size of the main thread on Linux and macOS, where the tests run. Windows gives the
/// main thread only 1 MiB, so [`run`] starts another thread with this size.
const STACK_BYTES: usize = 8 << 20;

pub fn run(main: fn() -> ExitCode) -> ExitCode {
    let thread = std::thread::Builder::new()
        .name("main".to_owned())
        .stack_size(STACK_BYTES);
    match thread.spawn(main) {
        Ok(thread) => thread
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(error) => {
            eprintln!("error: a thread cannot be started: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Ctrl-C, Ctrl-Break, and closing the console. After the console is closed, Windows gives the
/// process five seconds to end.
#[derive(Debug)]
pub struct Signals {
    ctrl_c: CtrlC,
    ctrl_break: CtrlBreak,
    close: CtrlClose,
}

impl Signals {
    pub fn watch() -> io::Result<Self> {
        // Unlike on Unix, these events go back to ending the process once all listeners are
        // dropped. A command may still be saving its cursor then, so leak one listener for closing
        // the console.
        std::mem::forget(ctrl_close()?);

        Ok(Self {
            ctrl_c: ctrl_c()?,
            ctrl_break: ctrl_break()?,
            close: ctrl_close()?,
        })
    }

    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.ctrl_c.recv() => {}
            _ = self.ctrl_break.recv() => {}
            _ = self.close.recv() => {}
        }
    }
}
