//! The four services.

use crate::config::ConfigFile;
use crate::process::Launch;

/// The key that encrypts secrets at rest (`HOOKS_SECRET_KEYS`).
pub const KEYS: &str = "k1:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

/// A service of the relay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Program {
    /// `hooks-ingest`.
    Ingest,
    /// `hooks-subscribe`.
    Subscribe,
    /// `hooks-push-worker`.
    PushWorker,
    /// `hooks-inspector`.
    Inspector,
}

impl Program {
    /// A whole relay.
    pub const ALL: [Self; 4] = [
        Self::Ingest,
        Self::Subscribe,
        Self::PushWorker,
        Self::Inspector,
    ];

    /// The name of its binary, without `hooks-`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ingest => "ingest",
            Self::Subscribe => "subscribe",
            Self::PushWorker => "push-worker",
            Self::Inspector => "inspector",
        }
    }

    /// The name of its database role, without `hooks_`.
    pub fn role(self) -> String {
        self.name().replace('-', "_")
    }

    /// Prepares a process on free ports, with [`KEYS`]. `config` must name the database.
    pub fn launch(self, config: &ConfigFile) -> Launch {
        Launch::service(&format!("hooks-{}", self.name()))
            .config(config.path())
            .env("HOOKS_SECRET_KEYS", KEYS)
    }

    /// As [`Self::launch`], with the database at `url`.
    pub fn launch_on(self, config: &ConfigFile, url: &str) -> Launch {
        let variable = format!("HOOKS_{}_DATABASE_URL", self.role().to_uppercase());
        self.launch(config).env(variable, url)
    }

    /// The variable that tells hooksctl where this service is. It never calls a push-worker.
    pub(super) fn address_variable(self) -> Option<&'static str> {
        match self {
            Self::Ingest => Some("HOOKS_INGEST"),
            Self::Subscribe => Some("HOOKS_SERVER"),
            Self::PushWorker => None,
            Self::Inspector => Some("HOOKS_INSPECTOR"),
        }
    }
}
