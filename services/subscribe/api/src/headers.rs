//! The two JSON forms of an event's headers: an object for convenience, and an exact list.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_verify::Header;
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Headers as one member per name, in canonical case. Serializing joins repeated headers with a
/// comma and replaces invalid UTF-8, so only [`HeaderList`] restores the original.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JoinedHeaders<'a>(pub Cow<'a, [Header]>);

impl Serialize for JoinedHeaders<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut joined: Vec<(String, String)> = Vec::with_capacity(self.0.len());
        for (name, value) in self.0.iter() {
            let name = to_canonical_case(name);
            let value = String::from_utf8_lossy(value);
            match joined
                .iter_mut()
                .find(|(earlier_name, _)| *earlier_name == name)
            {
                Some((_, values)) => {
                    values.push_str(", ");
                    values.push_str(&value);
                }
                None => joined.push((name, value.into_owned())),
            }
        }

        let mut map = serializer.serialize_map(Some(joined.len()))?;
        for (name, value) in &joined {
            map.serialize_entry(name, value)?;
        }
        map.end()
    }
}

/// Converts `webhook-id` to `Webhook-Id` like Go's `textproto`, which existing clients expect.
fn to_canonical_case(name: &[u8]) -> String {
    let mut cased = Vec::with_capacity(name.len());
    let mut starts_word = true;
    for byte in name {
        if starts_word {
            cased.push(byte.to_ascii_uppercase());
        } else {
            cased.push(byte.to_ascii_lowercase());
        }
        starts_word = *byte == b'-';
    }

    String::from_utf8_lossy(&cased).into_owned()
}

impl<'de> Deserialize<'de> for JoinedHeaders<'_> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let members = BTreeMap::<String, String>::deserialize(deserializer)?;
        let headers = members
            .into_iter()
            .map(|(name, value)| (name.into_bytes(), value.into_bytes()));
        Ok(Self(headers.collect()))
    }
}

/// Every header as received, in order. A value that is not UTF-8 becomes `{"base64": …}`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HeaderList<'a>(pub Cow<'a, [Header]>);

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum HeaderValue<'a> {
    Text(Cow<'a, str>),
    Bytes { base64: String },
}

impl<'a> HeaderValue<'a> {
    fn encode(bytes: &'a [u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.into()),
            Err(_) => Self::Bytes {
                base64: STANDARD.encode(bytes),
            },
        }
    }

    /// Returns the original bytes, or `None` if the base64 is invalid.
    fn decode(self) -> Option<Vec<u8>> {
        match self {
            Self::Text(text) => Some(text.into_owned().into_bytes()),
            Self::Bytes { base64 } => STANDARD.decode(base64).ok(),
        }
    }
}

impl Serialize for HeaderList<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let pairs = self
            .0
            .iter()
            .map(|(name, value)| (String::from_utf8_lossy(name), HeaderValue::encode(value)));
        serializer.collect_seq(pairs)
    }
}

impl<'de> Deserialize<'de> for HeaderList<'_> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let pairs = Vec::<(String, HeaderValue<'_>)>::deserialize(deserializer)?;

        let headers = pairs.into_iter().map(|(name, value)| match value.decode() {
            Some(bytes) => Ok((name.into_bytes(), bytes)),
            None => Err(de::Error::custom("a header is not base64")),
        });
        Ok(Self(headers.collect::<Result<_, D::Error>>()?))
    }
}
