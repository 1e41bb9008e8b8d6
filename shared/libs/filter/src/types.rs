//! Finds the event types that a filter asks for, to point out those that can never arrive.

use crate::condition::{Condition, Literal, ValueTest};
use crate::scalar::Scalar;

/// A type that a filter asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
pub(crate) enum WantedType<'a> {
    #[display("{_0}")]
    Exact(&'a str),
    #[display("{_0}*")]
    Prefix(&'a str),
}

impl WantedType<'_> {
    pub fn matches(self, event_type: &str) -> bool {
        match self {
            Self::Exact(name) => event_type == name,
            Self::Prefix(prefix) => event_type.starts_with(prefix),
        }
    }
}

/// The event types that a filter's conditions on `type` ask for. Types in a negation are left out.
/// The filter's limit of 16 levels bounds the recursion.
pub(crate) fn wanted(condition: &Condition) -> Vec<WantedType<'_>> {
    match condition {
        Condition::Object(members, others) => {
            let on_type = members.iter().filter(|member| member.name == "type");
            on_type
                .flat_map(|member| values(&member.condition))
                .chain(others.iter().flat_map(wanted))
                .collect()
        }
        Condition::All(parts) | Condition::Any(parts) => parts.iter().flat_map(wanted).collect(),
        Condition::Value(_) | Condition::Array(_) | Condition::Exists(_) | Condition::Not(_) => {
            Vec::new()
        }
    }
}

fn values(condition: &Condition) -> Vec<WantedType<'_>> {
    match condition {
        Condition::Value(tests) => tests.iter().flat_map(values_of_test).collect(),
        Condition::All(parts) | Condition::Any(parts) => parts.iter().flat_map(values).collect(),
        Condition::Object(..) | Condition::Array(_) | Condition::Exists(_) | Condition::Not(_) => {
            Vec::new()
        }
    }
}

fn values_of_test(test: &ValueTest) -> Vec<WantedType<'_>> {
    match test {
        ValueTest::Equals(Literal::Scalar(scalar)) => Vec::from_iter(exact(scalar)),
        ValueTest::OneOf(scalars) => scalars.iter().filter_map(exact).collect(),
        ValueTest::StartsWith(prefixes) => prefixes
            .iter()
            .map(|text| WantedType::Prefix(text))
            .collect(),
        _ => Vec::new(),
    }
}

fn exact<'a>(scalar: &'a Scalar<'_>) -> Option<WantedType<'a>> {
    as_text(scalar).map(WantedType::Exact)
}

pub(crate) fn as_text<'a>(scalar: &'a Scalar<'_>) -> Option<&'a str> {
    match scalar {
        Scalar::String(bytes) => std::str::from_utf8(bytes).ok(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::Filter;

    #[test]
    fn only_wanted_types_can_be_missing() {
        let sent = ["invoice.paid".to_owned(), "charge.failed".to_owned()];

        for (filter, missing) in [
            ("type=invoice.paid", ""),
            ("type=invoice.payed amount>1", "invoice.payed"),
            (
                r#"{"type": {"$in": ["charge.failed", "payout.paid"]}}"#,
                "payout.paid",
            ),
            (
                r#"{"$or": [{"type": "a"}, {"type": "charge.failed"}]}"#,
                "a",
            ),
            ("type^=invoice.", ""),
            ("type^=payout.", "payout.*"),
            ("type!=payout.paid", ""),
            ("body.type=payout.paid", ""),
        ] {
            let found = Filter::read(filter).expect(filter).types_outside(&sent);
            assert_eq!(found.join(" "), missing, "{filter}");
        }
    }
}
