//! Finds the function that raised an error, which tells apart bugs that have the same message.

use super::text::is_word_character;

/// What a function's name may contain besides words, as in `Shop::Order#paid?` or once it is masked.
const NAME_PUNCTUATION: &str = ".:#<>$|`[],+?!=*";
/// The length of the longest name, which is enough for a generated one with its namespace.
const MAX_NAME_BYTES: usize = 200;
/// What the names that compilers generate contain, as `<Main>b__0_2` and `lambda$pay$0` do.
const GENERATED_MARKS: [&str; 3] = ["__", "$", "lambda_method"];

/// The first frame of a stack trace among these lines. Empty if there is none.
pub(super) fn first_frame<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    let lines: Vec<&str> = lines.map(str::trim).collect();

    for (at, line) in lines.iter().enumerate() {
        // The first frame of such a trace is the server's, whatever the bug.
        if line.contains("most recent call last") {
            break;
        }
        if written_name(line).is_some() {
            return (*line).to_owned();
        }
        if let Some(frame) = labelled_frame(&lines[at..]) {
            return frame;
        }
    }
    String::new()
}

/// The function of a frame, without anything that changes when code moves. `None` if it has no name.
pub(super) fn function(frame: &str) -> Option<String> {
    // Earlier words only qualify the name, as in "async pay" and "block (2 levels) in pay".
    let name = written_name(frame)?.split_whitespace().last()?;

    let is_allowed = |next: char| is_word_character(next) || NAME_PUNCTUATION.contains(next);
    if name.len() > MAX_NAME_BYTES || !name.chars().all(is_allowed) {
        return None;
    }

    // Compilers number what they generate, so the numbers change when a lambda is added.
    if GENERATED_MARKS.iter().any(|mark| name.contains(mark)) {
        return Some(name.replace(|next: char| next.is_ascii_digit(), ""));
    }
    Some(name.to_owned())
}

/// The part of a frame that names its function, which may be empty. `None` if the line is no frame.
fn written_name(line: &str) -> Option<&str> {
    // at pay (/app/shop.js:5:9)
    // at Shop.Pay(Order order) in /app/Shop.cs:line 5
    if let Some(call) = line.strip_prefix("at ") {
        return called_name(call);
    }

    // File "/app/shop.py", line 5, in pay
    if line.starts_with("File \"") {
        let (_, name) = line.rsplit_once(", in ")?;
        return Some(name);
    }

    // shop.rb:5:in `pay'
    let (place, quoted) = line.split_once(":in ")?;
    if !ends_with_line_number(place) {
        return None;
    }
    quoted.strip_prefix(['`', '\''])?.strip_suffix('\'')
}

/// The name in what follows the "at" of a frame. `None` for a sentence such as "at least 2 (not 1)".
fn called_name(call: &str) -> Option<&str> {
    // An anonymous function has only its place, whereas .NET writes "Shop.cs:line 5".
    if ends_with_line_number(call) {
        return Some("");
    }

    let (before_parenthesis, _) = call.split_once('(')?;
    let before_alias = before_parenthesis.split(" [as ").next()?;
    let name = before_alias
        .trim_start_matches("async ")
        .trim_start_matches("new ")
        .trim_end();
    if name.contains(' ') {
        return None;
    }
    Some(name)
}

fn ends_with_line_number(place: &str) -> bool {
    let (_, number) = place.rsplit_once(':').unwrap_or_default();
    number.parse::<u32>().is_ok()
}

/// Joins a frame that begins these lines as a list, as on Sinatra's page, in the way that Ruby writes it.
fn labelled_frame(lines: &[&str]) -> Option<String> {
    /// Three labels, whose values may be on lines of their own.
    const MAX_LIST_LINES: usize = 6;

    if !lines.first()?.starts_with("file:") {
        return None;
    }

    let list = lines[..lines.len().min(MAX_LIST_LINES)].join(" ");

    let (file, rest) = list.strip_prefix("file: ")?.split_once(" location: ")?;
    let (name, rest) = rest.split_once(" line: ")?;
    let number: u32 = rest.split(' ').next()?.parse().ok()?;
    Some(format!("{file}:{number}:in '{name}'"))
}
