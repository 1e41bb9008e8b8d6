//! Rewrites a filter so that its negations also match events that lack the field.
//!
//! `app!=other` matches only events that have a field `app`. To exclude one app and match all other
//! events, the `$not` must be at the top: `{"$not": {"body": {"app": "other"}}}`.

use crate::filter::Filter;
use crate::json::{Json, Node};

impl Filter {
    /// The same filter with its negations moved to the top. None if no field has a negation.
    pub fn allowing_missing_fields(&self) -> Option<Self> {
        let json = Json::parse(self.to_string().into()).ok()?;
        let SplitCondition { kept, negated } = split(json.root(), false);

        let unwanted = match negated.as_slice() {
            [] => return None,
            [only] => only.clone(),
            several => format!(r#"{{"$or":[{}]}}"#, several.join(",")),
        };
        let negation = format!(r#"{{"$not":{unwanted}}}"#);

        let text = match kept {
            Some(kept) => format!(r#"{{"$and":[{kept},{negation}]}}"#),
            None => negation,
        };
        Self::parse(&text).ok()
    }
}

/// A condition split into its negations and the rest, each as JSON.
struct SplitCondition {
    /// What remains without the negations, if anything.
    kept: Option<String>,
    /// What each negation rules out.
    negated: Vec<String>,
}

/// Takes the negations out of a condition on a field, or on the event as a whole. The filter's
/// limit of 16 levels bounds the recursion.
fn split(condition: Node<'_>, is_field: bool) -> SplitCondition {
    let mut kept = Vec::new();
    let mut negated = Vec::new();

    for (name, part) in condition.members() {
        let name = String::from_utf8_lossy(&name);
        let key = serde_json::Value::from(&*name);

        match &*name {
            "$neq" if is_field => negated.push(format!(r#"{{"$eq":{part}}}"#)),
            "$nin" if is_field => negated.push(format!(r#"{{"$in":{part}}}"#)),
            "$not" if is_field => negated.push(part.to_string()),
            _ if name.starts_with('$') || !part.is_object() => kept.push(format!("{key}:{part}")),
            _ => {
                let inner = split(part, true);
                kept.extend(inner.kept.map(|rest| format!("{key}:{rest}")));
                negated.extend(inner.negated.iter().map(|rest| format!("{{{key}:{rest}}}")));
            }
        }
    }

    let has_rest = !kept.is_empty() || negated.is_empty();
    SplitCondition {
        kept: has_rest.then(|| format!("{{{}}}", kept.join(","))),
        negated,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn negations_move_to_the_top_and_other_conditions_stay() {
        for (text, expected) in [
            (
                "a.b!=x",
                Some(r#"{"$not":{"body":{"a":{"b":{"$eq":"x"}}}}}"#),
            ),
            (
                "type=t n>1 a!=2",
                Some(
                    r#"{"$and":[{"type":"t","body":{"n":{"$gt":1}}},{"$not":{"body":{"a":{"$in":[2,"2"]}}}}]}"#,
                ),
            ),
            (
                r#"{"body": {"a": {"$not": 1}, "b": {"$neq": 2}}}"#,
                Some(r#"{"$not":{"$or":[{"body":{"a":1}},{"body":{"b":{"$eq":2}}}]}}"#),
            ),
            ("a=x", None),
            (r#"{"$not": {"body": {"a": 1}}}"#, None),
        ] {
            let lenient = Filter::read(text).expect(text).allowing_missing_fields();
            assert_eq!(lenient.as_ref().map(Filter::as_str), expected, "{text}");
        }
    }
}
