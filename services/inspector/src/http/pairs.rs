//! The names and values of a query string or a form.

use super::error::Error;
use hooks_core::FieldError;
use hooks_input::{duration, period};
use hooks_server::routes::read_query;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use std::str::FromStr;
use time::OffsetDateTime;

/// Everything except the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// Percent-encodes text for use in a path segment or a query.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Decoded pairs in their original order. Empty values count as missing, because forms send every
/// field.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pairs(Vec<(String, String)>);

impl Pairs {
    /// Parses `a=1&b=2`. Invalid UTF-8 is replaced.
    pub fn parse(text: &str) -> Self {
        url::form_urlencoded::parse(text.as_bytes())
            .into_owned()
            .collect()
    }

    pub fn from_slice(pairs: &[(&str, &str)]) -> Self {
        pairs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    }

    /// Reads the pairs into a struct. The first value of a name counts, and unknown names are
    /// ignored.
    ///
    /// # Errors
    /// [`Error::Invalid`] names the first parameter that cannot be read, and says what was
    /// expected.
    pub fn deserialize<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let mut first_values = Self::default();
        for name in self.names() {
            if !first_values.has(name)
                && let Some(value) = self.text(name)?
            {
                first_values.0.push((name.to_owned(), value));
            }
        }

        Ok(read_query(&first_values.to_string())?)
    }

    /// The first non-empty value for this name.
    pub fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self
            .0
            .iter()
            .find(|(key, value)| key == name && !value.is_empty())?;
        Some(value)
    }

    /// The first value of a name, even if it is empty.
    pub fn raw(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().find(|(key, _)| key == name)?;
        Some(value)
    }

    /// All non-empty values for this name.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> + 'a {
        self.0
            .iter()
            .filter(move |(key, value)| key == name && !value.is_empty())
            .map(|(_, value)| value.as_str())
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Whether the value is `1`, `true`, `on` or `yes`.
    pub fn flag(&self, name: &str) -> bool {
        self.get(name)
            .is_some_and(|value| matches!(value, "1" | "true" | "on" | "yes"))
    }

    /// Parses a value, such as a state or a role.
    pub fn value<T: FromStr<Err = FieldError>>(&self, name: &str) -> Result<Option<T>, Error> {
        let Some(text) = self.get(name) else {
            return Ok(None);
        };

        let value = T::from_str(text).map_err(|error| error.within(name))?;
        Ok(Some(value))
    }

    /// Parses a value as a whole number from `low` to `high`, inclusive.
    pub fn number(&self, name: &str, low: i64, high: i64) -> Result<Option<i64>, Error> {
        let Some(text) = self.get(name) else {
            return Ok(None);
        };

        match text.parse::<i64>() {
            Ok(number) if (low..=high).contains(&number) => Ok(Some(number)),
            _ => Err(Error::invalid_field(
                name,
                format!("must be a whole number from {low} to {high}"),
            )),
        }
    }

    pub fn timestamp(&self, name: &str) -> Result<Option<OffsetDateTime>, Error> {
        let Some(text) = self.get(name) else {
            return Ok(None);
        };

        match hooks_core::timing::timestamp::parse(text) {
            Ok(at) => Ok(Some(at)),
            Err(error) => Err(Error::invalid(format!("{name}: {error}"))),
        }
    }

    /// Only the pairs with these names.
    pub fn only(&self, names: &[&str]) -> Self {
        self.0
            .iter()
            .filter(|(name, _)| names.contains(&name.as_str()))
            .cloned()
            .collect()
    }

    /// All pairs except those with these names.
    pub fn without(&self, names: &[&str]) -> Self {
        self.0
            .iter()
            .filter(|(name, _)| !names.contains(&name.as_str()))
            .cloned()
            .collect()
    }

    /// Returns a value for the database. Rejects NUL characters, which PostgreSQL cannot store.
    pub fn text(&self, name: &str) -> Result<Option<String>, Error> {
        match self.get(name) {
            Some(text) if text.contains('\0') => Err(Error::invalid(format!(
                "{name}: must not contain NUL characters"
            ))),
            other => Ok(other.map(str::to_owned)),
        }
    }

    /// The query string, without `?`, with one value replaced or removed.
    pub fn with(&self, name: &str, value: Option<&str>) -> String {
        self.replacing(name, value).to_string()
    }

    /// These pairs with one value replaced or removed. A new value comes last.
    pub fn replacing(&self, name: &str, value: Option<&str>) -> Self {
        let mut pairs = self.0.clone();
        pairs.retain(|(key, _)| key != name);
        if let Some(value) = value {
            pairs.push((name.to_owned(), value.to_owned()));
        }

        Self(pairs)
    }
}

impl FromIterator<(String, String)> for Pairs {
    fn from_iter<T: IntoIterator<Item = (String, String)>>(pairs: T) -> Self {
        Self(pairs.into_iter().collect())
    }
}

/// The query string, without `?` and without empty values.
impl std::fmt::Display for Pairs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let pairs = self.0.iter().filter(|(_, value)| !value.is_empty());
        for (index, (name, value)) in pairs.enumerate() {
            let separator = if index == 0 { "" } else { "&" };
            write!(f, "{separator}{}={}", encode(name), encode(value))?;
        }
        Ok(())
    }
}

/// The start of a requested period. `last` is a duration such as `24h`, counted back from now. If
/// `from` is given too, the later start wins.
pub fn period_start(
    last: Option<&str>,
    from: Option<OffsetDateTime>,
) -> Result<Option<OffsetDateTime>, Error> {
    let Some(last) = last else { return Ok(from) };

    let period = duration::parse(last).or_else(|_| period::parse(last));
    let period = period.map_err(|error| error.within("last"))?;
    let start = (OffsetDateTime::now_utc() - period).max(OffsetDateTime::UNIX_EPOCH);
    Ok(Some(start).max(from))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_inspector_api::events::SearchQuery;

    #[test]
    fn query_takes_the_first_value_that_is_not_empty() {
        let query: SearchQuery = Pairs::parse("limit=&limit=7&limit=8&type=push&view=hex")
            .deserialize()
            .unwrap();

        assert_eq!(query.limit, Some(7));
        assert_eq!(query.event_type.as_deref(), Some("push"));
    }

    #[test]
    fn query_error_names_the_parameter_and_what_was_expected() {
        for (text, message) in [
            ("limit=501", "limit: must be a whole number from 1 to 500"),
            (
                "state=lost",
                "state: must be delivered, failed, pending, waiting, retrying, failures, \
                 cancelled, replaced, unreadable, undelivered or none",
            ),
            (
                "until=soon",
                "until: must be a time such as 2026-05-09T14:00:00Z",
            ),
            ("q=%00", "q: must not contain NUL characters"),
        ] {
            let error = Pairs::parse(text).deserialize::<SearchQuery>().unwrap_err();

            assert_eq!(error.to_string(), message);
        }
    }

    #[test]
    fn empty_values_count_as_missing() {
        let pairs = Pairs::parse("a=&b=x+y&b=%41&c=1");

        assert_eq!(pairs.get("a"), None);
        assert_eq!(pairs.get("b"), Some("x y"));
        assert_eq!(pairs.all("b").collect::<Vec<_>>(), ["x y", "A"]);
        assert_eq!(pairs.with("c", Some("a&b")), "b=x%20y&b=A&c=a%26b");
        assert!(pairs.number("c", 2, 3).is_err());
        assert!(pairs.number("c", 0, 3).is_ok());
    }
}
