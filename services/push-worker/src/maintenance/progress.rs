//! The state of a maintenance run. A run continues with its next step even if a step fails or takes
//! too long.

use super::error::Error;
use super::report::MaintenanceReport;
use super::settings::MaintenanceSettings;
use hooks_postgres::{Connection, FailureKind, failure_kind};
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// How much the clocks of this process and the database may differ. It is a little less than an
/// hour, so that a clock that is off by one time zone is always noticed.
const MAX_CLOCK_DIFFERENCE: time::Duration = time::Duration::minutes(55);

/// A run of maintenance that is under way.
pub struct MaintenanceRun<'a> {
    pub connection: &'a Connection,
    pub settings: &'a MaintenanceSettings,
    pub report: MaintenanceReport,
    /// The sources whose deletions a full disk has kept from being recorded, and how far they went.
    pub postponed_marks: Vec<(String, OffsetDateTime)>,
    step_began: Instant,
    first_error: Option<Error>,
}

impl<'a> MaintenanceRun<'a> {
    pub fn new(connection: &'a Connection, settings: &'a MaintenanceSettings) -> Self {
        Self {
            connection,
            settings,
            report: MaintenanceReport::default(),
            postponed_marks: Vec::new(),
            step_began: Instant::now(),
            first_error: None,
        }
    }

    /// Begins a step that deletes data. Fails if the clocks of this process and of the database
    /// disagree, because the wrong one may be the database's.
    pub async fn begin_step(&mut self) -> Result<(), Error> {
        self.step_began = Instant::now();

        let now: OffsetDateTime = self.connection.query_one("select now()", &[]).await?.get(0);
        let difference = (now - (self.settings.clock)()).abs();
        if difference > MAX_CLOCK_DIFFERENCE {
            return Err(Error::Clock {
                minutes: difference.whole_minutes(),
            });
        }
        Ok(())
    }

    /// Sets how long each of the following statements may take.
    pub async fn limit_statements(&self, limit: Duration) -> Result<(), Error> {
        let statement = format!("set statement_timeout = {}", limit.as_millis());
        Ok(self.connection.batch_execute(&statement).await?)
    }

    /// Asks an operator to do something, in the log and in `hooksctl doctor`.
    pub fn warn(&mut self, warning: String) {
        log::warn!("{warning}");
        self.report.warnings.push(warning);
    }

    /// Fails if the step has used up its time.
    pub fn check_time(&self) -> Result<(), Error> {
        if self.step_began.elapsed() < self.settings.step_limit {
            Ok(())
        } else {
            Err(Error::OutOfTime)
        }
    }

    /// Lets the run continue after a failed step: notes the error for the end of the run, and
    /// returns the default value instead. Fails only if the connection is lost.
    pub fn tolerate<T: Default>(
        &mut self,
        step: &str,
        result: Result<T, impl Into<Error>>,
    ) -> Result<T, Error> {
        match result.map_err(Into::into) {
            Ok(value) => return Ok(value),
            Err(Error::Database(error)) if failure_kind(&error) == FailureKind::Lost => {
                return Err(error.into());
            }
            Err(Error::Database(error)) if failure_kind(&error) == FailureKind::Contended => {
                self.report.blocked += 1
            }
            Err(error) => {
                log::warn!(
                    step;
                    "a step of maintenance did not finish, and the others go on: {error}"
                );
                self.first_error.get_or_insert(error);
            }
        }
        Ok(T::default())
    }

    /// Ends the run, and returns what it did, or its first failure.
    pub fn finish(self) -> Result<MaintenanceReport, Error> {
        let Some(error) = self.first_error else {
            return Ok(self.report);
        };

        log::warn!(
            "maintenance is incomplete; its other steps: {}",
            self.report
        );
        Err(error)
    }
}
