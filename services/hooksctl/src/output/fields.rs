//! Prints objects: one as `name value` lines, or several as a list.

use super::{
    Colour, Column, Paint, Table, labelled, line, local_time, note, printable, rfc3339,
    stdout_is_terminal,
};
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_subscribe_api::json_line::escape_line_breaks;
use serde::Serialize;

/// The spaces between the longest name and its value.
const NAME_GAP: usize = 4;

/// Prints an object as one line of JSON.
pub fn json_line(object: &impl Serialize) -> Result<()> {
    line(&escape_line_breaks(serde_json::to_string(object)?))
}

/// An optional text, safe for a terminal. Empty if it is missing.
pub fn optional(text: Option<&str>) -> String {
    text.map(printable).unwrap_or_default()
}

/// Names separated by commas, safe for a terminal.
pub fn names(names: &[String]) -> String {
    printable(&names.join(","))
}

/// Formats a time for people: local on a terminal, otherwise UTC.
pub fn time(at: Timestamp) -> String {
    if stdout_is_terminal() {
        local_time(at.0)
    } else {
        rfc3339(at.0)
    }
}

/// Warns that a new token or invite names sources that the inspector's configuration does not
/// contain.
pub fn warn_of_unknown_sources(sources: &[String]) {
    if !sources.is_empty() {
        note(&format!(
            "note: the inspector's configuration has no source named {}; it opens nothing until \
             there is one",
            names(sources)
        ));
    }
}

/// Prints the inspector's warnings about the object with this name.
pub fn warn_about(name: &str, warnings: &[String]) {
    for warning in warnings {
        note(&printable(&format!("warning: {name}: {warning}")));
    }
}

/// Warns that these sources have credentials in their bodies, which anyone who reads them sees.
pub fn warn_of_credential_in_body(sources: &[String]) {
    if let Some(warning) = hooks_inspector_api::accounts::credential_in_body_warning(sources) {
        note(&format!("warning: {}", printable(&warning)));
    }
}

/// Prints `name value` lines. Empty values are left out.
pub fn facts(facts: &[(&str, String)]) -> Result<()> {
    let facts: Vec<_> = facts
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .collect();
    let width = facts.iter().map(|(name, _)| name.len()).max().unwrap_or(0) + NAME_GAP;

    for (name, value) in facts {
        let label = Paint::stdout().paint(Colour::Faint, &format!("{name:<width$}"));
        labelled(&label, value)?;
    }
    Ok(())
}

/// Prints a list, in one part or several.
#[derive(Debug)]
pub enum List {
    /// One object per line.
    Json,
    Table(Table),
}

impl List {
    pub fn new(json: bool, columns: &[Column]) -> Self {
        if json {
            Self::Json
        } else {
            Self::Table(Table::new(columns))
        }
    }

    /// Prints the next objects. `cells` returns an object's row in the table.
    pub fn print<T: Serialize>(
        &mut self,
        objects: &[T],
        cells: impl Fn(&T) -> Vec<String>,
    ) -> Result<()> {
        match self {
            Self::Json => objects.iter().try_for_each(json_line),
            Self::Table(table) => table.print(&objects.iter().map(cells).collect::<Vec<_>>()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_escaped() {
        assert_eq!(names(&["a".to_owned(), "b\u{1b}".to_owned()]), "a,b\\u{1b}");
        assert_eq!(optional(Some("x\u{1b}y")), "x\\u{1b}y");
        assert_eq!(optional(None), "");
    }
}
