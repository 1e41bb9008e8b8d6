//! Adyen payments: each item in the body has an HMAC of eight of its fields.

use crate::SignError;
use crate::SignError::UnsupportedBody;
use crate::handshake::OpenTexts;
use crate::keys::algorithm::any_mac_matches;
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeySpec;
use crate::message::{Message, SigningChanges, signing_key};
use crate::request::RequestView;
use crate::request::edit::{self, BodyEdit};
use crate::request::json::Json;
use crate::schemes::check::{Check, CompileContext, Coverage};
use crate::verdict::Rejection;
use serde_json::{Map, Value};
use std::borrow::Cow;
use time::{Duration, OffsetDateTime};

/// The signed fields in their order. They are joined by colons; a missing one is empty.
const SIGNED_FIELDS: [&str; 8] = [
    "/pspReference",
    "/originalReference",
    "/merchantAccountCode",
    "/merchantReference",
    "/amount/value",
    "/amount/currency",
    "/eventCode",
    "/success",
];
const SIGNATURE: &str = "/additionalData/hmacSignature";

#[derive(Debug)]
struct Adyen {
    keys: Vec<MacKey>,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let keys = context.keys(&KeySpec::hex(), |key| Ok(MacKey::new(Hash::Sha256, &key)));
    Some(Box::new(Adyen { keys }))
}

/// Visits the items of a notification.
fn for_each_item<'t>(view: &RequestView<'t>, mut visit: impl FnMut(Json<'t>)) {
    if let Some(list) = view.json().and_then(|body| body.get("notificationItems")) {
        list.for_each_item(|item| visit(item.get("NotificationRequestItem").unwrap_or(item)));
    }
}

fn field<'t>(item: Json<'t>, pointer: &str) -> Option<Json<'t>> {
    item.at(pointer.split('/').skip(1))
}

fn signed_text(item: Json<'_>) -> String {
    SIGNED_FIELDS
        .map(|pointer| signed_value(item, pointer))
        .join(":")
}

/// A field as Adyen signs it: a string without its quotes, and anything else as it is written.
fn signed_value<'t>(item: Json<'t>, pointer: &str) -> Cow<'t, str> {
    match field(item, pointer) {
        Some(value) if value.as_written() != "null" => {
            value.text().unwrap_or(value.as_written().into())
        }
        _ => Cow::default(),
    }
}

fn signature(item: Json<'_>) -> Option<Cow<'_, str>> {
    field(item, SIGNATURE)?
        .text()
        .filter(|text| !text.is_empty())
}

impl Adyen {
    fn item_matches(&self, item: Json<'_>) -> bool {
        let offered = signature(item).and_then(|text| Encoding::Base64.decode(text.as_bytes()));
        any_mac_matches(&self.keys, offered.as_slice(), signed_text(item).as_bytes()).into()
    }

    /// Replaces the signature of each item and keeps all other bytes. `None` if an item has none.
    fn replace_signatures(&self, message: &Message<'_>) -> Option<Vec<u8>> {
        let key = signing_key(&self.keys).ok()?;
        let mut items = Vec::new();
        for_each_item(&message.view(), |item| items.push(item));

        let mut edits: Vec<BodyEdit<'_>> = Vec::new();
        for item in items {
            let old = field(item, SIGNATURE)?.as_written();
            let digest = Encoding::Base64.encode(&key.digest(signed_text(item).as_bytes()));
            edits.push((old.as_bytes(), Value::from(digest).to_string()));
        }
        edit::apply(message.body, &edits)
    }

    /// Adds the signature to one entry of `notificationItems`.
    fn sign_item(&self, entry: &mut Value) -> Result<(), SignError> {
        let item = entry
            .get_mut("NotificationRequestItem")
            .ok_or(UnsupportedBody("an item has no NotificationRequestItem"))?;

        let text = Json::parse(item.to_string().as_bytes())
            .map(signed_text)
            .unwrap_or_default();
        let digest = Encoding::Base64.encode(&signing_key(&self.keys)?.digest(text.as_bytes()));

        let members = item
            .as_object_mut()
            .ok_or(UnsupportedBody("an item is not an object"))?;
        let additional_data = members
            .entry("additionalData")
            .or_insert_with(|| Value::Object(Map::new()))
            .as_object_mut()
            .ok_or(UnsupportedBody("additionalData is not an object"))?;
        additional_data.insert("hmacSignature".into(), Value::from(digest));
        Ok(())
    }
}

impl Check for Adyen {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        view.expect_short_body()?;

        let mut is_present = false;
        for_each_item(view, |item| {
            is_present = is_present || signature(item).is_some()
        });
        Ok(is_present)
    }

    fn credential_name(&self) -> String {
        "additionalData.hmacSignature of the items".into()
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        if !self.is_present(view)? {
            return Err(Rejection::missing(self.credential_name()));
        }

        let mut all_match = true;
        for_each_item(view, |item| {
            all_match = all_match && self.item_matches(item)
        });
        Rejection::check(all_match, "an item's signature does not match")?;
        Ok(None)
    }

    fn covers_open_text(&self, open: &OpenTexts, view: &RequestView<'_>) -> bool {
        let mut is_open = false;
        for_each_item(view, |item| {
            is_open |= open.contains(|sink| sink(signed_text(item).as_bytes()))
        });
        is_open
    }

    fn sign(&self, message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        if let Some(body) = self.replace_signatures(message) {
            changes.body = Some(body);
            return Ok(());
        }

        let mut body: Value = serde_json::from_slice(message.body)
            .map_err(|_| UnsupportedBody("the body is not JSON"))?;
        let entries = body
            .get_mut("notificationItems")
            .and_then(Value::as_array_mut)
            .filter(|list| !list.is_empty())
            .ok_or(UnsupportedBody("the body has no notificationItems"))?;

        for entry in entries {
            self.sign_item(entry)?;
        }

        changes.body = Some(body.to_string().into_bytes());
        Ok(())
    }

    /// The id is `pspReference`.
    fn signs_own_id(&self) -> bool {
        true
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("HMAC-SHA256 of eight fields in {}", self.credential_name()),
            body_warning: Some("only eight fields of each item are protected by Adyen's signature"),
            covers_time: false,
        }
    }
}
