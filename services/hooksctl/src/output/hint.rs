//! A *hint* is a command that hooksctl suggests, written exactly as this user must type it, for
//! example with `--profile`, or with `docker compose run` before it.
//!
//! A hint gets this form when it is created. Rewriting the printed text instead could also change
//! text that comes from users and receivers.

use super::profile::DEV;
use super::{printable, profile, quoted, role};
use crate::compose;
use crate::platform::{HAS_DEV, non_empty_variable, shell};
use hooks_inspector_api::Role;
use std::fmt;
use std::sync::OnceLock;

/// Creates a [`Hint`] from the words after the program's name. Takes the arguments of `format!`.
macro_rules! hooksctl {
    ($($arguments:tt)+) => {
        $crate::output::Hint::new(&format!($($arguments)+))
    };
}
pub(crate) use hooksctl;

/// How the user has started `dev`. It stays unset in all other commands.
static DEV_LAUNCHER: OnceLock<DevLauncher> = OnceLock::new();

/// The program with which the user has started `dev`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DevLauncher {
    Cargo,
    Hooksctl,
}

impl DevLauncher {
    /// Makes all later hints start the program in the same way as the user did, because hooksctl
    /// may not be on the PATH yet.
    pub fn use_in_hints(self) {
        DEV_LAUNCHER.get_or_init(|| self);
    }
}

fn is_cargo_dev() -> bool {
    DEV_LAUNCHER.get() == Some(&DevLauncher::Cargo)
}

/// What the user types instead of `hooksctl`, if a launcher has set `HOOKS_COMMAND`, as the npm
/// package does.
pub fn launcher_command() -> Option<String> {
    let command = non_empty_variable("HOOKS_COMMAND")?;
    Some(printable(&command).to_string())
}

/// This program's name. In `dev`, it is the path by which the program was called.
fn program_name() -> String {
    if let Some(command) = launcher_command() {
        return command;
    }

    match std::env::args().next() {
        Some(path) if DEV_LAUNCHER.get().is_some() && !path.is_empty() => quoted(&path),
        _ => "hooksctl".to_owned(),
    }
}

/// A suggested command. If the user may not run it, it displays whom to ask instead.
#[derive(Debug, Clone)]
pub struct Hint {
    line: String,
    needed_role: Role,
}

impl Hint {
    /// Creates a command for the relay in use. Prefer the macro `hooksctl!`, because a test checks
    /// that the commands in that macro parse.
    pub fn new(arguments: &str) -> Self {
        Self::with_program_name(profile::for_hints(), arguments)
    }

    /// Creates a hint that is printed exactly as given, without a program name or a profile.
    pub fn verbatim(line: impl Into<String>) -> Self {
        Self {
            line: line.into(),
            needed_role: Role::Member,
        }
    }

    /// The command that sets an environment variable.
    pub fn set_variable(name: &str, value: &str) -> Self {
        Self::verbatim(shell::set_variable(name, value))
    }

    /// The command that starts the local relay.
    pub fn start_relay() -> Self {
        match compose::command() {
            Some(compose) => Self::verbatim(format!("{compose} up")),
            None if HAS_DEV => Self::dev(""),
            None => Self::verbatim("docker compose up"),
        }
    }

    /// The command that starts `dev` with these options.
    pub fn dev(options: &str) -> Self {
        let program = if is_cargo_dev() {
            "cargo".to_owned()
        } else {
            program_name()
        };
        Self::verbatim(format!("{program} dev {options}").trim_end())
    }

    /// In `cargo dev`, the command that puts hooksctl on the PATH. The services' warnings and
    /// the console assume that it is there.
    pub fn extend_path() -> Option<Self> {
        if !is_cargo_dev() {
            return None;
        }

        let program = std::env::current_exe().ok()?;
        let folder = quoted(program.parent()?.to_str()?);
        Some(Self::verbatim(format!("export PATH={folder}:\"$PATH\"")))
    }

    /// The command that signs in. It never names the profile `dev`, which cannot be saved.
    pub fn login(arguments: &str) -> Self {
        let profile = profile::for_hints().filter(|name| *name != DEV);
        Self::with_program_name(profile, &format!("login {arguments}"))
    }

    /// The current command, with options that select another relay.
    ///
    /// It omits `--profile`, which can't be combined with other addresses. It also omits the user's
    /// options and URLs, which can contain secrets.
    pub fn rerun_elsewhere(options: &str) -> Self {
        let mut words: Vec<String> = std::env::args()
            .skip(1)
            .take_while(|word| !word.starts_with('-') && !word.contains("://"))
            .map(|word| quoted(&printable(&word)))
            .collect();
        words.push(options.to_owned());
        Self::with_program_name(None, &words.join(" "))
    }

    /// Sets the lowest role that may run the command.
    pub fn needs(mut self, role: Role) -> Self {
        self.needed_role = role;
        self
    }

    /// Puts the program's name, as this user must type it, and the profile before `arguments`.
    fn with_program_name(profile: Option<&str>, arguments: &str) -> Self {
        let mut line = match compose::command() {
            Some(compose) => format!("{compose} run --rm hooksctl"),
            None => program_name(),
        };
        if let Some(name) = profile {
            line = format!("{line} --profile {}", quoted(name));
        }
        Self::verbatim(format!("{line} {arguments}").trim_end())
    }

    fn text_for(&self, role: Option<Role>) -> &str {
        match (self.needed_role, role) {
            (Role::Admin, Some(Role::Member | Role::Operator)) => "ask an administrator",
            (Role::Operator, Some(Role::Member)) => "ask an operator or an administrator",
            _ => &self.line,
        }
    }
}

impl fmt::Display for Hint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.text_for(role::known()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profile_is_named_once_whatever_the_arguments_contain() {
        let hint = Hint::with_program_name(Some("a b"), "subscriptions show 'hooksctl doctor'");

        assert_eq!(
            hint.to_string(),
            "hooksctl --profile 'a b' subscriptions show 'hooksctl doctor'"
        );
    }

    #[test]
    fn hints_name_only_commands_of_the_role() {
        for (role, expected) in [
            (Some(Role::Member), [true, false, false]),
            (Some(Role::Operator), [true, true, false]),
            (Some(Role::Admin), [true; 3]),
            (None, [true; 3]),
        ] {
            let shown = [Role::Member, Role::Operator, Role::Admin]
                .map(|needed| Hint::verbatim("x").needs(needed).text_for(role) == "x");

            assert_eq!(shown, expected, "{role:?}");
        }
    }
}
