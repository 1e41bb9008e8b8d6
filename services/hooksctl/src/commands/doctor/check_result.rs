//! The result of one check.

use crate::output::Hint;

/// The default section of the summary, for checks that [`CheckResult::section`] doesn't list.
const SERVICES_SECTION: &str = "Services";

/// Whether the database checks got as far as listing the running services. If they didn't, the
/// health checks name the services in the summary instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DatabaseCoverage {
    /// The database checks have listed the running services.
    Complete,
    /// The database checks were skipped, or stopped early.
    Partial,
}

/// How a check has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckState {
    Good,
    /// Nothing is wrong, but something is worth doing.
    Advice,
    Warning,
    Bad,
    /// The server could not be reached.
    Unreachable,
    /// Not checked; the detail says why.
    Skipped,
}

impl CheckState {
    /// Returns the state's name in the output of `--verbose` and `--json`.
    pub fn label(self) -> &'static str {
        match self {
            CheckState::Good => "ok",
            CheckState::Advice => "tip",
            CheckState::Warning => "warn",
            CheckState::Bad => "bad",
            CheckState::Unreachable => "away",
            CheckState::Skipped => "skip",
        }
    }
}

/// The result of one check.
#[derive(Debug, Clone)]
pub struct CheckResult {
    /// The name of the check, which also selects its section.
    pub name: &'static str,
    pub state: CheckState,
    pub detail: String,
    /// The short text for the summary, which is shown if the check's section has no problem.
    pub brief: Option<String>,
    /// A command to suggest to the user.
    pub command: Option<Hint>,
}

impl CheckResult {
    pub fn new(name: &'static str, state: CheckState, detail: impl Into<String>) -> Self {
        Self {
            name,
            state,
            detail: detail.into(),
            brief: None,
            command: None,
        }
    }

    pub fn good(name: &'static str, detail: impl Into<String>) -> Self {
        Self::new(name, CheckState::Good, detail)
    }

    pub fn advice(name: &'static str, detail: impl Into<String>) -> Self {
        Self::new(name, CheckState::Advice, detail)
    }

    pub fn warning(name: &'static str, detail: impl Into<String>) -> Self {
        Self::new(name, CheckState::Warning, detail)
    }

    pub fn bad(name: &'static str, detail: impl Into<String>) -> Self {
        Self::new(name, CheckState::Bad, detail)
    }

    pub fn unreachable(name: &'static str, detail: impl Into<String>) -> Self {
        Self::new(name, CheckState::Unreachable, detail)
    }

    pub fn skipped(name: &'static str, detail: impl Into<String>) -> Self {
        Self::new(name, CheckState::Skipped, detail)
    }

    /// Sets what the summary says if all is well.
    pub fn brief(self, text: impl Into<String>) -> Self {
        Self {
            brief: Some(text.into()),
            ..self
        }
    }

    /// Sets the command to suggest to the user.
    pub fn command(self, command: Hint) -> Self {
        Self {
            command: Some(command),
            ..self
        }
    }

    /// Returns the section of the summary to which the check belongs.
    pub fn section(&self) -> &'static str {
        match self.name {
            "config" => "Configuration",
            // Events whose arrival time is in the future.
            "future" => "Sources",
            "last maintenance" | "retention" => "Maintenance",
            "numbers" => "Numbers",
            "restore" => "Restore",
            "stream" => "Stream",
            "problems" => "Problems",
            "alerts" => "Alerts",
            "single sign-on" => "Sign-in",
            "database"
            | "writable"
            | "durability"
            | "clock"
            | "listen"
            | "schema"
            | "timeline"
            | "old transaction"
            | "prepared transaction"
            | "standby"
            | "replication slot"
            | "autovacuum"
            | "sequences" => "Database",
            _ => SERVICES_SECTION,
        }
    }
}
