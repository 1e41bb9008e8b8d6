//! Plays findings through the pure steps, minute by minute.

use super::step::{Incident, Reason, step};
use super::{merge_common_causes, messages};
use crate::problems::draft::Draft;
use crate::problems::{Finding, Presence};
use hooks_core::Timestamp;
use hooks_inspector_api::problems::{ProblemKind, Severity, Subject, SubjectKind};
use time::{Duration, OffsetDateTime};

#[derive(Default)]
struct Chat {
    minute: i64,
    incidents: Vec<Incident>,
}

impl Chat {
    fn now(&self) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + Duration::minutes(self.minute)
    }

    /// Evaluates once a minute. Returns the types of the alerts.
    fn during(&mut self, minutes: i64, findings: &[Finding]) -> String {
        let mut findings = findings.to_vec();
        merge_common_causes(&mut findings);

        let mut types = Vec::new();
        for _ in 0..minutes {
            self.minute += 1;
            let changes = step(&findings, &self.incidents, self.now());
            for report in messages::reports(changes, self.now()) {
                for new in report.saved.iter().chain(&report.removed) {
                    self.incidents
                        .retain(|old| old.kind != new.kind || old.subject != new.subject);
                }
                for mut incident in report.saved {
                    incident.reason = Some(Reason::Repaired);
                    self.incidents.push(incident);
                }
                types.extend(report.event.map(|event| event.event_type));
            }
        }
        types.join(" ")
    }
}

/// The same warning about several subscriptions.
fn warnings(kind: ProblemKind, count: usize) -> Vec<Finding> {
    let warning = |number: usize| {
        Draft::new(kind, Severity::Warning, "").about(&Subject {
            kind: SubjectKind::Subscription,
            name: number.to_string(),
            source: Some("shop".to_owned()),
            subscription_id: None,
        })
    };
    (0..count).map(warning).collect()
}

#[test]
fn problem_that_comes_and_goes_is_one_incident() {
    let mut chat = Chat::default();
    let found = warnings(ProblemKind::SetAside, 1);

    assert_eq!(chat.during(5, &found), "");
    assert_eq!(chat.during(1, &found), "problem.opened");
    assert_eq!(chat.during(5, &[]), "");
    assert_eq!(chat.during(1, &found), "");
    assert_eq!(chat.during(5, &[]), "");
    assert_eq!(chat.during(1, &[]), "problem.ended");

    assert_eq!(chat.during(5, &found), "");
    assert_eq!(chat.during(6, &[]), "");
    assert!(chat.incidents.is_empty());
}

#[test]
fn delays_start_again_when_the_clock_is_set_back() {
    let mut chat = Chat::default();
    let mut found = warnings(ProblemKind::SetAside, 1);
    found[0].problem.since = Some(Timestamp(chat.now()));

    assert_eq!(chat.during(2, &found), "");
    chat.minute -= 180;
    assert_eq!(chat.during(6, &found), "problem.opened");

    assert_eq!(chat.during(2, &[]), "");
    chat.minute -= 180;
    assert_eq!(chat.during(6, &[]), "problem.ended");
}

#[test]
fn hidden_or_unknown_problem_keeps_its_clock_and_its_incident() {
    for presence in [Presence::Hidden, Presence::Unknown] {
        let mut chat = Chat::default();
        let found = warnings(ProblemKind::Failing, 1);
        let mut unseen = found.clone();
        unseen[0].presence = presence;

        assert_eq!(chat.during(1, &found), "");
        assert_eq!(chat.during(20, &unseen), "");
        assert_eq!(chat.during(1, &found), "subscription.failing");
        assert_eq!(chat.during(20, &unseen), "");
    }
}

#[test]
fn failing_and_retrying_do_not_alternate() {
    let mut chat = Chat::default();
    let failing = warnings(ProblemKind::Failing, 1);

    assert_eq!(chat.during(20, &failing), "subscription.failing");
    assert_eq!(chat.during(20, &warnings(ProblemKind::Retrying, 1)), "");
    assert_eq!(chat.during(20, &failing), "");
    assert_eq!(chat.during(20, &[]), "subscription.recovered");
}

#[test]
fn warning_that_becomes_an_error_alerts_once_more() {
    let mut chat = Chat::default();
    let warning = warnings(ProblemKind::CertificateExpiring, 1);
    let mut error = warning.clone();
    error[0].problem.severity = Severity::Error;

    for expected in ["problem.opened", ""] {
        assert_eq!(chat.during(20, &warning), expected);
        assert_eq!(chat.during(20, &error), expected);
    }
}

#[test]
fn common_causes_and_floods_alert_once() {
    for (kind, subjects, incidents, alerts) in [
        (ProblemKind::SourcePaused, 1000, 1, 1),
        (ProblemKind::NoWorker, 3, 0, 0),
        (ProblemKind::Paused, 10, 10, 10),
        (ProblemKind::Paused, 11, 11, 1),
    ] {
        let mut chat = Chat::default();
        let types = chat.during(61, &warnings(kind, subjects));
        assert_eq!(types.split_whitespace().count(), alerts, "{kind}");
        assert_eq!(chat.incidents.len(), incidents, "{kind}");
    }
}

#[test]
fn reminder_is_daily_and_needs_an_open_incident() {
    let mut chat = Chat::default();
    chat.during(6, &warnings(ProblemKind::Retrying, 1));
    let tomorrow = chat.now() + Duration::DAY;

    assert!(messages::reminder(&chat.incidents, None, chat.now()).is_none());
    assert!(messages::reminder(&chat.incidents, None, tomorrow).is_some());
    assert!(messages::reminder(&chat.incidents, Some(tomorrow), tomorrow).is_none());
    assert!(messages::reminder(&[], None, tomorrow).is_none());
}
