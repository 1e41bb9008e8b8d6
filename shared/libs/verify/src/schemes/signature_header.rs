//! The value of a signature header: one or more signatures and an optional timestamp.

use crate::SettingsError;
use crate::keys::encoding::Encoding;
use crate::verdict::Rejection;
use subtle::ConstantTimeEq as _;

/// The maximum number of signatures that are read from a request. No provider sends that many, even
/// during a rotation. Further signatures are ignored, so that a long header cannot cause much work.
const MAX_CANDIDATES: usize = 20;

/// The placeholder for the key id, which a provider may put before each signature.
const KEY_ID: &str = "{key_id}";
/// The key id that the relay writes if it doesn't know the provider's id for the key.
const OWN_KEY_ID: &str = "hooks";

/// The layout of a signature header, such as `t={timestamp},v1={sig}`.
#[derive(Debug)]
pub(crate) struct SignatureFormat {
    /// The character between entries. A space stands for any white space.
    split: Option<char>,
    /// Whether a space follows `split` in a header that the relay writes. WorkOS's SDKs need it.
    is_spaced: bool,
    /// Whether the relay writes only one signature, because the provider's SDK reads no more.
    is_single: bool,
    /// Whether the whole format is repeated for each signature, with spaces between.
    is_repeated: bool,
    /// The prefix of the timestamp's entry, such as `t=`. If the prefix is empty, the timestamp is
    /// the first entry. `None` if the header has no timestamp.
    time: Option<String>,
    /// The character between a key id and its signature, if the format has key ids.
    after_key_id: Option<char>,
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
    /// The key id of each candidate, or an empty string if it has none.
    key_ids: Vec<String>,
}

impl OfferedSignatures {
    /// The key id that the request gives for this signature.
    pub(crate) fn key_id_of(&self, signature: &[u8]) -> Option<&str> {
        let mut candidates = self.candidates.iter();
        let at = candidates.position(|candidate| candidate.ct_eq(signature).into())?;

        let key_id = &self.key_ids[at];
        if key_id.is_empty() {
            return None;
        }
        Some(key_id)
    }
}

impl SignatureFormat {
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
            is_repeated: false,
            time: None,
            after_key_id: None,
            before: before.to_owned(),
            after: after.to_owned(),
            encoding,
        })
    }

    /// Parses a format with two entries: one for the timestamp and one for the signature.
    fn parse_with_time(
        text: &str,
        split: Option<char>,
        encoding: Encoding,
    ) -> Result<Self, SettingsError> {
        let separator = split.ok_or("a format with {timestamp} needs `split`")?;
        let entries: Vec<&str> = text.split(separator).map(str::trim).collect();

        let problem = "a format with {timestamp} must be name={timestamp} and another name={sig}, \
            or {timestamp} and then {sig}";
        let time = text_before(&entries, "{timestamp}").ok_or(problem)?;
        let signature = text_before(&entries, "{sig}").ok_or(problem)?;
        let (signature, after_key_id) = without_key_id(signature)?;

        let has_names = time.ends_with('=') && signature.ends_with('=') && time != signature;
        if entries.len() != 2 || !(has_names || entries == ["{timestamp}", "{sig}"]) {
            return Err(problem.into());
        }

        Ok(Self {
            split,
            is_spaced: text.contains(&format!("{separator} ")),
            is_single: false,
            is_repeated: false,
            time: Some(time.to_owned()),
            after_key_id,
            before: signature.to_owned(),
            after: String::new(),
            encoding,
        })
    }

    /// Lets a header repeat the whole format for each signature, as in `t=1,v1=a t=1,v1=b`.
    pub(crate) fn with_repetition(self, is_repeated: bool) -> Result<Self, SettingsError> {
        if is_repeated && (!self.has_time() || self.is_spaced || self.split == Some(' ')) {
            return Err(
                "`repeat_format` needs a format with {timestamp} and without spaces".into(),
            );
        }
        Ok(Self {
            is_repeated,
            ..self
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

    /// Builds the header's value. Uses only the first signature, unless the format allows several.
    pub(crate) fn write(&self, time: &str, signatures: &[Vec<u8>]) -> String {
        self.write_with_key_ids(time, signatures, |_| None)
    }

    /// As [`Self::write`]. `key_id_of` returns a signature's key id, if that is known.
    pub(crate) fn write_with_key_ids<'k>(
        &self,
        time: &str,
        signatures: &[Vec<u8>],
        key_id_of: impl Fn(&[u8]) -> Option<&'k str>,
    ) -> String {
        let count = if self.has_several() && !self.is_single {
            signatures.len()
        } else {
            1
        };

        let mut entries = Vec::new();
        for signature in signatures.iter().take(count) {
            let mut entry = self.before.clone();
            if let Some(separator) = self.after_key_id {
                entry.push_str(key_id_of(signature).unwrap_or(OWN_KEY_ID));
                entry.push(separator);
            }
            entries.push(entry + &self.encoding.encode(signature) + &self.after);
        }

        if !self.is_repeated {
            return self.join(time, &entries);
        }
        let repetitions: Vec<String> = entries.chunks(1).map(|one| self.join(time, one)).collect();
        repetitions.join(" ")
    }

    /// Joins the timestamp's entry and the signatures' entries.
    fn join(&self, time: &str, signatures: &[String]) -> String {
        let mut entries = Vec::from_iter(self.time.iter().map(|name| format!("{name}{time}")));
        entries.extend_from_slice(signatures);

        let mut separator = self.split.map(String::from).unwrap_or_default();
        if self.is_spaced {
            separator.push(' ');
        }
        entries.join(&separator)
    }

    /// Parses one header value, and adds its signatures and timestamp to `offered`. Skips entries
    /// of other signature versions, and entries that cannot be decoded. A second timestamp is an
    /// error, except in a repeated format, where the first timestamp is used.
    pub(crate) fn read(
        &self,
        value: &[u8],
        offered: &mut OfferedSignatures,
    ) -> Result<(), Rejection> {
        for (position, entry) in value.split(|byte| self.is_separator(*byte)).enumerate() {
            let entry = entry.trim_ascii();

            if let Some(time) = self.time_in(position, entry) {
                if offered.time.is_some() && !self.is_repeated {
                    return Err(Rejection::malformed(
                        "the signature header has two timestamps",
                    ));
                }
                offered.time.get_or_insert_with(|| time.to_vec());
            } else if offered.candidates.len() < MAX_CANDIDATES
                && let Some((key_id, signature)) = self.decode_signature(self.without_comma(entry))
            {
                offered
                    .key_ids
                    .push(String::from_utf8_lossy(key_id).into_owned());
                offered.candidates.push(signature);
            }
        }
        Ok(())
    }

    /// The timestamp, if the entry at this position has it.
    fn time_in<'e>(&self, position: usize, entry: &'e [u8]) -> Option<&'e [u8]> {
        let name = self.time.as_ref()?;
        if name.is_empty() && position > 0 {
            return None;
        }
        entry.strip_prefix(name.as_bytes())
    }

    fn is_separator(&self, byte: u8) -> bool {
        match self.split {
            _ if self.is_repeated && byte == b' ' => true,
            Some(' ') => byte.is_ascii_whitespace(),
            split => split == Some(char::from(byte)),
        }
    }

    /// Removes the comma that a list such as `v1,a, v1,b` leaves on an entry. Supabase joins its
    /// signatures that way, and so does a proxy that merges header lines.
    fn without_comma<'e>(&self, entry: &'e [u8]) -> &'e [u8] {
        if self.split != Some(' ') || self.after.ends_with(',') {
            return entry;
        }
        entry.strip_suffix(b",").unwrap_or(entry)
    }

    /// The key id and the signature in one entry. `None` if the entry has another format.
    fn decode_signature<'e>(&self, entry: &'e [u8]) -> Option<(&'e [u8], Vec<u8>)> {
        let text = entry
            .strip_prefix(self.before.as_bytes())?
            .strip_suffix(self.after.as_bytes())?;

        let is_after_key_id = |byte: &u8| self.after_key_id == Some(char::from(*byte));
        let mut parts = text.rsplitn(2, is_after_key_id);
        let signature = parts.next()?;
        let key_id = parts.next().unwrap_or_default();

        if signature.is_empty() {
            return None;
        }
        Some((key_id, self.encoding.decode(signature)?))
    }
}

/// The text before a placeholder, in the first entry that ends with it.
fn text_before<'e>(entries: &[&'e str], placeholder: &str) -> Option<&'e str> {
    entries
        .iter()
        .find_map(|entry| entry.strip_suffix(placeholder))
}

/// Splits a text such as `v1={key_id}:` into what is before [`KEY_ID`], and the character after it.
fn without_key_id(text: &str) -> Result<(&str, Option<char>), SettingsError> {
    match text.split_once(KEY_ID) {
        None => Ok((text, None)),
        Some((before, after @ (":" | "."))) => Ok((before, after.chars().next())),
        Some(_) => Err("{key_id} must be followed by `:` or `.`, and then by {sig}".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The candidates and the timestamp.
    fn read(format: &SignatureFormat, values: &[&str]) -> Result<OfferedSignatures, Rejection> {
        let mut offered = OfferedSignatures::default();
        values
            .iter()
            .try_for_each(|value| format.read(value.as_bytes(), &mut offered))?;
        Ok(offered)
    }

    #[test]
    fn keyed_format_skips_unknown_keys_and_reads_all_signatures() {
        let stripe =
            SignatureFormat::parse("t={timestamp},v1={sig}", Some(','), Encoding::Hex).unwrap();

        let offered = read(&stripe, &["v1=0a, t=12 ,v0=ff,v1=0b,junk,v1=zz"]).unwrap();

        assert_eq!(offered.candidates, vec![vec![0x0a], vec![0x0b]]);
        assert_eq!(offered.time, Some(b"12".to_vec()));
        assert!(read(&stripe, &["t=1,t=1,v1=0a"]).is_err());
    }

    fn with_time(text: &str) -> SignatureFormat {
        SignatureFormat::parse(text, Some(','), Encoding::Hex).unwrap()
    }

    #[test]
    fn header_with_two_signatures_is_read_as_it_is_written() {
        let repeated = with_time("t={timestamp},v1={sig}").with_repetition(true);

        for (format, header) in [
            (with_time("{timestamp},{sig}"), "12,0a,0b"),
            (repeated.unwrap(), "t=12,v1=0a t=12,v1=0b"),
            (
                with_time("t={timestamp},v1={key_id}:{sig}"),
                "t=12,v1=a:1:0a,v1=b:0b",
            ),
        ] {
            let offered = read(&format, &[header]).unwrap();
            assert_eq!(offered.candidates, [[0x0a], [0x0b]], "{header}");
            assert_eq!(offered.time, Some(b"12".to_vec()), "{header}");

            let key_id_of = |signature: &[u8]| offered.key_id_of(signature);
            assert_eq!(
                format.write_with_key_ids("12", &offered.candidates, key_id_of),
                header
            );
        }
    }

    #[test]
    fn entries_of_other_versions_are_skipped() {
        let format = SignatureFormat::parse("v1,{sig}", Some(' '), Encoding::Base64).unwrap();
        let offered = read(&format, &["v1a,AAAA \t v1,AAAA", "v1,"]).unwrap();

        assert_eq!(offered.candidates, [[0, 0, 0]]);
    }

    #[test]
    fn at_most_twenty_candidates_are_read() {
        let format = SignatureFormat::parse("{sig}", Some(','), Encoding::Hex).unwrap();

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
            ("{sig},{timestamp}", Some(',')),
            ("{timestamp},v1={sig}", Some(',')),
            ("t={timestamp},v1={key_id}{sig}", Some(',')),
        ] {
            assert!(
                SignatureFormat::parse(text, split, Encoding::Hex).is_err(),
                "{text}"
            );
        }
    }
}
