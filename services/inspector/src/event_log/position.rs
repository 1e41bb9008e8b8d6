//! How far a client of the live stream has read the event log, so that it can resume from there.

use hooks_core::FieldError;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// Maximum length of a position as text, in bytes. Clients send it in a request header, and proxies
/// limit headers to 8 KiB. This is enough for about two hundred sources.
const MAX_LENGTH: usize = 4_000;
/// Stands for the sources that did not fit.
const OTHERS: &str = "*";

/// The newest sequence that a client has seen of each source, written as `billing:3,orders:17`. A
/// source that is not listed has had no events. If not all sources fit, the text ends with `*`, and
/// the positions of unlisted sources are then unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamPosition {
    seen: BTreeMap<String, i64>,
    /// Whether some sources were left out, because they did not fit.
    is_partial: bool,
}

impl StreamPosition {
    /// Builds a position from sources and their newest sequences.
    pub fn from_heads<'a>(heads: impl IntoIterator<Item = (&'a str, i64)>) -> Self {
        let seen = heads
            .into_iter()
            .map(|(source, sequence)| (source.to_owned(), sequence))
            .collect();
        Self {
            seen,
            is_partial: false,
        }
    }

    /// The newest sequence seen of a source; None if unknown.
    pub fn get(&self, source: &str) -> Option<i64> {
        match self.seen.get(source) {
            Some(sequence) => Some(*sequence),
            None if self.is_partial => None,
            None => Some(0),
        }
    }

    /// Records that an event was seen. Returns false if it had been seen before.
    pub fn advance(&mut self, source: &str, sequence: i64) -> bool {
        match self.seen.get_mut(source) {
            Some(seen) if *seen >= sequence => false,
            Some(seen) => {
                *seen = sequence;
                true
            }
            None => {
                self.seen.insert(source.to_owned(), sequence);
                true
            }
        }
    }

    /// Moves a source's position back to `sequence`, because the log has lost its later events.
    /// Returns false if the client had seen none of the lost events.
    pub fn go_back(&mut self, source: &str, sequence: i64) -> bool {
        match self.seen.get_mut(source) {
            Some(seen) if *seen > sequence => {
                *seen = sequence;
                true
            }
            _ => false,
        }
    }
}

impl fmt::Display for StreamPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        let mut is_partial = self.is_partial;
        for (source, sequence) in &self.seen {
            let part = format!("{source}:{sequence},");
            if text.len() + part.len() + OTHERS.len() > MAX_LENGTH {
                is_partial = true;
                break;
            }
            text.push_str(&part);
        }

        if is_partial {
            write!(f, "{text}{OTHERS}")
        } else {
            f.write_str(text.trim_end_matches(','))
        }
    }
}

impl FromStr for StreamPosition {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        const EXPECTED: &str =
            "must be a position from the `id` of a message, such as billing:3,orders:17";

        if text.len() > MAX_LENGTH {
            return Err(EXPECTED.into());
        }
        if text.is_empty() {
            return Ok(Self::default());
        }

        let mut position = Self::default();
        for part in text.split(',') {
            if part == OTHERS {
                position.is_partial = true;
                continue;
            }

            let (source, sequence) = part.rsplit_once(':').ok_or(EXPECTED)?;
            let Ok(sequence @ 0..) = sequence.parse::<i64>() else {
                return Err(EXPECTED.into());
            };
            position.seen.insert(source.to_owned(), sequence);
        }
        Ok(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_survives_formatting_and_parsing() {
        let names: Vec<String> = (0..50).map(|n| format!("source-{n}")).collect();
        let position = StreamPosition::from_heads(names.iter().map(String::as_str).zip(1_000..));

        assert_eq!(position.to_string().parse(), Ok(position.clone()));
        assert_eq!(position.get("source-1"), Some(1_001));
        assert_eq!(position.get("new"), Some(0));
        assert_eq!(
            StreamPosition::default().to_string().parse(),
            Ok(StreamPosition::default())
        );
    }

    #[test]
    fn positions_of_sources_that_do_not_fit_are_unknown() {
        let names: Vec<String> = (0..400).map(|n| format!("source-{n:03}")).collect();

        let text = StreamPosition::from_heads(names.iter().map(|name| (name.as_str(), i64::MAX)))
            .to_string();
        assert!(text.len() <= MAX_LENGTH && text.ends_with(",*"), "{text}");

        let position: StreamPosition = text.parse().expect("a position");
        assert_eq!(position.to_string(), text);
        assert_eq!(position.get("source-000"), Some(i64::MAX));
        assert_eq!(position.get("source-399"), None);
        assert_eq!(position.get("new"), None);
    }

    #[test]
    fn an_event_advances_the_position_once() {
        let mut position: StreamPosition = "a:3".parse().expect("a position");

        assert_eq!(
            [3, 4, 4, 2].map(|n| position.advance("a", n)),
            [false, true, false, false]
        );
        assert_eq!([1, 1].map(|n| position.advance("b", n)), [true, false]);
        assert_eq!(position.to_string(), "a:4,b:1");

        assert_eq!(
            [4, 2, 3].map(|n| position.go_back("a", n)),
            [false, true, false]
        );
        assert!(position.advance("a", 3) && !position.go_back("c", 0));
    }

    #[test]
    fn invalid_positions_are_rejected() {
        for text in [
            "a",
            "a:",
            "a:x",
            "a:-1",
            "a:1,,b:2",
            "17",
            "a:99999999999999999999",
            &"a:1,".repeat(2_000),
        ] {
            assert!(text.parse::<StreamPosition>().is_err(), "{text}");
        }
    }
}
