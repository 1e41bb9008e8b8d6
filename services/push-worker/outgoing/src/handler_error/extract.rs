//! Extracts the error message and the first stack frame from a JSON, HTML or plain-text response.

use super::lines::{self, BlockKind, Line};
use super::markup::Page;
use super::text::{one_line, trimmed};
use super::traceback::reversed_traceback;
use super::{dumps, frames, json};

/// The format of a response. It is guessed from the text, because the content type isn't stored.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ResponseFormat {
    Json,
    Markup,
    Plain,
}

impl ResponseFormat {
    pub fn of(body: &str) -> Self {
        let mut visible = trimmed(body)
            .chars()
            .filter(|character| !character.is_whitespace());
        match (visible.next(), visible.next()) {
            (Some('{'), Some('"')) | (Some('['), Some('"' | '{')) => Self::Json,
            (Some('<'), _) if body.contains("</") || body.contains("<!") => Self::Markup,
            _ => Self::Plain,
        }
    }
}

/// The part of a body before its first dump (a list of variables or headers). For an HTML page with
/// a dump, the result is empty, so that only the page's extract can be stored.
pub(super) fn before_dump(body: &str) -> &str {
    match ResponseFormat::of(body) {
        ResponseFormat::Json => json::before_dump(body),
        ResponseFormat::Markup if Page::read(body).has_dump => "",
        ResponseFormat::Markup => body,
        ResponseFormat::Plain => dumps::before_dump(body),
    }
}

/// The part of a body that describes its error.
#[derive(PartialEq, Eq)]
pub(super) struct ErrorExtract {
    /// The error message in one line, before it is shortened to a headline.
    pub message: String,
    /// The lines of a page that may be stored with the message. Empty for other formats.
    pub details: String,
    /// The first frame of the stack trace. Empty if there is none.
    pub frame: String,
}

impl ErrorExtract {
    pub fn of(body: &str) -> Self {
        let mut extract = Self::read(body);

        // The message may itself look like JSON or markup. Quote it in that case, or it would be
        // parsed a second time when the stored text is read.
        if Self::read(&extract.message).message != extract.message {
            extract.message = format!("'{}'", extract.message);
        }
        extract
    }

    pub fn masked(self, mask: &dyn Fn(&str) -> String) -> Self {
        // Append a line break, so that `mask` doesn't mistake the last word for a truncated secret.
        let mask_lines = |text: &str| mask(&format!("{text}\n")).trim_end().to_owned();
        Self {
            message: mask_lines(&self.message),
            details: mask_lines(&self.details),
            frame: mask_lines(&self.frame),
        }
    }

    pub fn text(&self) -> String {
        format!("{}\n{}", self.message, self.details)
            .trim()
            .to_owned()
    }

    fn read(body: &str) -> Self {
        let body = trimmed(body);
        match ResponseFormat::of(body) {
            ResponseFormat::Json => Self::read_json(body),
            ResponseFormat::Markup => Self::read_page(body),
            ResponseFormat::Plain => {
                Self::read_plain(reversed_traceback(body).as_deref().unwrap_or(body))
            }
        }
    }

    fn read_json(body: &str) -> Self {
        let message = json::message(body);
        Self::without_details(message.as_deref().unwrap_or(body), json::first_frame(body))
    }

    fn read_page(body: &str) -> Self {
        let page = Page::read(body);
        let Some(choice) = lines::choose(&page.lines, &one_line(&page.title)) else {
            let message = json::message(&page.json).unwrap_or_default();
            return Self::without_details(&message, String::new());
        };

        Self {
            message: one_line(&choice.message),
            details: choice.details.join("\n"),
            frame: first_frame(&page.lines),
        }
    }

    fn read_plain(body: &str) -> Self {
        let texts = dumps::before_dump(body)
            .lines()
            .filter(|text| !text.trim().is_empty());
        let lines: Vec<Line> = texts
            .map(|text| Line::new(text, 0, BlockKind::Other))
            .collect();

        let message = lines::choose(&lines, "").map(|choice| choice.message);
        Self::without_details(&message.unwrap_or_default(), first_frame(&lines))
    }

    fn without_details(message: &str, frame: String) -> Self {
        Self {
            message: one_line(message),
            details: String::new(),
            frame,
        }
    }
}

fn first_frame(lines: &[Line]) -> String {
    frames::first_frame(lines.iter().map(|line| line.text.as_str()))
}
