//! The value of a signature header: one or more signatures and an optional timestamp.

use crate::SettingsError;
use crate::keys::encoding::Encoding;
use crate::verdict::Rejection;

/// The most signatures that are read from a request. No provider sends as many, even during a
/// rotation. The rest is ignored, so that a long header cannot cause much work.
const MAX_CANDIDATES: usize = 20;

/// The layout of a signature header, such as `t={timestamp},v1={sig}`.
#[derive(Debug)]
pub(crate) struct Format {
    /// The character between entries. A space stands for any white space.
    split: Option<char>,
    /// Whether a space follows `split` in a header that the relay writes. WorkOS's SDKs need it.
    is_spaced: bool,
    /// Whether the relay writes only one signature, because the provider's SDK reads no more.
    is_single: bool,
    /// What an entry with the timestamp begins with, such as `t=`.
    time: Option<String>,
    /// The fixed texts around a signature, which may be empty.
    before: String,
    after: String,
    encoding: Encoding,
}

/// What the request's signature headers or fields contain.
#[derive(Debug, Default)]
pub(crate) struct OfferedSignatures {
    pub(crate) candidates: Vec<Vec<u8>>,
    pub(crate) time: Option<Vec<u8>>,
}

impl Format {
    pub(crate) fn parse(
        text: &str,
        split: Option<char>,
        encoding: Encoding,
    ) -> Result<Self, SettingsError> {
        if text.contains("{timestamp}") {
            return Self::parse_with_time(text, split, encoding);
        }

        let (before, after) = text
            .split_once("{sig}")
            .ok_or("the format must contain {sig}")?;
        if before.contains(['{', '}']) || after.contains(['{', '}']) {
            return Err("a format can contain only {sig} and {timestamp}".into());
        }

        Ok(Self {
            split,
            is_spaced: false,
            is_single: false,
            time: None,
            before: before.to_owned(),
            after: after.to_owned(),
            encoding,
        })
    }

    /// Parses a format with two named entries: one for the timestamp and one for the signature.
    fn parse_with_time(
        text: &str,
        split: Option<char>,
        encoding: Encoding,
    ) -> Result<Self, SettingsError> {
        let separator = split.ok_or("a format with {timestamp} needs `split`")?;
        let entries: Vec<&str> = text.split(separator).map(str::trim).collect();

        let problem = "a format with {timestamp} must be name={timestamp} and another name={sig}";
        let time = entry_name(&entries, "{timestamp}").ok_or(problem)?;
        let signature = entry_name(&entries, "{sig}").ok_or(problem)?;
        if time == signature || entries.len() != 2 {
            return Err(problem.into());
        }

        Ok(Self {
            split,
            is_spaced: text.contains(&format!("{separator} ")),
            is_single: false,
            time: Some(format!("{time}=")),
            before: format!("{signature}="),
            after: String::new(),
            encoding,
        })
    }

    /// Limits the headers that the relay writes to one signature. Requests may still have several.
    pub(crate) fn with_single_signature(self, is_single: bool) -> Self {
        Self { is_single, ..self }
    }

    pub(crate) fn has_time(&self) -> bool {
        self.time.is_some()
    }

    /// Whether a request may have several signatures.
    pub(crate) fn has_several(&self) -> bool {
        self.split.is_some()
    }

    /// Builds the header's value. It has only the first signature, unless several fit.
    pub(crate) fn write(&self, time: &str, signatures: &[Vec<u8>]) -> String {
        let count = if self.has_several() && !self.is_single {
            signatures.len()
        } else {
            1
        };

        let mut entries = Vec::new();
        if let Some(name) = &self.time {
            entries.push(format!("{name}{time}"));
        }
        for signature in signatures.iter().take(count) {
            let encoded = self.encoding.encode(signature);
            entries.push(format!("{}{encoded}{}", self.before, self.after));
        }

        let mut separator = self.split.map(String::from).unwrap_or_default();
        if self.is_spaced {
            separator.push(' ');
        }
        entries.join(&separator)
    }

    /// Reads one value of a signature selector. Skips entries of other versions and those that
    /// cannot be decoded. A second timestamp is an error.
    pub(crate) fn read(
        &self,
        value: &[u8],
        offered: &mut OfferedSignatures,
    ) -> Result<(), Rejection> {
        for entry in value.split(|byte| self.is_separator(*byte)) {
            let entry = entry.trim_ascii();

            if let Some(name) = &self.time
                && let Some(time) = entry.strip_prefix(name.as_bytes())
            {
                let earlier_time = offered.time.replace(time.to_vec());
                if earlier_time.is_some() {
                    return Err(Rejection::malformed(
                        "the signature header has two timestamps",
                    ));
                }
            }

            if offered.candidates.len() < MAX_CANDIDATES {
                offered.candidates.extend(self.decode_signature(entry));
            }
        }
        Ok(())
    }

    fn is_separator(&self, byte: u8) -> bool {
        match self.split {
            Some(' ') => byte.is_ascii_whitespace(),
            split => split == Some(char::from(byte)),
        }
    }

    /// The signature in one entry. `None` if the entry has another format.
    fn decode_signature(&self, entry: &[u8]) -> Option<Vec<u8>> {
        let text = entry
            .strip_prefix(self.before.as_bytes())?
            .strip_suffix(self.after.as_bytes())?;
        if text.is_empty() {
            return None;
        }
        self.encoding.decode(text)
    }
}

/// The name in the first entry of the form `name=placeholder`.
fn entry_name<'e>(entries: &[&'e str], placeholder: &str) -> Option<&'e str> {
    entries
        .iter()
        .find_map(|entry| entry.strip_suffix(placeholder)?.strip_suffix('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The candidates and the timestamp.
    fn read(format: &Format, values: &[&str]) -> Result<OfferedSignatures, Rejection> {
        let mut offered = OfferedSignatures::default();
        values
            .iter()
            .try_for_each(|value| format.read(value.as_bytes(), &mut offered))?;
        Ok(offered)
    }

    #[test]
    fn keyed_format_skips_unknown_keys_and_reads_all_signatures() {
        let stripe = Format::parse("t={timestamp},v1={sig}", Some(','), Encoding::Hex).unwrap();

        let offered = read(&stripe, &["v1=0a, t=12 ,v0=ff,v1=0b,junk,v1=zz"]).unwrap();

        assert_eq!(offered.candidates, vec![vec![0x0a], vec![0x0b]]);
        assert_eq!(offered.time, Some(b"12".to_vec()));
        assert!(read(&stripe, &["t=1,t=1,v1=0a"]).is_err());
    }

    #[test]
    fn entries_of_other_versions_are_skipped() {
        let format = Format::parse("v1,{sig}", Some(' '), Encoding::Base64).unwrap();
        let offered = read(&format, &["v1a,AAAA \t v1,AAAA", "v1,"]).unwrap();

        assert_eq!(offered.candidates, [[0, 0, 0]]);
    }

    #[test]
    fn at_most_twenty_candidates_are_read() {
        let format = Format::parse("{sig}", Some(','), Encoding::Hex).unwrap();

        let offered = read(&format, &[&["0a"; 30].join(",")]).unwrap();

        assert_eq!(offered.candidates.len(), 20);
    }

    #[test]
    fn invalid_formats_are_rejected() {
        for (text, split) in [
            ("sha256=", None),
            ("t={timestamp},v1={sig}", None),
            ("{sig}{body}", None),
            ("a={sig},a={timestamp}", Some(',')),
            ("t={timestamp},v1={sig},v0={sig}", Some(',')),
            ("t={timestamp}", Some(',')),
        ] {
            assert!(Format::parse(text, split, Encoding::Hex).is_err(), "{text}");
        }
    }
}
