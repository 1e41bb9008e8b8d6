//! `hooksctl status`: prints the inspector's list of problems.

use crate::args::Global;
use crate::error::{CommandError, Exit};
use crate::output::fields::json_line;
use crate::output::problems::{all_clear, mark, next_command, plain, print_errors, show_command};
use crate::output::{
    Colour, Paint, age, labelled, labelled_command, line, printable, prose, see_also, shortened,
    stdout_width,
};
use anyhow::Result;
use console::{Alignment, measure_text_width, pad_str};
use hooks_inspector_api::problems::{MAX_WITH_ERRORS, Problem, ProblemQuery, SubjectKind};

/// The indent of the errors below a problem. They are too long to fit in the "Problem" column.
const ERROR_INDENT: usize = 4;

/// Show what needs attention, and what to do about it
///
/// Lists the problems that you may see, the most urgent first. Exits with 1 if one of them is an
/// error or a warning. If the list cannot be read, the exit code is not 0 either.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {}

pub(crate) async fn run(global: &Global, _args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let problems = inspector.problems(&ProblemQuery::default()).await?;

    let printed = if global.json {
        problems.iter().try_for_each(json_line)
    } else {
        print(&problems)
    };

    // Check this before returning `printed`. A closed pipe exits with 0, which would hide problems.
    if problems.iter().any(Problem::needs_attention) {
        return Err(CommandError::silent(Exit::Failure).into());
    }
    printed
}

fn print(problems: &[Problem]) -> Result<()> {
    if problems.is_empty() {
        return line(all_clear(problems));
    }

    print_table(problems)?;
    for problem in problems {
        if problem.subject.kind == SubjectKind::Relay {
            print_advice(problem)?;
        }
    }
    print_show_commands(problems)?;

    if !problems.iter().any(Problem::needs_attention) {
        line("")?;
        prose(all_clear(problems))?;
    }
    Ok(())
}

/// Prints a line for each problem. Unlike in other tables, the last column wraps and is never cut.
fn print_table(problems: &[Problem]) -> Result<()> {
    let titles = ["", "Name", "For"].map(str::to_owned);
    let rows: Vec<_> = problems.iter().map(leading_cells).collect();

    let mut widths = [0; 3];
    for row in rows.iter().chain([&titles]) {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = measure_text_width(cell).max(*width);
        }
    }
    let align = |[mark, name, age]: &[String; 3]| {
        let mark = pad_str(mark, widths[0], Alignment::Left, None);
        let name = pad_str(name, widths[1], Alignment::Left, None);
        let age = pad_str(age, widths[2], Alignment::Right, None);
        format!("{mark} {name}  {age}  ")
    };

    let heading = format!("{}Problem", align(&titles));
    line(&Paint::stdout().paint(Colour::Faint, &heading))?;
    for (row, problem) in rows.iter().zip(problems) {
        labelled(&align(row), &plain(problem.summary()))?;
        print_errors(problem, ERROR_INDENT)?;
    }

    let failing = problems
        .iter()
        .filter(|problem| problem.is_about_failures());
    if failing.count() > MAX_WITH_ERRORS {
        line(&format!(
            "Only the first {MAX_WITH_ERRORS} failing subscriptions show their errors."
        ))?;
    }
    Ok(())
}

/// Returns the cells for a problem's severity mark, subject and age. A long name is shortened, to
/// leave most of the line for the problem's text.
fn leading_cells(problem: &Problem) -> [String; 3] {
    let name = shortened(&printable(&problem.subject.name), stdout_width() / 3);
    let age = problem.since.map(|since| age(since.0));
    [mark(problem), name, age.unwrap_or_default()]
}

/// Prints the details and advice for a problem of the relay itself. Other problems don't need this,
/// because `sources show` and `subscriptions show` print their advice.
fn print_advice(problem: &Problem) -> Result<()> {
    let name = printable(&problem.subject.name);
    let text = format!("{} {}", problem.details(), problem.next_step.advice);
    line("")?;
    prose(&format!("{name}: {}", plain(text.trim())))?;

    if let Some(command) = next_command(problem, None) {
        line(&labelled_command("Next step", &command))?;
    }
    Ok(())
}

/// Suggests the `show` commands that print advice, for the most urgent subscription and source.
fn print_show_commands(problems: &[Problem]) -> Result<()> {
    let mut commands = Vec::new();
    for kind in [SubjectKind::Subscription, SubjectKind::Source] {
        if let Some(problem) = problems.iter().find(|problem| problem.subject.kind == kind) {
            commands.extend(show_command(&problem.subject));
        }
    }
    if commands.is_empty() {
        return Ok(());
    }

    line("")?;
    line(&see_also(Paint::stdout(), "Advice and findings", &commands))
}
