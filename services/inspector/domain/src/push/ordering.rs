//! Shows the values of ordering keys to users. A key's value comes from an event, so it is hidden
//! if it contains a credential.

use super::store::status;
use crate::event_log::filter_input;
use crate::event_log::schemes::Schemes;
use crate::event_log::store::events;
use hooks_core::event::Event;
use hooks_core::event::delivery::DeliveryId;
use hooks_filter::Document;
use hooks_inspector_api::push::Subscription;
use hooks_postgres::{Connection, StoreError, unless_locked};
use hooks_push_api::{BlockedKey, OrderingKey};
use hooks_verify::Locations;

/// The maximum body size of an event whose ordering key is shown. It is limited because a page that
/// shows the key reads the body again every two seconds.
const MAX_KEY_BODY_BYTES: i64 = 256 * 1024;
/// The maximum length at which a key is shown, so that it fits into a sentence.
const MAX_KEY_CHARS: usize = 80;

/// Lists up to 20 ordering keys whose deliveries wait behind a failing one, with the keys' values.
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

/// Reads a delivery's ordering key from its event, escaped and shortened. Returns None if the key
/// contains a credential, if the event's partition is locked, or if the setting `ordering_key` has
/// changed and now yields a different key.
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

/// Prepares a value from an event for quoting in a sentence. Shortens it, and escapes invisible
/// characters as well as backticks, which would end the quotation.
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
            // The key contains no credential if masking the request leaves the key unchanged.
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
