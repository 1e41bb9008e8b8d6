//! Chooses the lines of a handler's error that help a developer at the terminal.
//!
//! These lines are never reported to the relay. Even so, they leave out the source code, variables
//! and headers that debug pages list after the error.

use crate::output::printable;
use hooks_outgoing::handler_error::{
    HandlerError, MAX_HEADLINE_BYTES, MAX_READ_BYTES, reversed_traceback, without_markup,
};
use hooks_verify::mask::Secrets;

/// The maximum number of lines after the *headline*, which is the error's one-line summary.
const MAX_DETAILS: usize = 3;
/// Parts of a path that identify library code. Stack frames in libraries are left out, because they
/// would hide the handler's own frames.
const LIBRARY_PATHS: [&str; 5] = [
    "node_modules",
    "node:",
    "-packages",
    "/lib/python",
    "/gems/",
];
/// The number of words in `File "views.py", line 5, in hook`, with room for a space in the path.
const MAX_FRAME_WORDS: usize = 7;

/// Returns the error's headline, the lines that continue it, and where the error was raised. All
/// lines are masked and safe for a terminal.
pub fn lines(body: &[u8], is_cut_off: bool, secrets: &Secrets) -> Vec<String> {
    let mask = |text: &str| secrets.mask(text);
    let error = HandlerError::find(body, is_cut_off, MAX_READ_BYTES, &mask);
    if error.headline.is_empty() {
        return Vec::new();
    }

    let mut lines = vec![printable(&first_line(&error))];
    let body = String::from_utf8_lossy(body);
    // For a JSON body, the headline already includes all the members that describe the error.
    if body.trim_start().starts_with(['{', '[']) {
        return lines;
    }

    let mut details = details(&error);
    let has_trace = details
        .iter()
        .any(|line| line.starts_with(' ') || is_frame(line));
    if !has_trace
        && !is_frame(&error.headline)
        && let Some(frame) = first_own_frame(&body, &mask)
    {
        details.push(format!("  {frame}"));
    }

    lines.extend(details.iter().take(MAX_DETAILS).map(|line| printable(line)));
    lines
}

/// Returns the headline. A headline is normally cut between words, which can leave very little of a
/// long line, so this cuts such a line inside a word instead.
fn first_line(error: &HandlerError) -> String {
    let mut lines = error.stored.lines();
    let was_cut =
        |line: &&str| line.len() > MAX_HEADLINE_BYTES && line.starts_with(&error.headline);
    match lines.find(was_cut) {
        Some(line) => format!("{}…", &line[..line.floor_char_boundary(MAX_HEADLINE_BYTES)]),
        None => error.headline.clone(),
    }
}

/// The paragraph that follows the headline, without the frames of libraries.
fn details(error: &HandlerError) -> Vec<String> {
    let headline = error.headline.as_str();
    // A headline may join two lines, or be the beginning of a long one.
    let is_headline = |line: &str| {
        let text = line.trim();
        headline.starts_with(text) || headline.ends_with(text) || line.starts_with(headline)
    };

    let text = reversed_traceback(&error.stored).unwrap_or_else(|| without_markup(&error.stored));
    text.lines()
        .map(with_short_spaces)
        .skip_while(|line| line.is_empty() || !is_headline(line))
        .skip_while(|line| line.is_empty() || is_headline(line))
        .take_while(|line| !line.is_empty() && line.len() <= MAX_HEADLINE_BYTES)
        .filter(|line| !is_in_library(line))
        .take(MAX_DETAILS)
        .collect()
}

/// Collapses the whitespace in a line. An indented line keeps an indentation of two spaces.
fn with_short_spaces(line: &str) -> String {
    let words = line.split_whitespace().collect::<Vec<_>>().join(" ");
    if line.trim_end().starts_with(char::is_whitespace) {
        return format!("  {words}");
    }
    words
}

/// Finds the first stack frame in the handler's own code, for a body whose stack trace doesn't
/// directly follow the error's message.
fn first_own_frame(body: &str, mask: &dyn Fn(&str) -> String) -> Option<String> {
    // A last line without a line break may end inside a secret.
    let (whole_lines, _) = body.rsplit_once('\n')?;
    let line = whole_lines
        .lines()
        .find(|line| is_frame(line) && !is_in_library(line))?;

    let markup = format!("<p>{line}</p>");
    let frame = HandlerError::find(markup.as_bytes(), false, MAX_READ_BYTES, mask).headline;
    if !is_frame(&frame) || frame.split(' ').count() > MAX_FRAME_WORDS {
        return None;
    }
    Some(frame)
}

/// Whether a line is a stack frame, like `views.py, line 5, in hook` or `shop.rb:5:in 'pay'`.
fn is_frame(line: &str) -> bool {
    [(", line ", ", in "), (":", ":in ")]
        .into_iter()
        .any(|(before_number, after_number)| {
            let (place, _) = line.split_once(after_number).unwrap_or_default();
            let (_, number) = place.rsplit_once(before_number).unwrap_or_default();
            number.parse::<u32>().is_ok()
        })
}

fn is_in_library(line: &str) -> bool {
    LIBRARY_PATHS.iter().any(|path| line.contains(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(body: &str) -> Vec<String> {
        let mut secrets = Secrets::default();
        secrets.add("open-sesame");
        lines(body.as_bytes(), false, &secrets)
    }

    #[test]
    fn page_of_express_gives_the_frames_of_the_handler() {
        let page = "<!DOCTYPE html>\n<title>Error</title>\n<pre>TypeError: no &#39;country&#39;\
            <br> &nbsp; &nbsp;at next (/shop/node_modules/router/lib/route.js:163:13)\
            <br> &nbsp; &nbsp;at taxRate (/shop/tax.js:14:33)</pre>\n";

        assert_eq!(
            shown(page),
            [
                "TypeError: no 'country'",
                "  at taxRate (/shop/tax.js:14:33)"
            ]
        );
    }

    #[test]
    fn page_of_django_gives_the_location_and_no_other_row() {
        let page = r#"<h1>KeyError
               at /hook</h1>
            <pre class="exception_value">&#x27;shipping&#x27;</pre>
            <table class="meta">
              <tr><th scope="row">Request Method:</th><td>POST</td></tr>
              <tr>
                <th scope="row">Exception Location:</th>
                <td><span class="fname">/shop/views.py</span>, line 5, in hook</td>
              </tr>"#;

        assert_eq!(
            shown(page),
            [
                "KeyError at /hook: 'shipping'",
                "  /shop/views.py, line 5, in hook"
            ]
        );
    }

    #[test]
    fn page_of_rails_gives_the_first_frame_and_no_source_code() {
        let page = r#"<h1>KeyError
              in WebhooksController#create</h1>
            <div class="message">key not found: :tax</div>
            <div class="info">Extracted source (around line <strong>#5</strong>):</div>
            <table><tr><td><pre>order.fetch(:tax)</pre></td></tr></table>
            <a class="trace-frames">
              app/models/shop.rb:5:in `fetch&#39;
            </a>"#;

        assert_eq!(
            shown(page),
            [
                "KeyError in WebhooksController#create: key not found: :tax",
                "  app/models/shop.rb:5:in `fetch'"
            ]
        );
    }

    #[test]
    fn python_traceback_gives_its_last_exception_and_the_innermost_own_frame() {
        let body = r#"Traceback (most recent call last):
  File "/shop/main.py", line 5, in rate
KeyError: 'jpy'

During handling of the above exception, another exception occurred:

Traceback (most recent call last):
  File "/shop/main.py", line 22, in hook
  File "/shop/main.py", line 12, in parse
    return Invoice(**fields)
  File "/shop/site-packages/pydantic/main.py", line 3, in __init__
ValidationError: 1 validation error for Invoice
id
  Input should be a valid string
    For further information visit the documentation
"#;

        assert_eq!(
            shown(body),
            [
                "ValidationError: 1 validation error for Invoice",
                "id",
                "  Input should be a valid string",
                r#"  File "/shop/main.py", line 12, in parse"#
            ]
        );
    }

    #[test]
    fn further_lines_are_masked_and_escaped() {
        assert_eq!(
            shown("<pre>KeyError: 1\n\tat open-<b>sesame</b> \u{1b}[2J</pre>"),
            ["KeyError: 1", "  at *** \\u{1b}[2J"]
        );
        assert_eq!(
            shown("<p>KeyError: 1</p><table>\n<td>open-<b>sesame</b>.py, line 5, in f\n"),
            ["KeyError: 1", "  ***.py, line 5, in f"]
        );
    }

    #[test]
    fn long_word_is_cut_instead_of_dropped() {
        let body = format!("Error: {}", "x".repeat(1_000));
        assert_eq!(shown(&body), [format!("{}…", &body[..MAX_HEADLINE_BYTES])]);
    }

    #[test]
    fn lists_after_the_error_are_left_out() {
        assert_eq!(
            shown("KeyError at /hook\n'shipping'\n\nSettings:\nKEY = 1"),
            ["KeyError at /hook", "'shipping'"]
        );
        assert_eq!(
            shown("{\n\"error\": \"no user\",\n\"env\": 1\n}"),
            ["no user"]
        );
        assert!(shown("").is_empty());
    }
}
