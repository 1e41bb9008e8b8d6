//! The tokens from `hooksctl login`, in `${XDG_CONFIG_HOME:-~/.config}/hooks/logins`. Each line has a URL and a token.
//! Only the current user can read the file.

use crate::discovery;
use crate::output::note;
use anyhow::{Context, Result};
use hooks_core::ExposeSecret as _;
use hooks_core::Secret;
use hooks_core::remote::is_loopback;
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Once;
use url::Url;

const HEAD: &str = "# Written by `hooksctl login`; `hooksctl logout` takes a line away.\n";

fn path() -> Option<PathBuf> {
    let home = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let config = home("XDG_CONFIG_HOME").or_else(|| home("HOME").map(|home| home.join(".config")))?;
    Some(config.join("hooks").join("logins"))
}

/// The file, unless others could have read it.
fn read() -> Option<String> {
    let path = path()?;
    let text = std::fs::read_to_string(&path).ok()?;
    if let Err(why) = discovery::private(&path) {
        static NOTED: Once = Once::new();
        NOTED.call_once(|| note(&format!("hooksctl: {} is not used: {why}", path.display())));
        return None;
    }
    Some(text)
}

/// The token for a service.
pub fn find(base: &Url) -> Option<Secret> {
    discovery::lookup(&read()?, base.as_str()).map(Secret::from)
}

/// The token of an inspector on the same host as this service: that of `preferred`, or else the newest.
pub fn find_on_host(base: &Url, preferred: Option<&Url>) -> Option<Secret> {
    let text = read()?;
    let logins = text.lines().filter_map(|line| line.split_once(' '));
    let logins = logins.filter_map(|(url, token)| Some((Url::parse(url).ok()?, token)));
    let is_same = |url: &Url| {
        is_loopback(url) && is_loopback(base) || url.host() == base.host() && url.scheme() == base.scheme()
    };
    let best = logins.filter(|(url, _)| is_same(url)).max_by_key(|(url, _)| Some(url) == preferred);
    best.map(|(_, token)| Secret::from(token))
}

/// Stores the token for a service, in place of an older one. Returns the file's path.
pub fn save(base: &Url, token: &Secret) -> Result<PathBuf> {
    let path = path().context("neither XDG_CONFIG_HOME nor HOME is set: there is no place for the token")?;
    let old = std::fs::read_to_string(&path).unwrap_or_default();
    let text = format!("{}{base} {}\n", without(&old, base), token.expose_secret());
    write(&path, &text).with_context(|| format!("{} cannot be written", path.display()))?;
    Ok(path)
}

/// Removes the token for an inspector, also for the other services.
pub fn forget(base: &Url) -> Result<()> {
    let Some(path) = path() else { return Ok(()) };
    let Ok(old) = std::fs::read_to_string(&path) else { return Ok(()) };
    let token = discovery::lookup(&old, base.as_str());
    let lines = old.lines().filter(|line| line.split_once(' ').map(|(_, stored)| stored) != token.as_deref());
    write(&path, &without(&lines.collect::<Vec<_>>().join("\n"), base))
        .with_context(|| format!("{} cannot be written", path.display()))
}

/// The file without the line for `base`.
fn without(text: &str, base: &Url) -> String {
    let others = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
    let others = others.filter(|line| line.split_once(' ').is_none_or(|(known, _)| known != base.as_str()));
    others.fold(HEAD.to_owned(), |all, line| all + line + "\n")
}

fn write(path: &Path, text: &str) -> std::io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    }
    let next = path.with_extension(format!("{}", std::process::id()));
    let mut file = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&next)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    std::fs::rename(next, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removing_a_login_keeps_the_others() {
        let url = |text: &str| Url::parse(text).expect(text);
        let text = "# x\nhttp://a/ hk_1\nhttp://b/ hk_2\n";
        assert_eq!(without(text, &url("http://a")), format!("{HEAD}http://b/ hk_2\n"));
        assert_eq!(without("", &url("http://a")), HEAD);
    }
}
