//! Ordering keys as users see them. A key is part of its event, so a credential stays masked.

use super::store::status;
use crate::event_log::filter_input;
use crate::event_log::schemes::Schemes;
use crate::event_log::store::events;
use hooks_core::db::{Connection, StoreError, unless_locked};
use hooks_core::event::Event;
use hooks_core::event::delivery::DeliveryId;
use hooks_filter::Document;
use hooks_inspector_api::push::Subscription;
use hooks_push_api::{BlockedKey, OrderingKey};
use hooks_verify::Locations;

/// The largest body whose ordering key is shown. An open page reads the body every two seconds.
const MAX_KEY_BODY_BYTES: i64 = 256 * 1024;
/// How many characters of a key are shown. More do not fit into a sentence.
const MAX_KEY_CHARS: usize = 80;

/// Lists up to 20 blocked keys with their values.
///
/// # Errors
/// If a statement fails.
pub async fn blocked_keys(
    db: &Connection,
    schemes: &Schemes,
    subscription: &Subscription,
) -> Result<Vec<BlockedKey>, StoreError> {
    let mut keys = status::blocked_keys(db, subscription).await?;
    for blocked in &mut keys {
        blocked.key = key_of_delivery(db, schemes, &blocked.delivery_id).await?;
    }
    Ok(keys)
}

/// Reads a delivery's key from its event, escaped and shortened. None if it is not visible, if its
/// partition is locked, or if a changed setting now gives another one.
///
/// # Errors
/// If a statement fails.
pub async fn key_of_delivery(
    db: &Connection,
    schemes: &Schemes,
    id: &DeliveryId,
) -> Result<Option<String>, StoreError> {
    let Some(delivery) = status::keyed_delivery(db, id).await? else {
        return Ok(None);
    };
    let read = events::show(db, &delivery.source, delivery.sequence, MAX_KEY_BODY_BYTES);
    let event = unless_locked(db, read).await?;
    let Some((event, _)) = event else {
        return Ok(None);
    };

    let key = OrderingKey::from(delivery.ordering_key);
    let locations = schemes.locations(&delivery.source);
    let task = tokio::task::spawn_blocking(move || {
        let document = Document::event(&filter_input(&event));
        if key.hash(&delivery.subscription_id, &document) != delivery.key_hash {
            return None;
        }
        visible_key(&key, &event, &document, &locations)
    });

    let value = task.await.unwrap_or_default();
    Ok(value.as_deref().map(fit_into_sentence))
}

/// Shortens a part of an event, and escapes invisible characters and the backticks that would end a
/// quotation.
pub fn fit_into_sentence(value: &str) -> String {
    let mut characters = value.chars();
    let mut text = String::new();
    for character in characters.by_ref().take(MAX_KEY_CHARS) {
        match character {
            '"' | '\'' => text.push(character),
            '`' => text.extend(character.escape_unicode()),
            _ => text.extend(character.escape_debug()),
        }
    }

    if characters.next().is_some() {
        text.push('…');
    }
    text
}

/// Returns the ordering key of an event, unless it has none or the key contains a credential.
///
/// `document` is the parsed form of `event`.
pub fn visible_key(
    key: &OrderingKey,
    event: &Event,
    document: &Document,
    locations: &Locations,
) -> Option<String> {
    let (field, value) = key.find(document)?;

    let is_visible = match field.path() {
        [first, names @ ..] if first == "body" => {
            let credentials = locations.credential_fields();
            !credentials.contains("") && !names.iter().any(|name| credentials.contains(name))
        }
        _ => {
            // The key is no credential if masking the request leaves it unchanged.
            let target = locations.masked_target(&event.target);
            let headers = locations.masked_headers(&event.target, &event.headers);
            let masked = hooks_filter::EventParts {
                target: target.as_bytes(),
                headers: &headers,
                ..filter_input(event)
            };
            field
                .values(&Document::event(&masked))
                .any(|shown| shown == value)
        }
    };

    if !is_visible {
        return None;
    }
    Some(value.into_owned())
}
