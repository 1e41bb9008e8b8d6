//! Formats the *facts* of an event's title, which say what the event is about, such as `cus_123`
//! and `25.99 EUR`.

use crate::ui::wording::grouped;
use maud::{Html, html};

/// Formats a fact for a page. An amount of money gets thousands separators.
pub fn readable_fact(fact: &str) -> String {
    match Amount::parse(fact) {
        Some(Amount { number, currency }) => format!("{number} {currency}"),
        None => fact.to_owned(),
    }
}

/// A title's facts, split into the two columns of a list's row.
#[derive(Debug)]
pub struct FactColumns {
    /// All facts except the amount.
    pub about: String,
    /// The last fact if it is a sum of money, and otherwise empty.
    pub amount: Html,
}

impl FactColumns {
    pub fn of(facts: &[String]) -> Self {
        let amount = facts.last().and_then(|fact| Amount::parse(fact));
        let others = &facts[..facts.len() - usize::from(amount.is_some())];

        Self {
            about: others.join(" · "),
            amount: html! { @if let Some(Amount { number, currency }) = amount {
                " " span.amount { (number) " " small { (currency) } }
            } },
        }
    }
}

/// A sum of money, which gets its own column.
#[derive(Debug, PartialEq, Eq)]
struct Amount<'a> {
    number: String,
    currency: &'a str,
}

impl<'a> Amount<'a> {
    /// Reads a fact such as `1190.00 USD`, and groups its digits.
    fn parse(fact: &'a str) -> Option<Self> {
        let (number, currency) = fact.split_once(' ')?;
        let (whole, decimals) = number.split_at(number.find('.').unwrap_or(number.len()));

        let is_currency = currency.len() == 3 && currency.bytes().all(|c| c.is_ascii_uppercase());
        if !is_currency || !decimals.bytes().skip(1).all(|c| c.is_ascii_digit()) {
            return None;
        }

        let sign = if whole.starts_with('-') { "-" } else { "" };
        let whole = grouped(whole.parse::<i64>().ok()?.checked_abs()?);
        Some(Self {
            number: format!("{sign}{whole}{decimals}"),
            currency,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_money_is_an_amount() {
        let number = |fact| Amount::parse(fact).map(|amount| amount.number);

        assert_eq!(number("1190.00 USD").as_deref(), Some("1,190.00"));
        assert_eq!(number("-0.50 EUR").as_deref(), Some("-0.50"));
        assert_eq!(number("4900 JPY").as_deref(), Some("4,900"));
        for fact in ["acme/shop #12", "12 eur", "1.x USD", "cus_123"] {
            assert_eq!(number(fact), None, "{fact}");
        }
    }
}
