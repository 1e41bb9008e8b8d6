//! Summarizes an event in a few words, such as its customer and amount. The `summary` of a preset
//! in `presets.json` says which fields to use.

use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// The maximum number of characters shown for one value. That is enough for most ids and titles.
const MAX_CHARACTERS: usize = 80;

/// The currencies of ISO 4217 that have no decimals. Most have two.
const NO_DECIMALS: [&str; 17] = [
    "BIF", "CLP", "DJF", "GNF", "ISK", "JPY", "KMF", "KRW", "PYG", "RWF", "UGX", "UYI", "VND",
    "VUV", "XAF", "XOF", "XPF",
];
const THREE_DECIMALS: [&str; 7] = ["BHD", "IQD", "JOD", "KWD", "LYD", "OMR", "TND"];

/// The fields that describe a provider's events, as JSON pointers. None may hold a credential.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SummaryFields {
    /// The field that completes the event type, as `opened` completes `pull_request`.
    action: Option<String>,
    /// The values to show. Each has a list of alternatives, and the first alternative whose fields
    /// are all present is used.
    facts: Vec<Vec<FactTemplate>>,
    /// For event types that concern only part of their object's amount, such as a refund, these
    /// alternatives replace the last entry of `facts`. If none of them is present, no amount is
    /// shown.
    #[serde(default)]
    amount_by_type: BTreeMap<String, Vec<FactTemplate>>,
    /// The currencies for which the provider differs from ISO 4217, each with its number of
    /// decimals.
    #[serde(default)]
    decimals: BTreeMap<String, u8>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum FactTemplate {
    /// Text with pointers in braces: `{/repository/full_name} #{/issue/number}`.
    Text(String),
    /// A whole number in the currency's smallest unit, and the currency's code.
    Money {
        amount: String,
        currency: String,
        /// If `amount` is a running total, this points to the total before the event, which is
        /// subtracted.
        previous: Option<String>,
    },
}

/// What one event is about. The texts come from its body, so they are untrusted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventSummary {
    /// What happened, such as `opened`.
    pub action: Option<String>,
    /// The values that identify the event for a user, such as `cus_123` and `25.99 EUR`.
    pub facts: Vec<String>,
}

impl SummaryFields {
    /// Summarizes a body. Leaves out what the body does not have.
    pub fn read(&self, event_type: Option<&str>, body: &Value) -> EventSummary {
        let action = self
            .action
            .as_ref()
            .and_then(|pointer| text_at(body, pointer));

        let mut wanted: Vec<&Vec<FactTemplate>> = self.facts.iter().collect();
        if let Some(amount) = event_type.and_then(|name| self.amount_by_type.get(name)) {
            wanted.pop();
            wanted.push(amount);
        }

        let mut facts = Vec::new();
        for alternatives in wanted {
            facts.extend(alternatives.iter().find_map(|fact| self.fact(fact, body)));
        }

        EventSummary { action, facts }
    }

    fn fact(&self, fact: &FactTemplate, body: &Value) -> Option<String> {
        match fact {
            FactTemplate::Text(template) => fill(template, body),
            FactTemplate::Money {
                amount,
                currency,
                previous,
            } => {
                let mut minor_units: i64 = text_at(body, amount)?.parse().ok()?;
                if let Some(previous) = previous {
                    let before = text_at(body, previous)?.parse().ok()?;
                    minor_units = minor_units.checked_sub(before)?;
                }

                let currency = text_at(body, currency)?.to_ascii_uppercase();
                let amount = decimal(minor_units, self.decimals_of(&currency));
                Some(format!("{amount} {currency}"))
            }
        }
    }

    fn decimals_of(&self, currency: &str) -> u8 {
        match self.decimals.get(currency) {
            Some(decimals) => *decimals,
            None if NO_DECIMALS.contains(&currency) => 0,
            None if THREE_DECIMALS.contains(&currency) => 3,
            None => 2,
        }
    }
}

/// Replaces the pointers in a template with their values. `None` if one has no value.
fn fill(template: &str, body: &Value) -> Option<String> {
    let mut pieces = template.split('{');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let (pointer, after) = piece.split_once('}')?;
        text.push_str(&text_at(body, pointer)?);
        text.push_str(after);
    }
    Some(text)
}

/// Reads a number or a non-empty string, and shortens it to [`MAX_CHARACTERS`].
fn text_at(body: &Value, pointer: &str) -> Option<String> {
    match body.pointer(pointer)? {
        Value::Number(number) => Some(number.to_string()),
        Value::String(text) if !text.is_empty() => {
            Some(match text.char_indices().nth(MAX_CHARACTERS) {
                Some((end, _)) => format!("{}…", &text[..end]),
                None => text.clone(),
            })
        }
        _ => None,
    }
}

/// Formats an amount in a currency's smallest unit: `2599` with two decimals is `25.99`.
fn decimal(amount: i64, decimals: u8) -> String {
    let decimals = usize::from(decimals);
    let digits = format!("{:0width$}", amount.unsigned_abs(), width = decimals + 1);
    let (whole, fraction) = digits.split_at(digits.len() - decimals);

    let sign = if amount < 0 { "-" } else { "" };
    let point = if decimals > 0 { "." } else { "" };
    format!("{sign}{whole}{point}{fraction}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mask::credentials::is_sensitive_field;
    use crate::{credentials, preset, presets};
    use serde_json::json;

    fn read(name: &str, body: &Value) -> EventSummary {
        preset(name)
            .and_then(|preset| preset.summary)
            .expect("a summary")
            .read(body["type"].as_str(), body)
    }

    #[test]
    fn first_complete_alternative_counts() {
        let mut body = json!({"action": "opened", "repository": {"full_name": "acme/shop"}});
        assert_eq!(read("github", &body).facts, ["acme/shop"]);

        body["pull_request"] = json!({"number": 12});
        let summary = read("github", &body);
        assert_eq!(
            summary,
            EventSummary {
                action: Some("opened".into()),
                facts: vec!["acme/shop #12".into()]
            }
        );

        assert_eq!(
            read("github", &json!([{"action": {}}])),
            EventSummary::default()
        );
    }

    #[test]
    fn amounts_have_the_decimals_of_their_currency() {
        for (amount, currency, shown) in [
            (2599, "eur", "25.99 EUR"),
            (5, "usd", "0.05 USD"),
            (-50, "usd", "-0.50 USD"),
            (2599, "jpy", "2599 JPY"),
            (2590, "kwd", "2.590 KWD"),
            (500, "isk", "5.00 ISK"),
            (i64::MIN, "krw", "-9223372036854775808 KRW"),
        ] {
            let object =
                json!({"customer": "cus_123", "amount_paid": amount, "currency": currency});

            assert_eq!(
                read("stripe", &json!({"data": {"object": object}})).facts,
                ["cus_123", shown]
            );
        }
    }

    #[test]
    fn refund_shows_its_own_amount() {
        let charge = json!({"amount": 98988, "amount_refunded": 500, "currency": "usd"});
        let mut body = json!({"type": "charge.refunded", "data": {"object": charge}});
        assert_eq!(read("stripe", &body).facts, ["5.00 USD"]);

        body["data"]["previous_attributes"] = json!({"amount_refunded": 200});
        assert_eq!(read("stripe", &body).facts, ["3.00 USD"]);

        body["type"] = json!("charge.updated");
        assert_eq!(read("stripe", &body).facts, ["989.88 USD"]);
    }

    #[test]
    fn whole_amount_does_not_stand_in_for_a_part() {
        let charge = json!({"amount": 900, "amount_captured": 500, "currency": "usd"});
        let capture = json!({"type": "charge.captured", "data": {"object": charge}});
        assert_eq!(read("stripe", &capture).facts, ["5.00 USD"]);

        let entity = |amount: i64| json!({"entity": {"amount": amount, "currency": "INR"}});
        let dispute = json!({"payload": {"payment": entity(900), "dispute": entity(500)}});
        assert_eq!(read("razorpay", &dispute).facts, ["5.00 INR"]);

        let order = json!({"id": "o1", "total_amount": 900, "currency": "usd"});
        let refund = json!({"type": "order.refunded", "data": order});
        for name in ["polar", "polar_legacy"] {
            assert_eq!(read(name, &refund).facts, ["o1"]);
        }
    }

    #[test]
    fn long_values_are_shortened() {
        let summary = read("github", &json!({"action": "é".repeat(500)}));

        assert_eq!(summary.action, Some("é".repeat(MAX_CHARACTERS) + "…"));
    }

    fn pointers(fact: &FactTemplate) -> Vec<&str> {
        match fact {
            FactTemplate::Text(template) => template.split(['{', '}']).skip(1).step_by(2).collect(),
            FactTemplate::Money {
                amount,
                currency,
                previous,
            } => [amount, currency]
                .into_iter()
                .chain(previous)
                .map(String::as_str)
                .collect(),
        }
    }

    #[test]
    fn no_preset_shows_a_credential() {
        for preset in presets() {
            let Some(fields) = preset.summary else {
                continue;
            };
            let hidden = credentials(&json!(preset.name));

            let facts = fields.facts.iter().chain(fields.amount_by_type.values());
            let fact_pointers = facts.flatten().flat_map(pointers);
            for pointer in fact_pointers.chain(fields.action.as_deref()) {
                let name = pointer.rsplit('/').next();
                let is_credential = hidden
                    .iter()
                    .any(|place| place.rsplit(['/', ':']).next() == name);
                assert!(
                    pointer.starts_with('/') && !is_sensitive_field(pointer) && !is_credential,
                    "{pointer}"
                );
            }
        }
    }
}
