//! Finds the function that raised an error in a stack trace. The function's name distinguishes bugs
//! that have the same message.

use super::text::is_word_character;

/// The punctuation allowed in a function's name, as in `Shop::Order#paid?`. `*` is included because
/// part of the name may be masked.
const NAME_PUNCTUATION: &str = ".:#<>$|`[],+?!=*";
/// The maximum length of a name. It is enough for a compiler-generated name with its namespace.
const MAX_NAME_BYTES: usize = 200;
/// Substrings that mark a compiler-generated name, such as `<Main>b__0_2` or `lambda$pay$0`.
const GENERATED_MARKS: [&str; 3] = ["__", "$", "lambda_method"];

/// The first frame of a stack trace among these lines. Empty if there is none.
pub(super) fn first_frame<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    let lines: Vec<&str> = lines.map(str::trim).collect();

    for (at, line) in lines.iter().enumerate() {
        // Python lists the outermost frame first, which is in the web server whatever the bug is.
        if line.contains("most recent call last") {
            break;
        }
        if raw_function_name(line).is_some() {
            return (*line).to_owned();
        }
        if let Some(frame) = labelled_frame(&lines[at..]) {
            return frame;
        }
    }
    String::new()
}

/// The name of a frame's function, without the file, line or generated numbers, which change when
/// code moves. `None` if the function is anonymous.
pub(super) fn function(frame: &str) -> Option<String> {
    // Earlier words only qualify the name, as in "async pay" and "block (2 levels) in pay".
    let name = raw_function_name(frame)?.split_whitespace().last()?;

    let is_allowed = |next: char| is_word_character(next) || NAME_PUNCTUATION.contains(next);
    if name.len() > MAX_NAME_BYTES || !name.chars().all(is_allowed) {
        return None;
    }

    // Drop the digits of a generated name, because compilers renumber these when a lambda is added.
    if GENERATED_MARKS.iter().any(|mark| name.contains(mark)) {
        return Some(name.replace(|next: char| next.is_ascii_digit(), ""));
    }
    Some(name.to_owned())
}

/// The part of a stack frame that names its function. Empty for an anonymous function, and `None`
/// if the line is not a stack frame.
fn raw_function_name(line: &str) -> Option<&str> {
    // at pay (/app/shop.js:5:9)
    // at Shop.Pay(Order order) in /app/Shop.cs:line 5
    if let Some(call) = line.strip_prefix("at ") {
        return name_after_at(call);
    }

    // File "/app/shop.py", line 5, in pay
    if line.starts_with("File \"") {
        let (_, name) = line.rsplit_once(", in ")?;
        return Some(name);
    }

    // shop.rb:5:in `pay'
    let (location, quoted) = line.split_once(":in ")?;
    if !ends_with_line_number(location) {
        return None;
    }
    quoted.strip_prefix(['`', '\''])?.strip_suffix('\'')
}

/// The function name in the text after a frame's "at". `None` if the text is an ordinary sentence,
/// such as "at least 2 (not 1)".
fn name_after_at(call: &str) -> Option<&str> {
    // The frame of an anonymous function has only a location, as in "at /app/shop.js:5:9". .NET's
    // frames don't match here, because they end like "Shop.cs:line 5".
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

fn ends_with_line_number(location: &str) -> bool {
    let (_, number) = location.rsplit_once(':').unwrap_or_default();
    number.parse::<u32>().is_ok()
}

/// Sinatra's error page shows a frame as three labelled values: `file:`, `location:` and `line:`.
/// If the lines begin that way, returns the frame in Ruby's usual form, `shop.rb:5:in 'pay'`.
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
