//! Ordering keys: parses the setting, finds an event's key, and hashes that key. Workers and the
//! inspector must do all three in the same way.
//!
//! Keys limit head-of-line blocking: a failing delivery holds up only later deliveries with the
//! same key.

use hooks_core::event::delivery::DeliveryId;
use hooks_core::{FieldError, Timestamp};
use hooks_filter::{Document, Field};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use utoipa::ToSchema;
use uuid::Uuid;

/// The maximum number of fields in a key. Each can cost a pass over the body.
const MAX_FIELDS: usize = 4;
/// The maximum length of a field's name, which also limits how deeply the field can be nested.
const MAX_FIELD_BYTES: usize = 256;

/// The setting `ordering_key`. It deserializes from one field name or a list of names, and always
/// serializes as a list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "FieldNames", into = "Vec<String>")]
pub struct OrderingKey {
    names: Vec<String>,
    /// The parsed fields, without the invalid ones, which [`Self::check`] reports.
    fields: Vec<Field>,
}

/// The two ways to write the setting.
#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "must be a field, such as data.object.id, or a list of fields"
)]
enum FieldNames {
    One(String),
    Several(Vec<String>),
}

impl From<FieldNames> for OrderingKey {
    fn from(names: FieldNames) -> Self {
        match names {
            FieldNames::One(name) => vec![name].into(),
            FieldNames::Several(names) => names.into(),
        }
    }
}

impl From<Vec<String>> for OrderingKey {
    fn from(names: Vec<String>) -> Self {
        Self {
            fields: names.iter().filter_map(|name| parse_field(name)).collect(),
            names,
        }
    }
}

impl From<OrderingKey> for Vec<String> {
    fn from(key: OrderingKey) -> Self {
        key.names
    }
}

/// Parses the name of a field. It must not contain a comma, which separates fields in forms.
fn parse_field(name: &str) -> Option<Field> {
    if name.len() > MAX_FIELD_BYTES || name.contains([',', '\0']) {
        return None;
    }
    Field::parse(name)
}

impl std::fmt::Display for OrderingKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.names.join(", "))
    }
}

impl OrderingKey {
    /// Returns the fields as they were written.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Checks the setting.
    ///
    /// # Errors
    /// If there are no fields or too many, or one is invalid.
    pub fn check(&self) -> Result<(), FieldError> {
        if !(1..=MAX_FIELDS).contains(&self.names.len()) {
            return Err(format!("must have 1 to {MAX_FIELDS} fields").into());
        }

        if let Some(name) = self.names.iter().find(|name| parse_field(name).is_none()) {
            let message = format!(
                "`{name}` is not a field: expected one name, such as data.object.id or \
                 headers.x-tenant"
            );
            return Err(message.into());
        }
        Ok(())
    }

    /// Finds an event's key: returns the first field that has a value, and that value. Returns None
    /// if no field has a value, or if that field has several different values, as in a batch of
    /// events. The value comes from the event, so it may be a credential.
    pub fn find<'a>(&self, event: &'a Document) -> Option<(&Field, Cow<'a, str>)> {
        for field in &self.fields {
            let mut values = field.values(event).filter(|value| !value.is_empty());
            let Some(first) = values.next() else {
                continue;
            };

            if values.any(|value| value != first) {
                return None;
            }
            return Some((field, first));
        }
        None
    }

    /// Returns the `key_hash` of the event's delivery to a subscription. `event` must not be
    /// masked.
    pub fn hash(&self, subscription_id: &str, event: &Document) -> Option<Uuid> {
        let (_, value) = self.find(event)?;
        hash_value(subscription_id, &value)
    }
}

/// Hashes a key together with its subscription, so that no two subscriptions share a hash.
fn hash_value(subscription_id: &str, value: &str) -> Option<Uuid> {
    let digest = Sha256::new()
        .chain_update(subscription_id)
        .chain_update([0])
        .chain_update(value.as_bytes())
        .finalize();
    Uuid::from_slice(&digest[..size_of::<Uuid>()]).ok()
}

/// How the deliveries of a subscription get their ordering keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeyRule {
    /// Each event's key is read from the fields that `ordering_key` names.
    Fields(OrderingKey),
    /// With `debounce` alone, all events have the same key.
    SameForAll,
}

impl KeyRule {
    /// Returns the rule for these settings, or None if deliveries have no keys.
    pub fn new(ordering_key: Option<OrderingKey>, is_debounced: bool) -> Option<Self> {
        match ordering_key {
            Some(key) => Some(Self::Fields(key)),
            None if is_debounced => Some(Self::SameForAll),
            None => None,
        }
    }

    /// Returns the `key_hash` of the event's delivery to a subscription. `event` must not be
    /// masked.
    pub fn hash(&self, subscription_id: &str, event: &Document) -> Option<Uuid> {
        match self {
            Self::Fields(key) => key.hash(subscription_id, event),
            // `Fields` never yields an empty key, so this hash cannot collide with one from before
            // a change of the rule.
            Self::SameForAll => hash_value(subscription_id, ""),
        }
    }
}

/// The ordering keys of a source's newest 500 events.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct KeyPreview {
    /// The events that were read and match the subscription's filter.
    pub checked: i64,
    /// How many of them have a key.
    pub with_key: i64,
    /// The number of different keys. Null if one is a credential.
    pub different: Option<i64>,
    /// The fields that give none of these events a key.
    pub missing: Vec<String>,
}

impl KeyPreview {
    /// Returns a warning for each field that is probably misspelled.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        // Without events, a missing field proves nothing.
        let suspects: &[String] = if self.checked > 0 { &self.missing } else { &[] };

        suspects.iter().map(|name| {
            format!(
                "no recent event has a key in `{name}`; check the field, because events without \
                 a key are not ordered"
            )
        })
    }
}

impl std::fmt::Display for KeyPreview {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            checked, with_key, ..
        } = self;
        let different = match self.different {
            Some(1) if *with_key > 1 => " (all the same one)".to_owned(),
            Some(count @ 2..) => format!(" ({count} different ones)"),
            _ => String::new(),
        };

        match (checked, with_key) {
            (0, _) => f.write_str("There are no events yet on which to try the ordering key."),
            (1, 0) => f.write_str("The last event has no key."),
            (1, _) => f.write_str("The last event has a key."),
            (_, 1) => write!(f, "1 of the last {checked} events has a key."),
            _ => write!(
                f,
                "{with_key} of the last {checked} events have a key{different}."
            ),
        }
    }
}

/// A failing delivery for which others with the same ordering key wait. With `debounce`, also
/// one that has replaced a failing delivery, and may soon be replaced itself.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct BlockedKey {
    /// Retrying it successfully or cancelling it frees the key.
    pub delivery_id: DeliveryId,
    /// The sequence of its event.
    pub sequence: i64,
    /// Since when the delivery, or those that it has replaced, have been failing.
    pub failing_since: Timestamp,
    /// The deliveries that wait for it, counted up to 1,000. Usually 0 with `debounce`.
    pub waiting: i64,
    /// The value of the key, read from the event and shortened. Null if it is a credential, or if
    /// the event cannot be read.
    #[serde(default)]
    pub key: Option<String>,
}
