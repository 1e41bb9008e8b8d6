//! Reads `postmaster.pid`, in which a running server describes itself.

use crate::process::is_alive;
use std::path::{Path, PathBuf};

/// The parts of `postmaster.pid` that `dev` needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Postmaster {
    pub pid: i32,
    pub port: u16,
    pub socket_folder: PathBuf,
}

impl Postmaster {
    /// The server that the file in `data` describes. The file may be stale.
    pub fn read(data: &Path) -> Option<Self> {
        parse(&std::fs::read_to_string(data.join("postmaster.pid")).ok()?)
    }

    pub fn is_alive(&self) -> bool {
        is_alive(self.pid)
    }

    /// Whether the server has bound its port. The socket folder shows this, because the server
    /// writes it to the file only afterwards.
    pub fn is_listening(&self) -> bool {
        self.is_alive() && !self.socket_folder.as_os_str().is_empty()
    }
}

/// Parses the file's first lines: pid, data folder, start time, port and socket folder.
fn parse(text: &str) -> Option<Postmaster> {
    let mut lines = text.lines();
    let pid = lines.next()?.trim().parse().ok().filter(|pid| *pid > 1)?;
    let _data_folder = lines.next()?;
    let _start_time = lines.next()?;
    let port = lines.next()?.trim().parse().ok()?;
    let socket_folder = PathBuf::from(lines.next()?.trim());

    Some(Postmaster {
        pid,
        port,
        socket_folder,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn postmaster_file_is_parsed_and_incomplete_ones_are_rejected() {
        let text = "4711\n/home/me/.hooks/pg\n1778335200\n21432\n/tmp/hooks-1\n127.0.0.1\n  1 2\n\
            ready   \n";
        let expected = Postmaster {
            pid: 4711,
            port: 21432,
            socket_folder: "/tmp/hooks-1".into(),
        };

        assert_eq!(parse(text), Some(expected));
        for bad in ["", "4711\n", "1\na\nb\n5\n/tmp\n", "-5\na\nb\n5\n/tmp\n"] {
            assert_eq!(parse(bad), None, "{bad:?}");
        }
    }
}
