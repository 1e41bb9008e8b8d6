//! The events of a run. Everything about an event follows from its number, so consumers can check
//! it without a copy.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng};
use serde_json::json;
use std::sync::LazyLock;

/// A managed source with nine tenths of the events.
pub const SHOP: &str = "shop";
/// A source of `hooks.yaml`, whose rate an ordered subscription can follow.
pub const BILLING: &str = "billing";

/// The number of different lists of items. It is prime, so that every filter sees all of them.
const LISTS: u64 = 61;

/// An event that the provider sends, identified by its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SoakEvent(pub u64);

impl SoakEvent {
    pub fn from_id(id: &str) -> Option<Self> {
        id.strip_prefix("evt-")?.parse().ok().map(Self)
    }

    pub fn id(self) -> String {
        format!("evt-{}", self.0)
    }

    pub fn source(self) -> &'static str {
        if self.0.is_multiple_of(10) {
            BILLING
        } else {
            SHOP
        }
    }

    pub fn is_refund(self) -> bool {
        self.0 % 20 == 1
    }

    /// The ordering key. Three events in a row have the same one, as those of a checkout do.
    pub fn customer(self) -> u64 {
        self.0 / 3 % 200
    }

    /// The amount of the order, from 0 to 999.
    pub fn amount(self) -> u64 {
        self.0 * 37 % 1000
    }

    pub fn item_count(self) -> u64 {
        item_count(self.0 % LISTS)
    }

    /// JSON of 5 to 15 KB, 10 KB on average. The spaces would not survive parsing and writing it
    /// again.
    pub fn body(self) -> Vec<u8> {
        static ITEMS: LazyLock<Vec<String>> = LazyLock::new(|| (0..LISTS).map(items).collect());

        let kind = if self.is_refund() {
            "order.refunded"
        } else {
            "order.paid"
        };

        let number = self.0;
        let amount = self.amount();
        let items = &ITEMS[(self.0 % LISTS) as usize];
        let customer = self.customer();
        format!(
            "{{\"type\": \"{kind}\",  \"number\": {number}, \"customer\": {customer}, \
             \"amount\": {amount}, \"items\": {items}}}"
        )
        .into_bytes()
    }
}

fn item_count(list: u64) -> u64 {
    20 + list * 2 / 3
}

/// Items of about 250 bytes. Their random ids keep PostgreSQL from compressing them better than
/// real events.
fn items(list: u64) -> String {
    let mut random = StdRng::seed_from_u64(list);
    let items = (0..item_count(list)).map(|_| item(&mut random));
    serde_json::Value::from_iter(items).to_string()
}

fn item(random: &mut StdRng) -> serde_json::Value {
    let sku = hex::encode(random.random::<[u8; 8]>());
    json!({
        "id": hex::encode(random.random::<[u8; 20]>()),
        "sku": sku,
        "url": format!("https://shop.example.com/products/{sku}"),
        "title": "Crème brûlée torch, stainless steel",
        "price": random.random_range(100..100_000),
        "currency": "eur",
        "quantity": random.random_range(1..10),
        "taxable": true,
    })
}

/// The signing secret after this many rotations.
pub fn secret(rotations: usize) -> String {
    format!("whsec_{}", STANDARD.encode(format!("{rotations:032}")))
}
