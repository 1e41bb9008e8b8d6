//! Plays assessments through the pure steps, minute by minute.

use super::incidents::{EndReason, Incident, step};
use super::{merge_common_causes, messages};
use crate::problems::draft::Draft;
use crate::problems::{Assessment, Presence};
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

    /// Evaluates once a minute. Returns the kinds and types of the alerts, such as `failing.ended`.
    fn during(&mut self, minutes: i64, assessments: &[Assessment]) -> String {
        let mut assessments = assessments.to_vec();
        merge_common_causes(&mut assessments);

        let mut types = Vec::new();
        for _ in 0..minutes {
            self.minute += 1;
            let changes = step(&assessments, &self.incidents, self.now());
            for report in messages::reports(changes, &|_| None, self.now()) {
                for new in report.saved.iter().chain(&report.removed) {
                    self.incidents
                        .retain(|old| old.kind != new.kind || old.subject != new.subject);
                }
                for mut incident in report.saved {
                    incident.reason = Some(EndReason::Repaired);
                    self.incidents.push(incident);
                }
                if let Some(event) = report.event {
                    let kind = event.data["kind"].as_str().expect("a kind");
                    types.push(event.event_type.replace("problem", kind));
                }
            }
        }
        types.join(" ")
    }
}

/// The same warning about several subscriptions.
fn warnings(kind: ProblemKind, count: usize) -> Vec<Assessment> {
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
    let found = warnings(ProblemKind::Quarantined, 1);

    assert_eq!(chat.during(5, &found), "");
    assert_eq!(chat.during(1, &found), "quarantined.opened");
    assert_eq!(chat.during(5, &[]), "");
    assert_eq!(chat.during(1, &found), "");
    assert_eq!(chat.during(5, &[]), "");
    assert_eq!(chat.during(1, &[]), "quarantined.ended");

    assert_eq!(chat.during(5, &found), "");
    assert_eq!(chat.during(6, &[]), "");
    assert!(chat.incidents.is_empty());
}

#[test]
fn delays_start_again_when_the_clock_is_set_back() {
    let mut chat = Chat::default();
    let mut found = warnings(ProblemKind::Quarantined, 1);
    found[0].problem.since = Some(Timestamp(chat.now()));

    assert_eq!(chat.during(2, &found), "");
    chat.minute -= 180;
    assert_eq!(chat.during(6, &found), "quarantined.opened");

    assert_eq!(chat.during(2, &[]), "");
    chat.minute -= 180;
    assert_eq!(chat.during(6, &[]), "quarantined.ended");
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
        assert_eq!(chat.during(1, &found), "failing.opened");
        assert_eq!(chat.during(20, &unseen), "");
    }
}

#[test]
fn failing_and_retrying_do_not_alternate() {
    let mut chat = Chat::default();
    let failing = warnings(ProblemKind::Failing, 1);

    assert_eq!(chat.during(20, &failing), "failing.opened");
    assert_eq!(chat.during(20, &warnings(ProblemKind::Retrying, 1)), "");
    assert_eq!(chat.during(20, &failing), "");
    assert_eq!(chat.during(20, &[]), "failing.ended");
}

#[test]
fn warning_that_becomes_an_error_alerts_once_more() {
    let mut chat = Chat::default();
    let warning = warnings(ProblemKind::CertificateExpiring, 1);
    let mut error = warning.clone();
    error[0].problem.severity = Severity::Error;

    for expected in ["certificate_expiring.opened", ""] {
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
        (ProblemKind::Failing, 11, 11, 11),
        (ProblemKind::Retrying, 11, 11, 11),
        (ProblemKind::Lagging, 11, 11, 11),
        (ProblemKind::Rejecting, 11, 11, 11),
        (ProblemKind::Silent, 11, 11, 11),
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

    assert!(messages::reminder(&chat.incidents, &[], None, chat.now()).is_none());
    assert!(messages::reminder(&chat.incidents, &[], None, tomorrow).is_some());
    assert!(messages::reminder(&chat.incidents, &[], Some(tomorrow), tomorrow).is_none());
    assert!(messages::reminder(&[], &[], None, tomorrow).is_none());
}

/// An error of this size about the first subscription.
fn sized(kind: ProblemKind, size: i64) -> Vec<Assessment> {
    let mut assessments = warnings(kind, 1);
    assessments[0].alert.size = Some(size);
    assessments
}

/// The same for an outage that begins now.
fn outage(chat: &Chat, kind: ProblemKind, size: i64) -> Vec<Assessment> {
    let mut assessments = sized(kind, size);
    assessments[0].problem.since = Some(Timestamp(chat.now()));
    assessments[0].alert.outage_since = Some(chat.now());
    assessments
}

#[test]
fn new_outage_repeats_an_open_alert_after_five_minutes() {
    let mut chat = Chat::default();
    let bad_event = sized(ProblemKind::Retrying, 1);
    let first = outage(&chat, ProblemKind::Failing, 1);
    assert_eq!(chat.during(20, &first), "failing.opened");
    assert_eq!(chat.during(20, &bad_event), "");

    let brief = outage(&chat, ProblemKind::Failing, 3);
    assert_eq!(chat.during(4, &brief), "");
    assert_eq!(chat.during(20, &bad_event), "");

    let second = outage(&chat, ProblemKind::Failing, 3);
    assert_eq!(chat.during(4, &second), "");
    assert_eq!(chat.during(20, &second), "failing.opened");
    assert_eq!(chat.during(20, &[]), "failing.ended");
}

#[test]
fn tenfold_growth_repeats_an_open_alert_after_five_minutes() {
    for (opening, growing, alert) in [
        (
            ProblemKind::Retrying,
            ProblemKind::Retrying,
            "retrying.opened",
        ),
        (
            ProblemKind::Failing,
            ProblemKind::Retrying,
            "failing.opened",
        ),
        (
            ProblemKind::Rejecting,
            ProblemKind::Rejecting,
            "rejecting.opened",
        ),
    ] {
        let mut chat = Chat::default();
        assert_eq!(chat.during(10, &sized(opening, 3)), alert);
        assert_eq!(chat.during(20, &sized(growing, 29)), "");
        assert_eq!(chat.during(5, &sized(growing, 30)), "");
        assert_eq!(chat.during(1, &sized(growing, 3)), "");
        assert_eq!(chat.during(5, &sized(growing, 30)), "");
        assert_eq!(chat.during(20, &sized(growing, 299)), alert);
    }
}

#[test]
fn growth_counts_from_a_smaller_size_once_that_has_lasted() {
    let mut chat = Chat::default();
    let retrying = |size| sized(ProblemKind::Retrying, size);
    assert_eq!(chat.during(10, &retrying(200)), "retrying.opened");

    assert_eq!(chat.during(2, &retrying(1)), "");
    assert_eq!(chat.during(10, &retrying(200)), "");

    assert_eq!(chat.during(10, &retrying(1)), "");
    assert_eq!(chat.during(10, &retrying(40)), "retrying.opened");
}

#[test]
fn outage_ends_although_a_small_remainder_is_still_retried() {
    let mut chat = Chat::default();
    let failing = sized(ProblemKind::Failing, 74);
    assert_eq!(chat.during(10, &failing), "failing.opened");

    let alerts = chat.during(20, &sized(ProblemKind::Retrying, 1));
    assert_eq!(alerts, "failing.ended retrying.opened");
}

#[test]
fn given_up_deliveries_are_announced_again_when_they_have_tripled() {
    let mut chat = Chat::default();
    let mut known_size_after = |minutes, size| {
        let alerts = chat.during(minutes, &sized(ProblemKind::FailedDeliveries, size));
        assert_eq!(alerts, "", "a worker sends the correction");
        chat.incidents[0].size
    };

    // The first alert has named one, even if the first evaluation finds more.
    assert_eq!(known_size_after(2, 40), Some(1));
    assert_eq!(known_size_after(1, 50), Some(50));
    assert_eq!(known_size_after(20, 149), Some(50));
    assert_eq!(known_size_after(2, 150), Some(150));
    assert_eq!(known_size_after(20, 20), Some(150));
}

#[test]
fn given_up_deliveries_begin_with_the_earliest_failure_of_any() {
    let mut chat = Chat::default();
    let mut given_up = sized(ProblemKind::FailedDeliveries, 1);
    let ago = |minutes| Timestamp(OffsetDateTime::UNIX_EPOCH - Duration::minutes(minutes));

    for (first_failure, expected) in [(10, 10), (12, 12), (3, 12)] {
        given_up[0].problem.since = Some(ago(first_failure));
        chat.during(1, &given_up);
        assert_eq!(chat.incidents[0].since, ago(expected));
    }
}

#[test]
fn given_up_deliveries_end_once_when_a_tenth_remains() {
    let mut chat = Chat::default();
    let given_up = |size, remainder| {
        let mut assessments = sized(ProblemKind::FailedDeliveries, size);
        assessments[0].alert.remainder = remainder;
        assessments
    };
    assert_eq!(chat.during(20, &given_up(450, Some(450))), "");

    // Most are still being retried, or too many remain, or more are being given up.
    for (size, remainder) in [(6, Some(450)), (46, Some(46)), (6, None)] {
        assert_eq!(chat.during(20, &given_up(size, remainder)), "");
    }

    assert_eq!(chat.during(5, &given_up(45, Some(45))), "");
    assert_eq!(
        chat.during(60, &given_up(45, Some(45))),
        "failed_deliveries.ended"
    );
}

#[test]
fn new_cause_after_an_outage_alerts_again() {
    let failing_with = |kind: ProblemKind, cause: &str| {
        let mut assessments = sized(kind, 20);
        assessments[0].alert.cause = cause.parse().ok();
        assessments
    };

    for (later_kind, later_cause) in [
        (ProblemKind::Failing, "500"),
        (ProblemKind::Retrying, "500"),
        (ProblemKind::Retrying, "timeout"),
    ] {
        let mut chat = Chat::default();
        let refused = failing_with(ProblemKind::Failing, "connection_refused");
        assert_eq!(chat.during(10, &refused), "failing.opened");

        let gateway = failing_with(ProblemKind::Failing, "502");
        assert_eq!(chat.during(20, &gateway), "");

        let bug = failing_with(later_kind, later_cause);
        assert_eq!(chat.during(5, &bug), "");
        assert_eq!(chat.during(1, &refused), "");
        assert_eq!(chat.during(5, &bug), "");
        assert_eq!(chat.during(60, &bug), "failing.opened");
        assert_eq!(chat.during(20, &[]), "failing.ended");
    }
}

#[test]
fn end_of_rejections_says_how_to_get_the_webhooks_again() {
    let mut chat = Chat::default();
    chat.during(10, &warnings(ProblemKind::Rejecting, 1));
    chat.during(1, &[]);

    let later = chat.now() + Duration::HOUR;
    let advice = |_: &Incident| Some("Redeliver them.".to_owned());
    let reports = messages::reports(step(&[], &chat.incidents, later), &advice, later);

    let event = serde_json::to_string(&reports[0].event).expect("JSON");
    assert!(event.contains("still missing. Redeliver them."), "{event}");
}
