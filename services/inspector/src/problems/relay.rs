//! The rules for services, the database and the configuration.

use super::draft::{Assessment, Draft, duration_text, with_cause};
use super::resend;
use super::store::{MaintenanceFacts, ServiceFacts, UnknownSource};
use crate::state::AppState;
use crate::ui::wording::{grouped, sentence_case};
use hooks_ingest_api::store_problems::StoreProblem;
use hooks_inspector_api::problems::{NextAction, ProblemKind, Severity, Subject, SubjectKind};
use hooks_inspector_domain::store::restore::RestoreState;
use std::collections::BTreeSet;
use time::OffsetDateTime;

pub const INGEST: &str = "ingest";
const INSPECTOR: &str = "inspector";
pub const WORKER: &str = "push-worker";

/// The state of the relay's services.
#[derive(Debug)]
pub struct RelayFacts {
    pub services: Vec<ServiceFacts>,
    pub store_problems: Vec<StoreProblem>,
    /// Whether the caller sees a subscription, and so depends on a push-worker.
    pub has_subscriptions: bool,
}

impl RelayFacts {
    pub fn has_worker(&self) -> bool {
        self.service(WORKER).is_some_and(|facts| facts.is_running)
    }

    /// The problems that keep the caller's events from being stored or delivered. Every caller sees
    /// them.
    pub fn outages(&self, state: &AppState) -> Vec<Assessment> {
        let mut problems = Vec::new();
        for problem in &self.store_problems {
            let message = with_cause("Cannot store events", Some(problem.reason()));
            let alert = format!(
                "Ingest cannot store events, because {}. It responds with 503, and holds what it \
                 can in memory, so don't restart it. {}",
                problem.reason(),
                problem.advice()
            );
            let draft = Draft::new(ProblemKind::CannotStore, Severity::Error, message).alert(alert);
            problems.push(draft.advice(problem.advice()).about(&subject(INGEST)));
        }

        for name in [INGEST, WORKER] {
            if !self.can_report() {
                problems.push(Draft::unknown(ProblemKind::ServiceDown).about(&subject(name)));
            } else if self.is_outage(name) {
                problems.push(self.service_down(name, Severity::Error, state));
            } else if self.service(name).is_some_and(|facts| facts.has_wrong_keys) {
                problems.push(wrong_keys(name));
            }
        }
        problems
    }

    /// The other problems of processes, which only administrators see.
    pub fn process_problems(&self, state: &AppState) -> Vec<Assessment> {
        let mut problems = Vec::new();
        for facts in &self.services {
            let has_worse_problem = self.is_outage(&facts.service) || facts.has_wrong_keys;
            if facts.missing_since.is_some() && self.can_report() && !has_worse_problem {
                problems.push(self.stopped_process(facts, state));
            }
        }

        if self
            .service(INSPECTOR)
            .is_some_and(|facts| facts.has_wrong_keys)
        {
            problems.push(wrong_keys(INSPECTOR));
        }

        let hashes: BTreeSet<_> = self
            .services
            .iter()
            .flat_map(|facts| &facts.config_hashes)
            .collect();
        if hashes.len() > 1 {
            let message = "Services run with different versions of hooks.yaml.";
            let draft = Draft::new(
                ProblemKind::ConfigurationsDiffer,
                Severity::Warning,
                message,
            )
            .action(NextAction::CheckServices)
            .advice("Send the older ones SIGHUP, or restart them.");
            problems.push(draft.about(&subject("Configuration")));
        }
        problems
    }

    fn service(&self, name: &str) -> Option<&ServiceFacts> {
        self.services.iter().find(|facts| facts.service == name)
    }

    /// Whether processes can report that they are alive. While the database accepts no writes, they
    /// can't, so all of them seem to be missing.
    fn can_report(&self) -> bool {
        !self
            .store_problems
            .iter()
            .any(|problem| problem.stops_all_writes())
    }

    /// Whether events need this service, and none of its processes runs.
    fn is_outage(&self, name: &str) -> bool {
        let is_needed = name == INGEST || (name == WORKER && self.has_subscriptions);
        is_needed && !self.service(name).is_some_and(|facts| facts.is_running)
    }

    /// Reports a stopped process whose loss causes no outage. If it was the last process of its
    /// service, the problem stays until another one starts or an administrator dismisses it.
    fn stopped_process(&self, facts: &ServiceFacts, state: &AppState) -> Assessment {
        let mut assessment = self.service_down(&facts.service, Severity::Warning, state);
        if !facts.is_running {
            let step = &mut assessment.problem.next_step;
            step.advice += " If you no longer need it, dismiss this warning.";
            step.action = NextAction::Dismiss;
            step.occurrence_id = Some(facts.last_process_id);
        }
        assessment
    }

    fn service_down(&self, name: &str, severity: Severity, state: &AppState) -> Assessment {
        let facts = self.service(name);
        let message = match facts {
            Some(facts) if facts.is_running => "One of its processes is not responding.",
            Some(_) => "Not responding.",
            None => "Not running.",
        };
        let advice = match name {
            INGEST if facts.is_some() => {
                "If it still runs, it cannot reach the database, and holds webhooks in memory. \
                 `hooksctl doctor` says why."
            }
            INGEST => "No webhook is accepted until it is started.",
            WORKER if !self.has_worker() => "Deliveries wait until it is started.",
            _ => "Read its log, and start it again.",
        };

        let missing_since = facts.and_then(|facts| facts.missing_since);

        let label = if facts.is_some() {
            "Not responding"
        } else {
            "Not running"
        };
        Draft::new(ProblemKind::ServiceDown, severity, message)
            .alert(self.service_alert(name, state))
            .label(label)
            .since(missing_since)
            .action(NextAction::CheckServices)
            .advice(advice)
            .about(&subject(name))
    }

    fn service_alert(&self, name: &str, state: &AppState) -> String {
        let facts = self.service(name);
        // A process that stops cleanly deletes its row, so the time is unknown. But an alert is
        // only raised after five minutes.
        let time = match facts.and_then(|facts| facts.missing_since) {
            Some(since) => duration_text(OffsetDateTime::now_utc() - since),
            None => "at least 5 minutes".to_owned(),
        };

        if facts.is_some_and(|facts| facts.is_running) {
            return format!(
                "One process of {name} has not responded for {time}, but others carry on. Read its \
                 log, and start it again."
            );
        }

        match name {
            INGEST if facts.is_some() => format!(
                "Ingest has not responded for {time}, so no webhooks are being stored. If it has \
                 crashed, start it again. If it still runs, let it reach the database, and don't \
                 restart it, because it holds webhooks in memory. {}",
                resend::after_outage(state)
            ),
            INGEST => format!(
                "Ingest has been down for {time}, so no webhooks are being accepted. Start it \
                 again. {}",
                resend::after_outage(state)
            ),
            // A subscription gets this alert only after a worker is back, whereas a listener gets
            // it at once, so the text must suit both.
            WORKER => format!(
                "No push-worker has run for {time}, so nothing was delivered. Start one unless \
                 one is running by now, and it will send the events that have waited."
            ),
            _ => format!(
                "{} has not responded for {time}. Webhooks are still stored and pushed. Read its \
                 log, and start it again.",
                sentence_case(name)
            ),
        }
    }
}

/// Reports a running process whose `HOOKS_SECRET_KEYS` decrypt none of the stored secrets.
fn wrong_keys(name: &str) -> Assessment {
    let cost = match name {
        INGEST => "rejects the webhooks of sources that need them",
        INSPECTOR => "stores no new ones",
        _ => "delivers nothing",
    };
    let fact = format!("decrypts none of the stored secrets, so it {cost}");
    let advice = "Restore its HOOKS_SECRET_KEYS, and restart it. Its log names the missing key.";

    let message = format!("A process {fact}.");
    Draft::new(ProblemKind::ServiceDown, Severity::Error, message)
        .alert(format!("A process of {name} {fact}. {advice}"))
        .label("Wrong key")
        .action(NextAction::CheckServices)
        .advice(advice)
        .about(&subject(name))
}

/// Reports maintenance that has missed several runs.
///
/// The problem has no `since`, so the delay of its alert starts only when it is first seen. This
/// gives a relay that was stopped for a day the time to catch up.
pub fn overdue(facts: &MaintenanceFacts) -> Option<Assessment> {
    if !facts.is_late {
        return None;
    }

    let history = match facts.completed_at {
        Some(at) => format!(
            "has not completed for {}",
            duration_text(OffsetDateTime::now_utc() - at)
        ),
        None => "has never completed".to_owned(),
    };
    let cost = "expired events are not deleted and the database grows";
    let advice = "Check that the maintenance job (`hooks-push-worker --maintain`) runs, and read \
                  its log.";

    let message = format!("It {history}. Until it does, {cost}.");
    let draft = Draft::new(ProblemKind::MaintenanceOverdue, Severity::Warning, message)
        .alert(format!("Maintenance {history}, so {cost}. {advice}"))
        .advice(advice);
    Some(draft.about(&subject("Maintenance")))
}

/// Mentions requests for sources that don't exist. This never alerts, because anybody can send such
/// requests and choose the names in them.
pub fn unknown_sources(unknown: &[UnknownSource]) -> Option<Assessment> {
    if unknown.is_empty() {
        return None;
    }

    let mut names = Vec::new();
    for source in unknown {
        // A backtick would end the quotation, and the rest of the name would pass for our text.
        let name = source.name.replace('`', "?");
        names.push(format!("`{name}` ({})", grouped(source.requests)));
    }

    let message = format!(
        "Requests for sources that don't exist got 404. They asked for {}.",
        names.join(", ")
    );
    let draft = Draft::new(ProblemKind::UnknownSources, Severity::Notice, message)
        .advice("If a provider has sent them, correct its URL, and resend its webhooks.");
    Some(draft.about(&subject(INGEST)))
}

/// A restored dump. While it stops deliveries, everybody sees it, because it explains their backlog.
pub fn restored(state: RestoreState, is_admin: bool) -> Option<Assessment> {
    let kind = ProblemKind::DatabaseRestored;
    let draft = match state {
        RestoreState::Unconfirmed | RestoreState::WithoutId => {
            let message = "It was restored from a dump, and may be a copy, so only alerts are \
                           delivered. Other events are stored, and wait.";
            Draft::new(kind, Severity::Error, message).alert(
                "The database was restored from a dump, and may be a copy, so only alerts are \
                 delivered. Other events are stored, and wait. Run `hooksctl admin after-restore` \
                 with `--real` or `--copy`.",
            )
        }
        RestoreState::Unreviewed if is_admin => {
            let message = "It was restored from a dump. Later events are missing, and later \
                           changes are undone.";
            Draft::new(kind, Severity::Warning, message)
        }
        _ => return None,
    };

    let advice = if is_admin {
        "Run `hooksctl admin after-restore` with the database's URL, and follow its steps. Add \
         `--real` if this is the real relay, or `--copy` if the original keeps running. Withdrawn \
         secrets, revoked tokens and erased events are back."
    } else {
        "Deliveries continue when an administrator has confirmed the restore."
    };
    Some(draft.advice(advice).about(&subject("Database")))
}

pub fn subject(name: &str) -> Subject {
    Subject {
        kind: SubjectKind::Relay,
        name: name.to_owned(),
        source: None,
        subscription_id: None,
    }
}
