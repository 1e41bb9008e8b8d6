//! Determines where a stream starts from `since` and `Last-Event-ID`. A stream of several sources
//! has a cursor for each, as `a:123,b:7`.

use std::collections::HashMap;
use std::sync::Arc;

/// How many characters of a client's text an error quotes.
const MAX_QUOTED_CHARACTERS: usize = 40;

/// The position after which a client wants events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartPosition {
    After(i64),
    /// After the event that is the newest one now.
    Latest,
}

/// An invalid cursor. The client sees this text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CursorError {
    #[error("since: `{0}` is neither a sequence number nor `latest`")]
    Since(String),
    #[error("Last-Event-ID: `{0}` is not a sequence number")]
    LastEventId(String),
    #[error("{name}: `{text}` does not name a cursor for each source, such as `a:123,b:7`")]
    Several { name: &'static str, text: String },
}

impl StartPosition {
    /// Parses `since` and `Last-Event-ID`. If both are numbers, the larger wins. `latest` applies
    /// only without a `Last-Event-ID`, because an `EventSource` repeats its URL at every reconnect,
    /// and would otherwise miss the events in between.
    pub fn parse(since: Option<&str>, last_event_id: Option<&str>) -> Result<Self, CursorError> {
        let since = match since.unwrap_or_default() {
            "" => Self::After(0),
            "latest" => Self::Latest,
            text => Self::After(parse_since(text)?),
        };
        let Some(last_seen) = parse_last_event_id(last_event_id.unwrap_or_default())? else {
            return Ok(since);
        };

        match since {
            Self::After(sequence) => Ok(Self::After(sequence.max(last_seen))),
            Self::Latest => Ok(Self::After(last_seen)),
        }
    }

    /// Parses the start of each of several sources. `latest` and an empty `since` apply to all
    /// sources without a cursor.
    pub fn parse_several(
        sources: &[String],
        since: Option<&str>,
        last_event_id: Option<&str>,
    ) -> Result<Vec<Self>, CursorError> {
        let since_by_source = if since == Some("latest") {
            sources
                .iter()
                .map(|source| (source.as_str(), "latest"))
                .collect()
        } else {
            parse_cursors("since", since)?
        };
        let last_id_by_source = parse_cursors("Last-Event-ID", last_event_id)?;

        let mut starts = Vec::with_capacity(sources.len());
        for source in sources {
            let since = since_by_source.get(source.as_str()).copied();
            let last_event_id = last_id_by_source.get(source.as_str()).copied();
            starts.push(Self::parse(since, last_event_id)?);
        }
        Ok(starts)
    }

    /// The cursor at which the stream starts, if `head` is the newest sequence of the source.
    pub fn cursor(self, head: i64) -> i64 {
        match self {
            Self::After(sequence) => sequence,
            Self::Latest => head,
        }
    }
}

/// Splits `a:123,b:7` into the text of each source's cursor. `name` is the parameter that an error
/// names.
fn parse_cursors<'a>(
    name: &'static str,
    text: Option<&'a str>,
) -> Result<HashMap<&'a str, &'a str>, CursorError> {
    let text = text.unwrap_or_default();
    if text.is_empty() {
        return Ok(HashMap::new());
    }

    let cursors = text.split(',').map(|cursor| cursor.split_once(':'));
    cursors
        .collect::<Option<_>>()
        .ok_or_else(|| CursorError::Several {
            name,
            text: excerpt(text),
        })
}

/// The `id` of a message in a stream of several sources.
pub fn join_cursors(cursors: &[(Arc<str>, i64)]) -> String {
    let cursors: Vec<String> = cursors
        .iter()
        .map(|(source, cursor)| format!("{source}:{cursor}"))
        .collect();
    cursors.join(",")
}

/// Parses a `Last-Event-ID`. An empty or negative one counts as absent.
fn parse_last_event_id(text: &str) -> Result<Option<i64>, CursorError> {
    if text.is_empty() {
        return Ok(None);
    }

    match text.parse() {
        Ok(sequence) if sequence >= 0 => Ok(Some(sequence)),
        Ok(_) => Ok(None),
        Err(_) => Err(CursorError::LastEventId(excerpt(text))),
    }
}

fn parse_since(text: &str) -> Result<i64, CursorError> {
    match text.parse() {
        Ok(sequence) if sequence >= 0 => Ok(sequence),
        _ => Err(CursorError::Since(excerpt(text))),
    }
}

/// Shortens a client's text and replaces its control characters, so that an error can quote it.
pub fn excerpt(text: &str) -> String {
    text.chars()
        .take(MAX_QUOTED_CHARACTERS)
        .map(|c| if c.is_control() { '\u{fffd}' } else { c })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cursor(since: Option<&str>, last: Option<&str>) -> Result<i64, CursorError> {
        StartPosition::parse(since, last).map(|start| start.cursor(100))
    }

    /// The cursors of the sources `a` and `b-1`.
    fn cursors(since: Option<&str>, last: Option<&str>) -> Result<Vec<i64>, CursorError> {
        let sources = ["a", "b-1"].map(str::to_owned);
        let starts = StartPosition::parse_several(&sources, since, last)?;
        Ok(starts.into_iter().map(|start| start.cursor(100)).collect())
    }

    #[test]
    fn larger_cursor_wins() {
        assert_eq!(cursor(None, None), Ok(0));
        assert_eq!(cursor(Some(""), Some("")), Ok(0));
        assert_eq!(cursor(Some("7"), None), Ok(7));
        assert_eq!(cursor(Some("7"), Some("9")), Ok(9));
        assert_eq!(cursor(Some("9"), Some("7")), Ok(9));
        assert_eq!(cursor(Some("7"), Some("-3")), Ok(7));
    }

    #[test]
    fn last_event_id_overrides_latest() {
        assert_eq!(cursor(Some("latest"), None), Ok(100));
        assert_eq!(cursor(Some("latest"), Some("")), Ok(100));
        assert_eq!(cursor(Some("latest"), Some("-1")), Ok(100));
        assert_eq!(cursor(Some("latest"), Some("0")), Ok(0));
        assert_eq!(cursor(Some("latest"), Some("70")), Ok(70));
        assert_eq!(cursor(Some("latest"), Some("120")), Ok(120));
    }

    #[test]
    fn each_source_has_its_own_cursor() {
        let id = join_cursors(&[("b-1".into(), 7), ("a".into(), 123)]);
        assert_eq!(id, "b-1:7,a:123");

        assert_eq!(cursors(None, Some(&id)), Ok(vec![123, 7]));
        assert_eq!(
            cursors(Some("latest"), Some("b-1:7,gone:5")),
            Ok(vec![100, 7])
        );
        assert_eq!(cursors(Some("a:5"), Some("")), Ok(vec![5, 0]));
        assert_eq!(cursors(Some("a:5,b-1:latest"), None), Ok(vec![5, 100]));

        let error = cursors(None, Some("42"))
            .expect_err("one number for two sources")
            .to_string();
        assert_eq!(
            error,
            "Last-Event-ID: `42` does not name a cursor for each source, such as `a:123,b:7`"
        );
        assert_eq!(
            cursors(Some("a:x"), None),
            Err(CursorError::Since("x".to_owned()))
        );
    }

    #[test]
    fn invalid_cursors_are_rejected_by_name() {
        for bad in [
            "-1",
            "x",
            "1.0",
            "0x1",
            " 1",
            "99999999999999999999",
            "Latest",
        ] {
            assert_eq!(
                cursor(Some(bad), None),
                Err(CursorError::Since(bad.to_owned()))
            );
        }

        assert_eq!(
            cursor(None, Some("x")),
            Err(CursorError::LastEventId("x".to_owned()))
        );
        assert_eq!(
            cursor(Some("a\nb"), None),
            Err(CursorError::Since("a\u{fffd}b".to_owned()))
        );
    }
}
