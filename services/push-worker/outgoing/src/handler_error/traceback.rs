//! Reads a Python traceback, which has the error and the place where it was raised at its end.

const HEADING: &str = "Traceback (most recent call last):";
/// How many lines of an exception's message are kept. Pydantic's third says what is wrong.
const MAX_MESSAGE_LINES: usize = 3;

/// Puts a traceback into the order of other languages: the exception, and then its frames from the
/// innermost one, without their source code. Of chained exceptions, only the last one remains.
///
/// `None` if the body is no traceback, or is cut off before the exception.
pub fn reversed_traceback(body: &str) -> Option<String> {
    if !body.lines().next()?.ends_with(HEADING) {
        return None;
    }

    let (_, last_traceback) = body.rsplit_once(HEADING)?;
    let lines: Vec<&str> = last_traceback.lines().skip(1).collect();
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
