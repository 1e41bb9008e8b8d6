//! A filter as the form shows it: ticked types, and any other conditions as text.

use crate::http::Pairs;
use crate::http::error::Error;
use crate::ui::fields::filter_text;
use hooks_filter::Filter;
use serde_json::Value;
use std::collections::BTreeSet;

/// The value of the radio button `events` that limits the types.
pub const SOME_TYPES: &str = "some";

#[derive(Debug, Clone, Default)]
pub struct FilterChoice {
    /// The chosen types, which may have wildcards. None for all types.
    pub types: Option<Vec<String>>,
    /// The rest of the filter, or all of it if checkboxes can't express its types.
    pub conditions: String,
}

impl FilterChoice {
    pub fn of(filter: Option<&Value>) -> Self {
        Self::from_text(&filter.map(filter_text).unwrap_or_default())
    }

    /// Reads the filter from the form. None if the form has none of the filter's fields. A link
    /// that prefills the form gives only `where`, which then holds the whole filter.
    pub fn from_form(form: &Pairs) -> Option<Self> {
        let Some(events) = form.get("events") else {
            return form.raw("where").map(Self::from_text);
        };

        let mut types: Vec<String> = Vec::new();
        for name in form
            .all("type")
            .flat_map(|text| text.split(','))
            .map(str::trim)
        {
            if !name.is_empty() && !types.iter().any(|known| known == name) {
                types.push(name.to_owned());
            }
        }
        Some(Self {
            types: (events == SOME_TYPES).then_some(types),
            conditions: form.raw("where").unwrap_or_default().trim().to_owned(),
        })
    }

    fn from_text(text: &str) -> Self {
        // A single-line input would drop line breaks and so join two conditions. Use spaces
        // instead.
        let text = text.replace(['\r', '\n'], " ");
        let text = text.trim();

        match split_off_types(text) {
            Some((list, conditions)) => Self {
                types: Some(list.split(',').map(str::to_owned).collect()),
                conditions: conditions.trim().to_owned(),
            },
            None => Self {
                types: None,
                conditions: text.to_owned(),
            },
        }
    }

    /// Whether the two filters are the same, apart from the order of their types.
    pub fn is_same(&self, other: &Self) -> bool {
        let as_set = |choice: &Self| choice.types.clone().map(BTreeSet::from_iter);
        self.conditions == other.conditions && as_set(self) == as_set(other)
    }

    pub fn is_ticked(&self, name: &str) -> bool {
        self.types.iter().flatten().any(|ticked| ticked == name)
    }

    /// The value of the setting `where`, which is null for all events.
    ///
    /// # Errors
    /// If no type is ticked, or the conditions are invalid.
    pub fn setting(&self) -> Result<Value, Error> {
        let Some(types) = &self.types else {
            if self.conditions.is_empty() {
                return Ok(Value::Null);
            }
            return Ok(hooks_filter::setting(&self.conditions));
        };

        if types.is_empty() {
            let message = "tick at least one type, or choose “All events”";
            return Err(Error::invalid_field("events", message));
        }
        // Errors name a position in the text, so check the conditions before the types are put in
        // front of them.
        if !self.conditions.is_empty() {
            Filter::read(&self.conditions).map_err(|errors| {
                let problems: Vec<_> = errors.0.into_iter().map(|error| error.problem).collect();
                Error::invalid_field("where", problems.join("; "))
            })?;
        }

        let list = types.join(",");
        let list = if is_plain(&list) {
            list
        } else {
            format!("\"{}\"", list.replace('\\', "\\\\").replace('"', "\\\""))
        };
        if !self.conditions.starts_with('{') {
            return Ok(format!("type={list} {}", self.conditions).trim().into());
        }

        let types = Filter::read(&format!("type={list}"))
            .map_err(|errors| Error::invalid_field("events", errors))?;
        let both = format!(r#"{{"$and":[{types},{}]}}"#, self.conditions);
        Ok(hooks_filter::setting(&both))
    }
}

/// Whether a list of types needs no quotes.
fn is_plain(list: &str) -> bool {
    let is_plain_character = |c: char| c.is_alphanumeric() || "._-:/*,".contains(c);
    list.chars().all(is_plain_character) && !list.starts_with('/')
}

/// Splits `type=a,b n>1` into `a,b` and ` n>1`. None unless the filter begins with a simple list.
fn split_off_types(text: &str) -> Option<(&str, &str)> {
    let value = text.strip_prefix("type=")?;
    let (list, rest) = match value.strip_prefix('"') {
        Some(quoted) => quoted
            .split_once('"')
            .filter(|(list, _)| !list.contains('\\'))?,
        None => {
            Some(value.split_once(' ').unwrap_or((value, ""))).filter(|(list, _)| is_plain(list))?
        }
    };

    let is_name = |name: &str| !name.is_empty() && name.trim() == name;
    if !list.split(',').all(is_name) || Filter::read(text).is_err() {
        return None;
    }
    Some((list, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkboxes_take_only_a_list_of_types_at_the_beginning() {
        for (text, types) in [
            ("type=invoice.paid", Some("invoice.paid")),
            ("type=push,issues.* n>1", Some("push|issues.*")),
            (
                r#"type="Push Hook,Note Hook" n>1"#,
                Some("Push Hook|Note Hook"),
            ),
            ("n>1 type=push", None),
            ("type!=push", None),
            ("type==push", None),
            ("type= push", None),
            (r#"type="a\"b""#, None),
        ] {
            let choice = FilterChoice::from_text(text);

            let ticked = choice.types.as_ref().map(|types| types.join("|"));
            assert_eq!(ticked.as_deref(), types, "{text}");
            assert_eq!(choice.setting().expect(text), text);
        }
    }

    #[test]
    fn a_type_cannot_add_a_condition() {
        let form = Pairs::from_slice(&[("events", "some"), ("type", "a\" n>1 m=\"")]);

        let setting = FilterChoice::from_form(&form).expect("a choice").setting();

        let filter = Filter::try_from(&setting.expect("valid")).expect("a filter");
        assert_eq!(filter.as_str(), r#"{"type":"a\" n>1 m=\""}"#);
    }
}
