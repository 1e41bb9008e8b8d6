//! A pseudo-terminal for a process.

use std::fs::File;
use std::process::Command;

use rustix::fs::{Mode, OFlags, open};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};

/// Connects the standard streams of `command` to a new terminal. Returns the user's end.
pub(super) fn attach(command: &mut Command, columns: u16) -> File {
    let controller =
        openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).expect("open a pseudo-terminal");
    grantpt(&controller).expect("own the terminal");
    unlockpt(&controller).expect("unlock the terminal");

    let name = ptsname(&controller, Vec::new()).expect("the name of the terminal");
    let program_end = open(
        name,
        OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC,
        Mode::empty(),
    )
    .expect("open the terminal");

    // macOS accepts a size only once the program's end is open.
    let size = Winsize {
        ws_row: 24,
        ws_col: columns,
        ws_xpixel: 0,
        ws_ypixel: 0,
    };
    tcsetwinsize(&program_end, size).expect("set the size of the terminal");

    let stream = || program_end.try_clone().expect("share the terminal");
    command.stdin(stream()).stdout(stream()).stderr(stream());

    controller.into()
}
