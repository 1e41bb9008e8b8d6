//! Formats the paragraphs and lists of generated pages.

/// The line length of the other documents.
pub const WIDTH: usize = 120;

/// Whether the text ends inside code or a link's text.
fn is_open(text: &str) -> bool {
    text.matches('`').count() % 2 == 1 || text.matches('[').count() > text.matches(']').count()
}

/// Breaks lines between words, but never inside code or a link's text, or before a `>`, which would
/// start a quote.
fn wrapped(text: &str, indent: &str) -> String {
    let mut pieces: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match pieces.last_mut() {
            Some(last) if is_open(last) || word == ">" => *last = format!("{last} {word}"),
            _ => pieces.push(word.to_owned()),
        }
    }

    let mut lines: Vec<String> = Vec::new();
    for piece in pieces {
        match lines.last_mut() {
            Some(line) if line.len() + piece.len() < WIDTH => *line = format!("{line} {piece}"),
            Some(_) => lines.push(format!("{indent}{piece}")),
            None => lines.push(piece),
        }
    }
    lines.join("\n")
}

pub fn paragraph(text: &str) -> String {
    wrapped(text, "")
}

pub fn list(items: impl IntoIterator<Item = String>) -> String {
    items
        .into_iter()
        .map(|item| wrapped(&format!("- {item}"), "  "))
        .collect::<Vec<_>>()
        .join("\n")
}
