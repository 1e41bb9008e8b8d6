//! The sources that a service serves: the sources in `hooks.yaml`, and the managed sources in the
//! database (docs/design/ingest.md#managed-sources).
//!
//! A [`SourcesSnapshot`] has both kinds and never changes. [`LiveSources`] replaces it when the
//! file or a row changes, or a secret expires.

mod applied_retention;
mod binding;
mod live;
mod record;
mod retention;
mod snapshot;
mod store;

#[cfg(test)]
mod tests;

pub use applied_retention::{OnConflict, OtherRetentions, Retentions};
pub use binding::{SecretBinding, SecretField, fingerprint};
pub use live::LiveSources;
pub use retention::{RecordedRetentions, STATEMENTS as RETENTION_STATEMENTS, SourceRetention};
pub use snapshot::{SourceEntry, SourcesSnapshot};

/// How many secrets of a source can be valid at once. There is a limit because a wrong signature is
/// compared with every secret.
pub const MAX_SECRETS: usize = 10;
/// The maximum size of a secret, in bytes. A certificate in PEM format fits.
pub const MAX_SECRET_BYTES: usize = 8 * 1024;
