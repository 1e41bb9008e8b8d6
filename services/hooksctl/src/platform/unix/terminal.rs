//! What the terminal can show, whether redirected output is changed, and which job gets the input.

use crate::platform::non_empty_variable;
use console::Term;
use std::io::{Error, ErrorKind};
use std::os::fd::RawFd;

/// Prepares a terminal for escape sequences. Returns false if it does not support them.
pub fn enable_colours(_terminal: &Term) -> bool {
    true
}

/// Whether output may contain more than ASCII. The locale decides.
pub fn supports_unicode() -> bool {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"]
        .into_iter()
        .find_map(non_empty_variable)
        .unwrap_or_default()
        .to_ascii_lowercase();
    locale.contains("utf-8") || locale.contains("utf8")
}

/// Returns a warning if the shell may change the bytes of standard output.
pub fn redirection_warning() -> Option<&'static str> {
    None
}

/// Whether what the user types is meant for this process, and not for the shell or another job.
pub fn owns_input() -> bool {
    is_foreground_of(libc::STDIN_FILENO) == Some(true)
}

/// Whether the shell or another job is using the terminal of standard error.
pub fn is_in_background() -> bool {
    is_foreground_of(libc::STDERR_FILENO) == Some(false)
}

/// Returns `None` if the stream is not the controlling terminal, as after `setsid`.
fn is_foreground_of(stream: RawFd) -> Option<bool> {
    // Uses libc, because in a container a process group's id can be 0, which rustix's `Pid` can't
    // hold.
    //
    // SAFETY: Neither function takes a pointer, and an invalid descriptor is only an error.
    let (foreground, own) = unsafe { (libc::tcgetpgrp(stream), libc::getpgrp()) };
    if foreground < 0 {
        return None;
    }
    Some(foreground == own)
}

/// Makes a read from the terminal fail in a background job, instead of suspending the whole job.
/// This is needed because the user can press Ctrl-Z and run `bg` between [`owns_input`] and the
/// read.
pub fn survive_background_reads() {
    // SAFETY: Ignoring a signal installs no handler.
    unsafe { libc::signal(libc::SIGTTIN, libc::SIG_IGN) };
}

/// Blocks until there is input, without consuming it. A blocking read would consume the next line
/// even if the shell had taken the terminal back in the meantime.
pub fn wait_for_input() {
    const NO_TIMEOUT: libc::c_int = -1;
    let mut input = libc::pollfd {
        fd: libc::STDIN_FILENO,
        events: libc::POLLIN,
        revents: 0,
    };

    loop {
        // SAFETY: The pointer refers to one `pollfd`, which outlives the call.
        let ready = unsafe { libc::poll(&raw mut input, 1, NO_TIMEOUT) };
        if ready >= 0 || Error::last_os_error().kind() != ErrorKind::Interrupted {
            return;
        }
    }
}
