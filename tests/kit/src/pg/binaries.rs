//! Finds the PostgreSQL programs of this machine, and the account that the server must run as.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

/// The variable that names the directory of `postgres`, `initdb` and `pg_basebackup`.
pub const BINDIR_VARIABLE: &str = "HOOKS_PG_BINDIR";

/// The directory of the PostgreSQL that `hooksctl dev` finds. If there is none, it downloads one
/// and says whose build that is. Panics if that is not possible.
pub fn bindir() -> &'static Path {
    static BINDIR: LazyLock<Result<PathBuf, String>> = LazyLock::new(find);
    BINDIR.as_ref().unwrap_or_else(|reason| panic!("{reason}"))
}

fn find() -> Result<PathBuf, String> {
    let mut command = Command::new(crate::process::binary("hooksctl"));
    command
        .args(["dev", "--find-postgresql", "--yes"])
        .stdin(Stdio::null())
        .stderr(Stdio::inherit());
    let output = command
        .output()
        .map_err(|error| format!("cannot start hooksctl: {error}"))?;

    // The last line is the folder.
    let text = String::from_utf8_lossy(&output.stdout);
    let (messages, folder) = text
        .trim_end()
        .rsplit_once('\n')
        .unwrap_or(("", text.trim_end()));
    if !messages.is_empty() {
        // Not `eprintln!`, which the test runner hides.
        let _ = writeln!(std::io::stderr(), "{messages}");
    }

    if !output.status.success() {
        let help = "the tests need PostgreSQL 15 or later: install it, or conda or pip to \
            download it";
        return Err(help.to_owned());
    }
    Ok(folder.into())
}

/// The account that the server runs as when the test runs as root, because postgres does not start
/// as root.
#[derive(Debug, Clone, Copy)]
pub struct Account {
    pub uid: u32,
    pub gid: u32,
}

/// The account `postgres`, or `nobody` if there is no `postgres`. `None` if the test does not run
/// as root.
pub fn account() -> Option<Account> {
    if !rustix::process::geteuid().is_root() {
        return None;
    }

    let passwd = std::fs::read_to_string("/etc/passwd")
        .expect("read /etc/passwd to find an account for postgres");
    let account = find_account(&passwd, "postgres").or_else(|| find_account(&passwd, "nobody"));
    Some(account.expect("running as root: need an account postgres or nobody"))
}

/// Finds an account in `/etc/passwd`, whose lines begin with `name:password:uid:gid`.
fn find_account(passwd: &str, name: &str) -> Option<Account> {
    let line = passwd
        .lines()
        .find(|line| line.split(':').next() == Some(name))?;
    let mut fields = line.split(':').skip(2);
    Some(Account {
        uid: fields.next()?.parse().ok()?,
        gid: fields.next()?.parse().ok()?,
    })
}
