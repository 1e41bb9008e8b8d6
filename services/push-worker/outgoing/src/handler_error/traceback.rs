//! Reads Python tracebacks. Unlike other stack traces, they put the exception and the frame that
//! raised it at the end.

const HEADING: &str = "Traceback (most recent call last):";
const GROUP_HEADING: &str = "Exception Group Traceback (most recent call last):";
/// How many lines of an exception's message to keep. Pydantic says what is wrong only in line 3.
const MAX_MESSAGE_LINES: usize = 3;

/// Reorders a traceback as other languages print it: first the exception, then the frames from the
/// innermost outwards, without their source code. For chained exceptions or an `ExceptionGroup`,
/// only the last exception is kept.
///
/// `None` if the body is not a traceback, or is cut off before the exception.
pub fn reversed_traceback(body: &str) -> Option<String> {
    if !body.lines().next()?.ends_with(HEADING) {
        return None;
    }

    let lines = last_traceback(body);
    let is_exception = |line: &&str| !line.is_empty() && !line.starts_with(' ');
    let (trace, exception) = lines.split_at(lines.iter().position(is_exception)?);

    let message = exception
        .iter()
        .take_while(|line| !line.is_empty())
        .take(MAX_MESSAGE_LINES);
    let frames = trace.iter().filter(|line| line.starts_with("  File \""));

    let reversed: Vec<&str> = message.chain(frames.rev()).copied().collect();
    Some(reversed.join("\n"))
}

/// The lines of the last traceback, without its heading. The traceback of an `ExceptionGroup`
/// itself only shows the code that waited for a task, so it is used only if there is no other.
fn last_traceback(body: &str) -> Vec<&str> {
    let lines: Vec<&str> = body.lines().collect();
    let is_heading = |line: &&str| line.ends_with(HEADING) && !line.ends_with(GROUP_HEADING);
    let heading = lines.iter().rposition(is_heading).unwrap_or(0);

    let rest = &lines[heading + 1..];
    let margin = margin(rest.first().unwrap_or(&""));
    rest.iter()
        .map_while(|line| line.strip_prefix(margin))
        .collect()
}

/// The indented `| ` that starts each line inside an `ExceptionGroup`. Empty for other lines.
fn margin(line: &str) -> &str {
    match line.trim_start().strip_prefix("| ") {
        Some(text) => &line[..line.len() - text.len()],
        None => "",
    }
}
