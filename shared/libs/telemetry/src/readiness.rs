//! Whether a service can work, or why not.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The error of a check.
pub trait CheckError: std::fmt::Display {
    /// Whether its cause can end by itself.
    fn is_outage(&self) -> bool;
}

const NOT_CHECKED: &str = "not checked yet";

/// The named conditions of `/readyz`. The service is ready if all of them are met, or if it
/// [tolerates](Self::tolerate_outages) those that fail. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Readiness(Arc<Mutex<Conditions>>);

#[derive(Debug, Default)]
struct Conditions {
    /// Each condition, with the reason if it fails.
    required: BTreeMap<&'static str, Option<ConditionFailure>>,
    notes: BTreeMap<&'static str, String>,
    /// How long the service stays ready during an outage.
    tolerance: Duration,
    was_ready: bool,
    /// When conditions began to fail. None while all are met, or if the service was never ready.
    failing_since: Option<Instant>,
}

/// Why a condition fails.
#[derive(Debug)]
struct ConditionFailure {
    reason: String,
    is_outage: bool,
}

impl Conditions {
    /// Sets the state of a condition. Returns why it failed before, if it did.
    fn set(
        &mut self,
        condition: &'static str,
        failure: Option<ConditionFailure>,
    ) -> Option<String> {
        let previous = self.required.insert(condition, failure);

        let all_are_met = self.required.values().all(Option::is_none);
        if all_are_met {
            self.was_ready = true;
            self.failing_since = None;
        } else if self.was_ready && self.failing_since.is_none() {
            self.failing_since = Some(Instant::now());
        }

        previous.flatten().map(|failure| failure.reason)
    }

    fn is_ready(&self) -> bool {
        let is_tolerated = self
            .failing_since
            .is_some_and(|since| since.elapsed() < self.tolerance);
        self.required
            .values()
            .flatten()
            .all(|failure| failure.is_outage && is_tolerated)
    }
}

impl Readiness {
    /// Starts with these conditions, none of which is met yet.
    pub fn waiting_for(conditions: &[&'static str]) -> Self {
        let readiness = Self::default();
        for condition in conditions {
            readiness.fail(condition, NOT_CHECKED);
        }
        readiness
    }

    /// Lets the service stay ready for `time` into an outage, if it was ready before. The
    /// conditions that fail are still listed.
    pub fn tolerate_outages(&self, time: Duration) {
        self.0.lock().tolerance = time;
    }

    /// Marks a condition as met. If its failure was logged, this is logged too.
    pub fn pass(&self, condition: &'static str) {
        let previous_reason = self.0.lock().set(condition, None);
        if previous_reason.is_some_and(|reason| reason != NOT_CHECKED) {
            log::info!(condition; "ready again");
        }
    }

    /// Marks a condition as failing. Logs the reason if it is new.
    pub fn fail(&self, condition: &'static str, reason: impl ToString) {
        let failure = ConditionFailure {
            reason: reason.to_string(),
            is_outage: false,
        };
        self.record_failure(condition, failure);
    }

    /// Like [`Self::fail`], for a cause that can end by itself.
    pub fn fail_in_outage(&self, condition: &'static str, reason: impl ToString) {
        let failure = ConditionFailure {
            reason: reason.to_string(),
            is_outage: true,
        };
        self.record_failure(condition, failure);
    }

    /// Sets a condition to the result of a check.
    pub fn report(&self, condition: &'static str, result: Result<(), &impl CheckError>) {
        match result {
            Ok(()) => self.pass(condition),
            Err(error) if error.is_outage() => self.fail_in_outage(condition, error),
            Err(error) => self.fail(condition, error),
        }
    }

    fn record_failure(&self, condition: &'static str, failure: ConditionFailure) {
        let reason = failure.reason.clone();
        let mut conditions = self.0.lock();
        let previous = conditions.set(condition, Some(failure));

        if previous.as_ref() != Some(&reason) && reason != NOT_CHECKED {
            let state = if conditions.is_ready() {
                "still ready, but a check fails"
            } else {
                "not ready"
            };
            log::warn!(condition, reason; "{state}");
        }
    }

    /// Marks the service as not ready because it is stopping. This is expected, so it is not
    /// logged.
    pub fn stop(&self) {
        let failure = ConditionFailure {
            reason: "the service is stopping".to_owned(),
            is_outage: false,
        };
        self.0.lock().set("running", Some(failure));
    }

    /// Adds a note to `/readyz` that does not affect readiness. None removes it.
    pub fn note(&self, about: &'static str, text: Option<String>) {
        let notes = &mut self.0.lock().notes;
        match text {
            Some(text) => notes.insert(about, text),
            None => notes.remove(about),
        };
    }

    /// One line per note.
    pub fn notes(&self) -> Vec<String> {
        self.0
            .lock()
            .notes
            .iter()
            .map(|(about, text)| format!("{about}: {text}"))
            .collect()
    }

    /// Whether `/readyz` responds with 200.
    pub fn is_ready(&self) -> bool {
        self.0.lock().is_ready()
    }

    /// Whether a condition has been checked, and is not met.
    pub fn fails(&self, condition: &'static str) -> bool {
        let required = &self.0.lock().required;
        matches!(required.get(condition), Some(Some(failure)) if failure.reason != NOT_CHECKED)
    }

    /// One line per condition that is not met.
    pub fn failures(&self) -> Vec<String> {
        let required = &self.0.lock().required;
        required
            .iter()
            .filter_map(|(name, failure)| Some(format!("{name}: {}", failure.as_ref()?.reason)))
            .collect()
    }

    /// Every condition and whether it is met.
    pub fn conditions(&self) -> Vec<(&'static str, bool)> {
        self.0
            .lock()
            .required
            .iter()
            .map(|(name, failure)| (*name, failure.is_none()))
            .collect()
    }
}
