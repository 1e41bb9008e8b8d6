//! Times in the API: RFC 3339 in UTC, without trailing zeros.

use crate::FieldError;
use postgres_types::{FromSql, Type as SqlType};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use time::format_description::BorrowedFormatItem;
use time::format_description::well_known::Rfc3339;
use time::macros::format_description;
use time::{OffsetDateTime, PrimitiveDateTime, UtcOffset};
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, SchemaFormat, SchemaType, Type};

/// The format of a browser's date and time field.
const WITHOUT_OFFSET: &[BorrowedFormatItem<'_>] =
    format_description!("[year]-[month]-[day]T[hour]:[minute][optional [:[second]]]");

/// A time in a request or a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, derive_more::From)]
pub struct Timestamp(pub OffsetDateTime);

impl std::fmt::Display for Timestamp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let utc = self.0.to_offset(UtcOffset::UTC);
        f.write_str(&utc.format(&Rfc3339).unwrap_or_default())
    }
}

impl Serialize for Timestamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        parse(&String::deserialize(deserializer)?)
            .map(Self)
            .map_err(serde::de::Error::custom)
    }
}

impl<'a> FromSql<'a> for Timestamp {
    fn from_sql(
        kind: &SqlType,
        raw: &'a [u8],
    ) -> Result<Self, Box<dyn std::error::Error + Sync + Send>> {
        OffsetDateTime::from_sql(kind, raw).map(Self)
    }

    fn accepts(kind: &SqlType) -> bool {
        <OffsetDateTime as FromSql>::accepts(kind)
    }
}

impl From<Timestamp> for OffsetDateTime {
    fn from(timestamp: Timestamp) -> Self {
        timestamp.0
    }
}

impl utoipa::PartialSchema for Timestamp {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::schema::Schema> {
        ObjectBuilder::new()
            .schema_type(SchemaType::Type(Type::String))
            .format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime)))
            .into()
    }
}

impl utoipa::ToSchema for Timestamp {
    fn name() -> std::borrow::Cow<'static, str> {
        "Timestamp".into()
    }
}

/// Parses a time in the years that the event log supports. A time without an offset, as a browser's
/// date field sends it, is taken as UTC.
///
/// # Errors
/// If the text is no RFC 3339 time, or not in the years 1970 to 9999.
pub fn parse(text: &str) -> Result<OffsetDateTime, &'static str> {
    let at = OffsetDateTime::parse(text, &Rfc3339)
        .or_else(|_| {
            PrimitiveDateTime::parse(text, WITHOUT_OFFSET).map(PrimitiveDateTime::assume_utc)
        })
        .map_err(|_| "must be a time such as 2026-05-09T14:00:00Z")?;

    match at.checked_to_offset(UtcOffset::UTC) {
        Some(utc) if (1970..=9999).contains(&utc.year()) => Ok(utc),
        _ => Err("must be in the years 1970 to 9999"),
    }
}

/// Checks the parameters `from` and `until` of a request.
///
/// # Errors
/// If the period starts after its end. Its empty result would look as if nothing had happened.
pub fn check_period(from: Option<Timestamp>, until: Option<Timestamp>) -> Result<(), FieldError> {
    match (from, until) {
        (Some(from), Some(until)) if from > until => Err(FieldError::new(
            "until",
            format!("{until} is before the start of the period, {from}"),
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_utc_without_trailing_zeros() {
        let at = parse("2026-05-09T16:00:00.120+02:00").expect("a time");
        assert_eq!(Timestamp(at).to_string(), "2026-05-09T14:00:00.12Z");

        let plain = parse("2026-05-09T14:00").expect("a time");
        assert_eq!(Timestamp(plain).to_string(), "2026-05-09T14:00:00Z");
        assert!(parse("2026-05-09T14:00:01").is_ok());

        assert!(parse("9999-12-31T23:59:59-01:00").is_err());
        assert!(parse("yesterday").is_err());
        assert!(parse("1969-01-01T00:00:00Z").is_err());
    }
}
