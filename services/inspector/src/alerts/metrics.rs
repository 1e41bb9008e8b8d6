//! Metrics about the last evaluation of the problems. Every replica of the inspector reports them,
//! no matter which replica ran the evaluation.

use super::store::{EvaluationStatus, ProblemCounts};
use crate::problems::Assessment;
use hooks_inspector_api::problems::{ProblemKind, Severity};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;

#[derive(Debug, Default, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ProblemLabels {
    kind: &'static str,
    severity: &'static str,
}

hooks_core::metrics! {
    Metrics in "hooks_inspector" {
        "Problems that the last evaluation has listed"
        problems: Family<ProblemLabels, Gauge>;
        "Unix time of the last successful evaluation by any inspector; 0 if none is known"
        evaluation_timestamp_seconds: Gauge;
    }
}

impl Metrics {
    pub fn show(&self, status: &EvaluationStatus) {
        let Some(evaluated_at) = status.evaluated_at else {
            return;
        };
        self.evaluation_timestamp_seconds
            .set(evaluated_at.unix_timestamp());

        for kind in ProblemKind::ALL.map(ProblemKind::as_str) {
            let of_kind = status.counts.0.get(kind);
            for severity in Severity::ALL.map(Severity::as_str) {
                let count = of_kind.and_then(|counts| counts.get(severity));
                let labels = ProblemLabels { kind, severity };
                self.problems
                    .get_or_create(&labels)
                    .set(count.copied().unwrap_or(0));
            }
        }
    }
}

/// Counts the problems that an administrator sees.
pub fn count(assessments: &[Assessment]) -> ProblemCounts {
    let mut counts = ProblemCounts::new();
    for assessment in assessments {
        if assessment.is_listed() {
            let of_kind = counts
                .entry(assessment.problem.kind.to_string())
                .or_default();
            *of_kind
                .entry(assessment.problem.severity.to_string())
                .or_default() += 1;
        }
    }
    counts
}
