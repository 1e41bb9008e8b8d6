//! Requests for missed events, and what ingest reports about them.

use hooks_core::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Three days, which is how long GitHub lists its deliveries.
const DEFAULT_SINCE_SECONDS: u32 = 3 * 86_400;

/// The body of `POST /api/sources/{name}/recover`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecoveryRequest {
    /// How far to go back. The default is three days.
    pub since_seconds: u32,
    /// Only count the missing events.
    pub dry_run: bool,
}

impl Default for RecoveryRequest {
    fn default() -> Self {
        Self {
            since_seconds: DEFAULT_SINCE_SECONDS,
            dry_run: false,
        }
    }
}

/// A run that ingest is about to start. It has ended when the source's `recovery.result_request_id`
/// has this id.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RequestedRecovery {
    /// The id of the request.
    pub request_id: String,
}

/// The runs that ask a source's provider for missed events.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Recovery {
    /// When the last run ended. Dry runs do not count.
    pub ran_at: Option<Timestamp>,
    /// What that run found.
    pub report: Option<RecoveryReport>,
    /// Why that run failed.
    pub problem: Option<String>,
    /// The request that ingest has not started yet.
    pub request_id: Option<String>,
    /// When an operator last requested a run.
    pub requested_at: Option<Timestamp>,
    /// The last request whose run has ended.
    pub result_request_id: Option<String>,
    /// When the run of that request ended.
    pub result_at: Option<Timestamp>,
    /// What the run of that request found.
    pub result: Option<RecoveryReport>,
}

/// The result of a run. All numbers count events.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct RecoveryReport {
    /// Whether the run only counted the missing events.
    pub dry_run: bool,
    /// Events that the provider has sent or tried to send.
    pub sent: usize,
    /// Events that were already in the log.
    pub stored: usize,
    /// Events to request again or to store.
    pub missing: usize,
    /// Events that the provider was asked to deliver again.
    pub requested: usize,
    /// Events that were fetched from the provider's API and stored.
    pub fetched: usize,
    /// Missing events that Stripe's API returns in another version than the endpoint gets.
    #[serde(default)]
    pub other_version: usize,
    /// Events that were skipped, because ingest had rejected them.
    pub rejected: usize,
    /// Events that were skipped, because they are older than the source's retention.
    pub expired: usize,
    /// Events that are still missing after three requests.
    pub abandoned: usize,
    /// Why the run ended early.
    pub stopped: Option<String>,
    /// Whether the run reached a limit, so that a later run continues by itself.
    pub continues: bool,
}

impl RecoveryReport {
    /// Summarises the run in one line, such as `412 sent, 405 in the log, 7 requested again`.
    pub fn summary(&self) -> String {
        let outcome = if self.dry_run {
            format!("{} missing", self.missing)
        } else if self.fetched == 0 {
            format!("{} requested again", self.requested)
        } else {
            format!("{} fetched", self.fetched)
        };
        let mut parts = vec![
            format!("{} sent", self.sent),
            format!("{} in the log", self.stored),
            outcome,
        ];

        if self.rejected > 0 {
            parts.push(format!("{} rejected by ingest", self.rejected));
        }
        if self.expired > 0 {
            parts.push(format!("{} older than the retention", self.expired));
        }

        parts.join(", ")
    }

    /// Warns of events that a handler may not understand, in full sentences.
    pub fn version_warning(&self) -> Option<String> {
        if self.other_version == 0 {
            return None;
        }

        Some(format!(
            "Stripe returns {} of the missing events in another API version than your endpoint \
             gets. Check that your handler processes that version, because it may respond with \
             200 and ignore them.",
            self.other_version
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_names_what_is_skipped() {
        let report = RecoveryReport {
            sent: 412,
            stored: 405,
            missing: 7,
            requested: 7,
            ..RecoveryReport::default()
        };
        assert_eq!(
            report.summary(),
            "412 sent, 405 in the log, 7 requested again"
        );

        let dry_run = RecoveryReport {
            dry_run: true,
            ..report
        };
        assert_eq!(dry_run.summary(), "412 sent, 405 in the log, 7 missing");

        let report = RecoveryReport {
            sent: 9,
            rejected: 4,
            expired: 3,
            ..RecoveryReport::default()
        };
        assert_eq!(
            report.summary(),
            "9 sent, 0 in the log, 0 requested again, 4 rejected by ingest, \
             3 older than the retention"
        );
    }
}
