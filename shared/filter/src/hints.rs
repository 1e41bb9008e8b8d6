//! Explains why a search may have found nothing. Pages, APIs and commands all give these hints.

use crate::document::{Document, WalkLimits};
use crate::field::Field;
use crate::filter::Filter;
use crate::search::{EventSearch, fold_case};
use crate::short::{Operator, Term, Test, write_value};

/// How many conditions of a search are checked. Each costs a pass over all samples.
const MAX_CONDITIONS: usize = 4;

/// Advice on a search that has found nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    /// One or two sentences, with code in backticks.
    pub text: String,
    /// The search that the text suggests, if it suggests a complete one.
    pub search: Option<String>,
}

/// A recent event of a searched source. Hints read only its body.
pub struct Sample {
    /// The event's content.
    pub document: Document,
    /// Whether a field holds a credential, by its name. The body itself has the empty name.
    pub is_credential: Box<dyn Fn(&str) -> bool>,
}

impl std::fmt::Debug for Sample {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sample").finish_non_exhaustive()
    }
}

/// How a field of a sample relates to a part of the search. The first is the closest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    /// The field satisfies it, so that something else is the reason.
    Satisfies,
    /// The field's path ends with the searched one, and it has the searched value.
    HasValueAtLongerPath,
    /// The field is the searched one, but has another value.
    HasOtherValue,
    HasLongerPath,
    /// The searched value is a part of the field's.
    ContainsValue,
    /// The field is a string with JSON, which may contain the value in other events.
    HoldsJson,
}

impl EventSearch {
    /// Gives advice for the case that the search has found nothing. Without samples, it can only
    /// judge the text.
    pub fn hints(&self, samples: &[Sample]) -> Vec<Hint> {
        if let Some(mistake) = self.mistake() {
            let text = mistake.to_owned();
            return vec![Hint { text, search: None }];
        }

        let conditions = self.conditions().iter().take(MAX_CONDITIONS);
        let mut hints: Vec<Hint> = conditions
            .filter_map(|condition| self.field_hint(condition, samples))
            .collect();
        hints.extend(self.phrase_hint());
        hints.extend(self.value_hint(samples));
        hints
    }

    /// The same search with its bare words as one value: `"Ada Lovelace"`, or `name="Ada Lovelace"`
    /// for `name=Ada Lovelace`. None if it has no words that may belong together.
    pub fn as_phrase(&self) -> Option<String> {
        let words: Vec<&str> = self.text().split_whitespace().collect();
        match self.values() {
            [] => None,
            [value] => continued_value(&words, value),
            [first, .., last] => {
                let start = words.iter().position(|word| word == first)?;
                let end = words.iter().rposition(|word| word == last)? + 1;
                let phrase = write_value(&words.get(start..end)?.join(" "));
                let text = [&words[..start], &[&phrase], &words[end..]]
                    .concat()
                    .join(" ");

                // Parse it, to be sure that the phrase has not swallowed a condition.
                let parsed = Self::parse(&text).ok()?;
                (parsed.values().len() == 1 && parsed.conditions() == self.conditions())
                    .then_some(text)
            }
        }
    }

    fn phrase_hint(&self) -> Option<Hint> {
        let search = self.as_phrase()?;
        Some(Hint {
            text: format!(
                "Each word must be a whole value. For one value with spaces, search for `{search}`."
            ),
            search: Some(search),
        })
    }

    /// Suggests the whole path of a field of which the condition names only the end.
    fn field_hint(&self, condition: &Term, samples: &[Sample]) -> Option<Hint> {
        let Term::Field { name, path, test } = condition else {
            return None;
        };
        let searched_path = path.strip_prefix(&["body".to_owned()])?.join(".");
        let ending = fold_case(&format!(".{searched_path}"));
        let searched_value = match test {
            Test::Compare(Operator::Equal, value) => Some(value.text.as_str()),
            _ => None,
        };

        let closest = closest_field(samples, |path, value| {
            let has_value = searched_value.is_none() || searched_value == value;
            let is_longer = has_ending(path, &ending);
            let leads_into_it = searched_path
                .strip_prefix(path)
                .is_some_and(|rest| rest.starts_with('.'));

            match (path == searched_path, is_longer) {
                (true, _) if has_value => Some(Relation::Satisfies),
                (true, _) => Some(Relation::HasOtherValue),
                (_, true) if has_value => Some(Relation::HasValueAtLongerPath),
                (_, true) => Some(Relation::HasLongerPath),
                _ if leads_into_it && value.is_some_and(is_json) => Some(Relation::HoldsJson),
                _ => None,
            }
        });
        let Some((relation, field)) = closest else {
            return missing_field_hint(name, path, samples);
        };

        match relation {
            Relation::HasValueAtLongerPath | Relation::HasLongerPath => {
                let search = replace_name(self.text(), name, &field)?;
                Some(Hint {
                    text: format!("A field needs its whole path. Did you mean `{search}`?"),
                    search: Some(search),
                })
            }
            Relation::HoldsJson => Some(json_hint(&field, searched_value?)),
            _ => None,
        }
    }

    /// Names a field of which the bare values are, or may be, only a part.
    fn value_hint(&self, samples: &[Sample]) -> Option<Hint> {
        let text = self.values().join(" ");
        if text.is_empty() {
            return None;
        }

        let (relation, field) = closest_field(samples, |_, value| match value? {
            value if value.eq_ignore_ascii_case(&text) => Some(Relation::Satisfies),
            value if value.contains(&text) => Some(Relation::ContainsValue),
            value if is_json(value) => Some(Relation::HoldsJson),
            _ => None,
        })?;

        match relation {
            Relation::ContainsValue => {
                let search = part_search(&field, &text);
                Some(Hint {
                    text: format!(
                        "A value must be complete. For a part of one, search for `{search}`."
                    ),
                    search: Some(search),
                })
            }
            Relation::HoldsJson => Some(json_hint(&field, &text)),
            _ => None,
        }
    }
}

/// Whether a path ends with these names, such as `.OBJECT.ID`, whose case is folded already.
///
/// This runs for every value of every sample, so it reads no more of the path than it must.
fn has_ending(path: &str, ending: &str) -> bool {
    let folded = path.chars().flat_map(char::to_uppercase);
    let mut backwards = folded.rev().chain(['.']);
    ending.chars().rev().all(|c| backwards.next() == Some(c))
}

/// Adds a bare word to the value of the condition before it, if both are made of letters.
fn continued_value(words: &[&str], word: &str) -> Option<String> {
    let at = words
        .iter()
        .position(|other| *other == word)?
        .checked_sub(1)?;
    let (name, value) = words[at].split_once('=')?;

    let is_word = |text: &str| !text.is_empty() && text.chars().all(char::is_alphabetic);
    if name == "type" || !is_word(value) || !is_word(word) {
        return None;
    }

    let condition = format!("{name}=\"{value} {word}\"");
    Some(
        [&words[..at], &[&condition], &words[at + 2..]]
            .concat()
            .join(" "),
    )
}

/// Finds the field of the samples that has the closest relation, and of those the shortest name.
///
/// `relate` gets the path of each field, and its value unless it is an object or a list.
fn closest_field(
    samples: &[Sample],
    relate: impl Fn(&str, Option<&str>) -> Option<Relation>,
) -> Option<(Relation, String)> {
    let mut closest: Option<(Relation, String)> = None;

    for sample in samples.iter().filter(|sample| !(sample.is_credential)("")) {
        let mut closest_here: Option<(Relation, usize, String)> = None;
        let document = &sample.document;
        let is_complete = document.each_value(WalkLimits::SAMPLE, &mut |path, value| {
            let Some(relation) = relate(path, value) else {
                return true;
            };
            let is_closer = closest_here
                .as_ref()
                .is_none_or(|(known, length, _)| (relation, path.len()) < (*known, *length));
            if is_closer && !path.split('.').any(&sample.is_credential) {
                closest_here = Some((relation, path.len(), path.to_owned()));
            }
            true
        });

        // The part that was not read may show that the search is right as it is.
        if !is_complete {
            continue;
        }

        let Some((relation, _, path)) = closest_here else {
            continue;
        };
        let Some(name) = name_in(document, &path) else {
            continue;
        };
        if closest
            .as_ref()
            .is_none_or(|(known, other)| (relation, name.len()) < (*known, other.len()))
        {
            closest = Some((relation, name));
        }
    }
    closest
}

/// The name of the field at this path. None if the dots of the path belong to a member's name.
fn name_in(document: &Document, path: &str) -> Option<String> {
    let members: Vec<&str> = path.split('.').collect();
    let name = Field::name_in_body(&members)?;

    let exists = Filter::read(&format!("{name}?")).ok()?;
    exists.matches(document).then_some(name)
}

/// Replaces the name of a field where it begins a term.
fn replace_name(text: &str, name: &str, new_name: &str) -> Option<String> {
    let begins_term = |at: usize| {
        let before = text[..at].chars().next_back();
        let after = text[at + name.len()..].trim_start();
        before.is_none_or(char::is_whitespace) && after.starts_with(|c| "=!<>^$*?".contains(c))
    };

    let (at, _) = text.match_indices(name).find(|(at, _)| begins_term(*at))?;
    let rest = &text[at + name.len()..];
    Some(format!("{}{new_name}{rest}", &text[..at]).trim().to_owned())
}

fn missing_field_hint(name: &str, path: &[String], samples: &[Sample]) -> Option<Hint> {
    // Hints never look at a credential, so they can't tell whether it exists.
    let hides_it = |sample: &Sample| {
        (sample.is_credential)("") || path.iter().any(|name| (sample.is_credential)(name))
    };
    let exists = Filter::read(&format!("{name}?")).ok()?;
    let may_have_it = |sample: &Sample| hides_it(sample) || exists.matches(&sample.document);
    if samples.is_empty() || samples.iter().any(may_have_it) {
        return None;
    }

    Some(Hint {
        text: format!("A sample of recent events has no field `{name}`. Check its spelling."),
        search: None,
    })
}

fn is_json(value: &str) -> bool {
    value.starts_with("{\"") && value.ends_with('}')
}

fn part_search(field: &str, text: &str) -> String {
    format!("{field}*={}", write_value(text))
}

fn json_hint(field: &str, text: &str) -> Hint {
    let search = part_search(field, text);
    Hint {
        text: format!(
            "The field `{field}` has JSON inside a string. To look into it, search for `{search}`."
        ),
        search: Some(search),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::EventParts;

    const INVOICE: &str = r#"{"id": "evt_1", "token": "top secret", "data": {"object": {
        "id": "in_1", "currency": "eur", "name": "Ada Lovelace", "lines": [{"currency": "usd"}]}}}"#;
    const BOUNCE: &str = r#"{"Message": "{\"bounce\":{\"kind\":\"Transient\"}}"}"#;

    fn suggestions(text: &str, body: &str) -> Vec<String> {
        let sample = Sample {
            document: Document::event(&EventParts {
                event_type: None,
                method: "POST",
                target: b"/",
                headers: &[],
                body: body.to_owned().into(),
            }),
            is_credential: Box::new(|name| name == "token"),
        };

        let hints = EventSearch::parse(text).expect(text).hints(&[sample]);
        hints.into_iter().filter_map(|hint| hint.search).collect()
    }

    #[test]
    fn hints_suggest_a_search_that_fits_the_samples() {
        for (text, body, expected) in [
            ("currency=jpy", INVOICE, "data.object.currency=jpy"),
            ("currency=usd", INVOICE, "data.object.lines.currency=usd"),
            (
                "type=a Currency^=j",
                INVOICE,
                "type=a data.object.currency^=j",
            ),
            ("id=in_1", INVOICE, "data.object.id=in_1"),
            ("Lovelace", INVOICE, "data.object.name*=Lovelace"),
            ("Ada Lovelace", INVOICE, "\"Ada Lovelace\""),
            ("ada@example.com", BOUNCE, "Message*=ada@example.com"),
            (
                "Message.bounce.kind=Permanent",
                BOUNCE,
                "Message*=Permanent",
            ),
        ] {
            assert_eq!(suggestions(text, body), [expected], "{text}");
        }
    }

    #[test]
    fn right_searches_and_credentials_get_no_hint() {
        for text in [
            "id=evt_2",
            "data.object.currency=jpy",
            "eur",
            "ada@example.com",
            "secret",
        ] {
            assert_eq!(suggestions(text, INVOICE), [""; 0], "{text}");
        }
    }

    #[test]
    fn sample_beyond_the_limits_suggests_nothing() {
        let body = |name: &str, count: usize| {
            format!(r#"{{"data": {{"id": 1}}, "{name}": {:?}}}"#, vec![0; count])
        };
        assert_eq!(suggestions("id=1", &body("list", 2_000)), ["data.id=1"]);

        for (letters, count) in [(140, 2_000), (15_000, 0), (1, 30_000)] {
            let body = body(&"é".repeat(letters), count);
            assert_eq!(suggestions("id=1", &body), [""; 0], "{letters}");
        }
    }

    #[test]
    fn only_words_in_a_row_are_a_phrase() {
        for (text, phrase) in [
            ("Smith and Sons", Some(r#""Smith and Sons""#)),
            (
                "type=a Ada  Lovelace n>1",
                Some(r#"type=a "Ada Lovelace" n>1"#),
            ),
            ("name=Ada Lovelace n>1", Some(r#"name="Ada Lovelace" n>1"#)),
            ("currency=eur cus_123", None),
            ("Ada type=a Lovelace", None),
            (r#""Ada Lovelace" eur"#, None),
            ("Ada", None),
        ] {
            let search = EventSearch::parse(text).expect(text);
            assert_eq!(search.as_phrase().as_deref(), phrase, "{text}");
        }
    }
}
