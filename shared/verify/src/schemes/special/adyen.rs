//! Adyen payments: each item in the body has an HMAC of eight of its fields.

use crate::SignError;
use crate::handshake::OpenTexts;
use crate::keys::algorithm::any_mac;
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::keys::spec::KeySpec;
use crate::message::{Message, Signed, first};
use crate::request::View;
use crate::schemes::check::{Check, Context, Coverage};
use crate::verdict::Rejection;
use serde_json::{Map, Value};
use subtle::Choice;
use time::{Duration, OffsetDateTime};

/// The signed fields in their order. They are joined by colons; a missing one is empty.
const SIGNED: [&str; 8] = [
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

pub(super) fn compile(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let keys = context.keys(&KeySpec::hex(), |key| Ok(MacKey::new(Hash::Sha256, &key)));
    Some(Box::new(Adyen { keys }))
}

fn items(body: &Value) -> Vec<&Value> {
    let list = body.get("notificationItems").and_then(Value::as_array);
    list.into_iter().flatten().map(|item| item.get("NotificationRequestItem").unwrap_or(item)).collect()
}

fn text(item: &Value, pointer: &str) -> String {
    match item.pointer(pointer) {
        Some(Value::String(text)) => text.clone(),
        Some(Value::Null) | None => String::new(),
        Some(other) => other.to_string(),
    }
}

fn signed_text(item: &Value) -> String {
    SIGNED.map(|pointer| text(item, pointer)).join(":")
}

fn signature(item: &Value) -> Option<&str> {
    item.pointer(SIGNATURE).and_then(Value::as_str).filter(|text| !text.is_empty())
}

impl Adyen {
    fn item_matches(&self, item: &Value) -> Choice {
        let offered = signature(item).and_then(|text| Encoding::Base64.decode(text.as_bytes()));
        any_mac(&self.keys, offered.as_slice(), signed_text(item).as_bytes())
    }
}

impl Check for Adyen {
    fn present(&self, view: &View<'_>) -> Result<bool, Rejection> {
        Ok(view.json().is_some_and(|body| items(body).into_iter().any(|item| signature(item).is_some())))
    }

    fn credential_name(&self) -> String {
        "additionalData.hmacSignature of the items".into()
    }

    fn prove(&self, view: &View<'_>, _now: OffsetDateTime) -> Result<Option<Duration>, Rejection> {
        if !self.present(view)? {
            return Err(Rejection::missing(self.credential_name()));
        }
        let items = view.json().map(items).unwrap_or_default();
        let all = items.into_iter().fold(Choice::from(1), |all, item| all & self.item_matches(item));
        Rejection::check(all.into(), "an item's signature does not match")?;
        Ok(None)
    }

    fn signs_any_of(&self, open: &OpenTexts, view: &View<'_>) -> bool {
        let items = view.json().map(items).unwrap_or_default();
        items.into_iter().any(|item| open.contains(|sink| sink(signed_text(item).as_bytes())))
    }

    fn sign(&self, message: &Message<'_>, changes: &mut Signed) -> Result<(), SignError> {
        use SignError::UnsupportedBody;
        let mut body: Value =
            serde_json::from_slice(message.body).map_err(|_| UnsupportedBody("the body is not JSON"))?;
        let list = body.get_mut("notificationItems").and_then(Value::as_array_mut);
        for item in list
            .filter(|list| !list.is_empty())
            .ok_or(UnsupportedBody("the body has no notificationItems"))?
        {
            let item = item
                .get_mut("NotificationRequestItem")
                .ok_or(UnsupportedBody("an item has no NotificationRequestItem"))?;
            let digest = Encoding::Base64.encode(&first(&self.keys)?.digest(signed_text(item).as_bytes()));
            let item = item.as_object_mut().ok_or(UnsupportedBody("an item is not an object"))?;
            let data = item.entry("additionalData").or_insert_with(|| Value::Object(Map::new()));
            let data = data.as_object_mut().ok_or(UnsupportedBody("additionalData is not an object"))?;
            data.insert("hmacSignature".into(), Value::from(digest));
        }
        changes.body = Some(body.to_string().into_bytes());
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("HMAC-SHA256 of eight fields in {}", self.credential_name()),
            exposed: Some("only eight fields of each item are protected by Adyen's signature"),
            time: false,
        }
    }
}
