//! What the terminal can show, whether redirected output is changed, and which job gets the input.

use console::Term;
use std::io::{IsTerminal as _, stderr, stdout};
use std::os::windows::io::AsRawHandle as _;
use windows_sys::Win32::Storage::FileSystem::{FILE_TYPE_PIPE, GetFileType};

/// A console prints escape sequences as text until a program turns them on, which this check does.
pub fn enable_colours(terminal: &Term) -> bool {
    terminal.features().colors_supported()
}

/// The fonts of the old console lack our symbols. Windows Terminal and editors' terminals have
/// them, and are recognised by these variables. Redirected output stays ASCII, because PowerShell
/// decodes it with a legacy code page.
pub fn supports_unicode() -> bool {
    let is_set = |name| std::env::var_os(name).is_some();
    let has_symbols = is_set("WT_SESSION") || is_set("TERM_PROGRAM");
    has_symbols && stdout().is_terminal() && stderr().is_terminal()
}

/// Old versions of PowerShell read output through a pipe, even for `>`, and encode it again.
pub fn redirection_warning() -> Option<&'static str> {
    // SAFETY: The function accepts any handle.
    let is_pipe = unsafe { GetFileType(stdout().as_raw_handle()) } == FILE_TYPE_PIPE;
    if !is_pipe || !stderr().is_terminal() {
        return None;
    }

    Some(
        "PowerShell before 7.4 changes the bytes that pass through `>` or `|`; use a later \
         version, or cmd",
    )
}

/// A console has no job control, so its input belongs to whoever reads it.
pub fn owns_input() -> bool {
    true
}

/// A console has no background jobs.
pub fn is_in_background() -> bool {
    false
}

/// Does nothing, because a read never stops a process here.
pub fn survive_background_reads() {}

/// Returns at once, so that the following read waits instead, because a console assembles a line
/// only during a read.
pub fn wait_for_input() {}
