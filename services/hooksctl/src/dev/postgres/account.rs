//! Chooses the system account that runs PostgreSQL. This is the current user, unless that is root,
//! because PostgreSQL refuses to run as root.

use crate::error::CommandError;
use anyhow::Result;
use std::path::Path;

/// An unprivileged account of this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Account {
    pub uid: u32,
    pub gid: u32,
}

/// The account for the server, or `None` if the current user can run it.
pub fn account() -> Result<Option<Account>> {
    if !rustix::process::geteuid().is_root() {
        return Ok(None);
    }

    let passwd = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let account = find(&passwd, "postgres").or_else(|| find(&passwd, "nobody"));
    let account = account.ok_or_else(|| {
        CommandError::failed(
            "started as root, and there is no account `postgres` or `nobody` to run PostgreSQL \
             as; start as another user",
        )
    })?;
    Ok(Some(account))
}

/// Finds an unprivileged account in `/etc/passwd`, whose lines begin with `name:password:uid:gid`.
fn find(passwd: &str, name: &str) -> Option<Account> {
    let line = passwd
        .lines()
        .find(|line| line.split(':').next() == Some(name))?;

    let mut fields = line.split(':').skip(2);
    let account = Account {
        uid: fields.next()?.parse().ok()?,
        gid: fields.next()?.parse().ok()?,
    };
    if account.uid == 0 {
        return None;
    }
    Some(account)
}

/// Makes the account the owner of a path, if there is an account.
pub fn set_owner(path: &Path, account: Option<Account>) -> std::io::Result<()> {
    match account {
        Some(account) => std::os::unix::fs::chown(path, Some(account.uid), Some(account.gid)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accounts_are_found_by_their_whole_name() {
        let passwd = "root:x:0:0::/root:/bin/sh\npostgresx:x:5:5::/:/bin/sh\n\
            postgres:x:107:113::/:/bin/sh\n";

        assert_eq!(
            find(passwd, "postgres"),
            Some(Account { uid: 107, gid: 113 })
        );
        assert_eq!(find(passwd, "root"), None);
        assert_eq!(find(passwd, "nobody"), None);
    }
}
