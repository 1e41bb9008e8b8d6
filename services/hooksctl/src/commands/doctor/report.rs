//! Prints results: as a summary with one line per section, or one by one with `--verbose` or
//! `--json`.

use super::check_result::{CheckResult, CheckState};
use crate::discovery::DevFolder;
use crate::error::{CommandError, Exit};
use crate::output::problems::all_clear;
use crate::output::{Colour, Mark, Paint, counted, is_unicode, labelled, line, note, prose};
use crate::platform::HAS_DEV;
use anyhow::Result;
use console::measure_text_width;
use hooks_inspector_api::problems::{Problem, ProblemKind};
use serde_json::json;

/// The column at which the text of the summary begins.
const INDENT: usize = 18;

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportStyle {
    Summary,
    Verbose,
    Json,
}

/// Prints results as they are added, and counts them for the verdict and the exit code.
#[derive(Debug)]
pub struct DoctorReport {
    style: ReportStyle,
    paint: Paint,
    /// The results of the current section, which are printed when the next section begins.
    section: Vec<CheckResult>,
    /// The details that [`Self::add_once`] has seen.
    reported: Vec<String>,
    /// The inspector's list of problems, if it could be read.
    inspector_problems: Option<Vec<Problem>>,
    bad: usize,
    unreachable: usize,
    warnings: usize,
    skipped: usize,
}

impl DoctorReport {
    pub fn new(style: ReportStyle) -> Self {
        Self {
            style,
            paint: Paint::stdout(),
            section: Vec::new(),
            reported: Vec::new(),
            inspector_problems: None,
            bad: 0,
            unreachable: 0,
            warnings: 0,
            skipped: 0,
        }
    }

    /// Whether to run slow checks too, which is the case with `--verbose` and `--json`.
    pub fn is_thorough(&self) -> bool {
        self.style != ReportStyle::Summary
    }

    /// Stores the inspector's list of problems, so that no problem is reported twice.
    ///
    /// `doctor` also checks three problems itself, because they matter most while the inspector is
    /// down: ingest can't store events, a service isn't running, or the database was restored.
    pub fn set_inspector_problems(&mut self, problems: &[Problem]) {
        self.inspector_problems = Some(problems.to_vec());
    }

    pub fn has_inspector_problems(&self) -> bool {
        self.inspector_problems.is_some()
    }

    /// Whether the inspector lists a problem of this kind for the subject `name`.
    pub fn inspector_lists(&self, kind: ProblemKind, name: &str) -> bool {
        let mut inspector_problems = self.inspector_problems.iter().flatten();
        inspector_problems.any(|problem| problem.kind == kind && problem.subject.name == name)
    }

    pub fn add_all(&mut self, results: Vec<CheckResult>) -> Result<()> {
        results.into_iter().try_for_each(|result| self.add(result))
    }

    /// Adds a result, unless another check has already reported it.
    pub fn add_once(&mut self, result: CheckResult) -> Result<()> {
        if self.reported.contains(&result.detail) {
            return Ok(());
        }

        self.reported.push(result.detail.clone());
        self.add(result)
    }

    /// Counts a result and prints it, now or with its section. Fails only if standard output is
    /// closed.
    pub fn add(&mut self, result: CheckResult) -> Result<()> {
        match result.state {
            CheckState::Bad => self.bad += 1,
            CheckState::Unreachable => self.unreachable += 1,
            CheckState::Warning => self.warnings += 1,
            CheckState::Skipped => self.skipped += 1,
            CheckState::Good | CheckState::Advice => {}
        }

        match self.style {
            ReportStyle::Json => {
                let object = json!({
                    "check": result.name,
                    "state": result.state.label(),
                    "detail": result.detail,
                });
                line(&object.to_string())
            }
            ReportStyle::Verbose => self.verbose(&result),
            ReportStyle::Summary => self.add_to_section(result),
        }
    }

    fn add_to_section(&mut self, result: CheckResult) -> Result<()> {
        if let Some(first) = self.section.first()
            && first.section() != result.section()
        {
            self.end_section()?;
        }
        self.section.push(result);
        Ok(())
    }

    fn verbose(&self, result: &CheckResult) -> Result<()> {
        let word = self.paint.paint(
            colour(result.state),
            &format!("{:<4}", result.state.label()),
        );
        labelled(&format!("{word} {:<18} ", result.name), &result.detail)
    }

    /// Prints the current section: one line if all is well, otherwise one for each problem.
    fn end_section(&mut self) -> Result<()> {
        let results = std::mem::take(&mut self.section);
        let Some(name) = results.first().map(CheckResult::section) else {
            return Ok(());
        };

        let problems: Vec<&CheckResult> = results
            .iter()
            .filter(|result| !matches!(result.state, CheckState::Good | CheckState::Skipped))
            .collect();
        for problem in &problems {
            self.row(problem.state, name, &problem.detail)?;
            if let Some(command) = &problem.command {
                let command = self.paint.paint(Colour::Strong, &command.to_string());
                line(&format!("{:INDENT$}  {command}", ""))?;
            }
        }
        if !problems.is_empty() {
            return Ok(());
        }

        let briefs: Vec<&str> = results
            .iter()
            .filter_map(|result| result.brief.as_deref())
            .collect();
        if !briefs.is_empty() {
            return self.row(CheckState::Good, name, &briefs.join(", "));
        }

        let skipped = results
            .iter()
            .find(|result| result.state == CheckState::Skipped);
        if let Some(result) = skipped {
            let text = format!("not checked: {}", result.detail);
            self.row(CheckState::Skipped, name, &text)?;
        }
        Ok(())
    }

    fn row(&self, state: CheckState, name: &str, text: &str) -> Result<()> {
        let unicode = is_unicode();
        let sign = match state {
            CheckState::Good => Mark::Good.text(unicode),
            CheckState::Warning => Mark::Warning.text(unicode),
            CheckState::Bad | CheckState::Unreachable => Mark::Bad.text(unicode),
            CheckState::Skipped | CheckState::Advice => "-",
        };

        let start = format!("{} {name}", self.paint.paint(colour(state), sign));
        let gap = INDENT.saturating_sub(measure_text_width(&start)).max(2);
        labelled(&format!("{start}{:gap$}", ""), text)
    }

    /// Ends the report. The exit code depends on the worst problem.
    pub fn finish(mut self) -> Result<()> {
        self.end_section()?;

        let verdict = self.verdict();
        if self.style == ReportStyle::Summary {
            prose(&verdict)?
        } else {
            note(&verdict)
        }
        if HAS_DEV && self.skipped > 0 && DevFolder::find().is_none() {
            note(
                "If the relay runs with `hooksctl dev`, run this in its folder to check \
                 everything.",
            );
        }

        if self.bad > 0 {
            return Err(CommandError::silent(Exit::Failure).into());
        }
        if self.unreachable > 0 {
            return Err(CommandError::silent(Exit::Unreachable).into());
        }
        Ok(())
    }

    /// Returns the last line of the report, such as `1 problem, 2 warnings`.
    fn verdict(&self) -> String {
        let problems = self.bad + self.unreachable;
        let mut counts = Vec::new();
        if problems > 0 {
            counts.push(counted(problems as i64, "problem"));
        }
        if self.warnings > 0 {
            counts.push(counted(self.warnings as i64, "warning"));
        }

        if !counts.is_empty() {
            return counts.join(", ");
        }

        let all_clear = all_clear(self.inspector_problems.as_deref().unwrap_or_default());
        if self.skipped == 0 {
            return all_clear.to_owned();
        }
        format!(
            "{all_clear} Skipped {}.",
            counted(self.skipped as i64, "check")
        )
    }
}

fn colour(state: CheckState) -> Colour {
    match state {
        CheckState::Good => Colour::Good,
        CheckState::Warning => Colour::Warning,
        CheckState::Bad | CheckState::Unreachable => Colour::Bad,
        CheckState::Skipped | CheckState::Advice => Colour::Faint,
    }
}
