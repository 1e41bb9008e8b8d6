//! Output. Data goes to standard output, everything else to standard error. Colours appear only on
//! a terminal. If the reader closes standard output (`hooksctl tail … | head`), the command ends
//! quietly.

mod clock;
pub mod confirm;
pub mod delivery;
mod event_lines;
pub mod fields;
mod hint;
mod mark;
mod paint;
pub mod problems;
pub mod profile;
mod prompt_line;
pub mod role;
mod screen;
mod streams;
mod table;
mod text;
mod unjudged;
pub mod wording;

pub use crate::platform::shell::quoted;
pub use clock::{age, local_time, rfc3339, time_of_day, zoned_time};
pub use event_lines::EventLines;
#[cfg(unix)]
pub use hint::DevLauncher;
pub(crate) use hint::hooksctl;
pub use hint::{Hint, launcher_command};
pub use hooks_inspector_api::quantity::{counted, duration, grouped, size, took};
pub use mark::{Mark, displayable};
pub use paint::{Colour, Paint};
pub use screen::Screen;
pub use streams::{is_unicode, stderr_is_terminal, stdout_is_terminal};
pub use table::{
    Column, Table, cut, fold, hanging, indented_prose, shortened, stdout_width, terminal_width,
};
pub use text::{compact_excerpt, excerpt, printable};
pub use unjudged::{describe_unjudged, note_unjudged};

use crate::error::{CommandError, Exit};
use crate::platform::terminal;
use std::io::Write;

/// The distance in characters between the longest label and its command, including the colon.
const LABEL_GAP: usize = 5;

/// Prints one line of data.
pub fn line(text: &str) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    out.write_all(text.as_bytes()).map_err(stdout_error)?;
    out.write_all(b"\n").map_err(stdout_error)?;
    out.flush().map_err(stdout_error)
}

/// Prints one line of data. A terminal gets only what fits into its width.
pub fn cut_line(text: &str) -> anyhow::Result<()> {
    line(&cut(text))
}

/// Prints prose to standard output. On a terminal, long lines break between words.
pub fn prose(text: &str) -> anyhow::Result<()> {
    labelled("", text)
}

/// Prints prose after a label.
pub fn labelled(label: &str, text: &str) -> anyhow::Result<()> {
    if !stdout_is_terminal() {
        return line(&format!("{label}{text}"));
    }

    let width = terminal_width(&console::Term::stdout());
    line(&hanging(label, &displayable(text), width))
}

/// Formats a command after a label that says what it is for, as in `Retry it:   hooksctl …`. If
/// both do not fit into one line, the command gets its own line.
pub fn labelled_command(purpose: &str, command: &Hint) -> String {
    let command = Paint::stdout().paint(Colour::Strong, &command.to_string());
    let text = format!("{purpose}:   {command}");

    let terminal = console::Term::stderr();
    let is_long =
        terminal.is_term() && console::measure_text_width(&text) > terminal_width(&terminal);
    if is_long {
        format!("{purpose}:\n  {command}")
    } else {
        text
    }
}

/// Formats commands that show more about a result, one per line, beside the label `purpose`. If a
/// line would be too long, the commands begin below the label instead.
pub fn see_also(paint: Paint, purpose: &str, commands: &[Hint]) -> String {
    let commands: Vec<String> = commands
        .iter()
        .map(|command| paint.paint(Colour::Strong, &command.to_string()))
        .collect();

    let label = format!("{purpose}:  ");
    let room = stdout_width().saturating_sub(label.len());
    let is_long = commands
        .iter()
        .any(|command| console::measure_text_width(command) > room);
    if is_long {
        return format!("{purpose}:\n  {}", commands.join("\n  "));
    }

    let line_break = format!("\n{}", " ".repeat(label.len()));
    format!("{label}{}", commands.join(&line_break))
}

/// Prints bytes unchanged.
pub fn raw(bytes: &[u8]) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    out.write_all(bytes).map_err(stdout_error)?;
    out.flush().map_err(stdout_error)
}

/// Warns if the shell may change what [`raw`] prints. Call it if the exact bytes matter.
pub fn warn_of_redirection() {
    if let Some(warning) = terminal::redirection_warning() {
        note(&format!("warning: {warning}"));
    }
}

/// Prints a message to standard error. On a terminal, long lines break between words. Write errors
/// are ignored, because a closed standard error must not stop the command.
pub fn note(text: &str) {
    let mut stderr = std::io::stderr();
    let mut text = displayable(text);
    // Advice from the inspector always says `hooksctl`, but this user types another command.
    if let Some(command) = launcher_command() {
        text = text.replace("`hooksctl ", &format!("`{command} ")).into();
    }
    if stderr_is_terminal() {
        text = fold(&text, terminal_width(&console::Term::stderr())).into();
    }

    let _ = writeln!(stderr, "{text}");
}

/// Prints a success message with a check mark to standard error.
pub fn done(text: &str) {
    let mark = Mark::Good.painted(Paint::stderr(), is_unicode());
    note(&format!("{mark} {text}"));
}

/// Appends commands to a message, each on its own line after a label that says what it is for.
pub fn with_commands(message: &str, commands: &[(&str, &Hint)]) -> String {
    let paint = Paint::stderr();
    let widest = commands
        .iter()
        .map(|(purpose, _)| purpose.chars().count())
        .max()
        .unwrap_or(0);
    let label_width = widest + LABEL_GAP;

    let mut text = message.to_owned();
    for (purpose, command) in commands {
        text += "\n  ";
        if widest > 0 {
            let label = format!("{purpose}:");
            text += &format!("{label:<label_width$}");
        }
        text += &paint.paint(Colour::Strong, &command.to_string());
    }
    text
}

fn stdout_error(error: std::io::Error) -> anyhow::Error {
    match error.kind() {
        // The reader has closed standard output. That is not a failure.
        std::io::ErrorKind::BrokenPipe => CommandError::silent(Exit::Success).into(),
        // Only a Windows console returns this error, for bytes that are not UTF-8.
        std::io::ErrorKind::InvalidData => {
            anyhow::anyhow!("the output is not text; redirect it to a file")
        }
        _ => anyhow::anyhow!("standard output cannot be written: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_aligned_below_the_message() {
        let commands = [
            ("start it", &Hint::start_relay()),
            ("or use another", &Hint::verbatim("x")),
        ];

        assert_eq!(
            with_commands("the relay is not running", &commands),
            "the relay is not running\n  start it:          hooksctl dev\n  or use another:    x"
        );
        assert_eq!(
            with_commands("choose one", &[("", &Hint::verbatim("x"))]),
            "choose one\n  x"
        );
    }
}
