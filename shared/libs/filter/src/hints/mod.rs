//! Explains why a search or a filter may have found nothing, by comparing it with *samples*: recent
//! events of the searched sources.

mod built_in;
mod json_string;

use crate::document::{Document, WalkLimits, split_types};
use crate::field::Field;
use crate::filter::Filter;
use crate::search::{EventSearch, fold_case};
use crate::shadow::is_built_in;
use crate::short::{FieldTest, Operator, Term};
use std::collections::BTreeSet;

/// The maximum number of a search's conditions that are checked. Each costs a pass over all
/// samples.
const MAX_CONDITIONS: usize = 4;
/// The maximum number of sample events.
const MAX_SAMPLES: usize = 60;
/// The maximum total size of the samples' bodies, after decompression.
const MAX_SAMPLE_BYTES: usize = 2 << 20;

/// Advice on a search or a filter that has found nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    /// One or two sentences, with code in backticks.
    pub text: String,
    /// The search that the text suggests, if it suggests a complete one.
    pub search: Option<String>,
}

impl Hint {
    fn plain(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            search: None,
        }
    }
}

/// The recent events of the searched sources, on which hints are based. If there are none, hints
/// can only point out mistakes in the text of the search.
#[derive(Debug, Default)]
pub struct RecentEvents {
    encoding_advice: Option<&'static str>,
    types: BTreeSet<String>,
    samples: Vec<SampleEvent>,
    sample_bytes: usize,
}

impl RecentEvents {
    /// Starts without events. `encoding_advice` is the hint to give if the provider encodes its
    /// data so that searches can't read it.
    pub fn new(encoding_advice: Option<&'static str>) -> Self {
        Self {
            encoding_advice,
            ..Self::default()
        }
    }

    /// Records the stored type of a recent event, whether or not that event is a sample.
    pub fn add_type(&mut self, event_type: Option<&str>) {
        let names = event_type.into_iter().flat_map(split_types);
        self.types.extend(names.map(str::to_owned));
    }

    /// Keeps an event as a sample, unless there are enough samples. This may decompress its body.
    pub fn add_sample(&mut self, sample: SampleEvent) {
        if self.samples.len() == MAX_SAMPLES || self.sample_bytes > MAX_SAMPLE_BYTES {
            return;
        }

        self.sample_bytes += sample.document.body_bytes();
        if self.sample_bytes <= MAX_SAMPLE_BYTES {
            self.samples.push(sample);
        }
    }
}

/// A recent event of a searched source.
#[derive(derive_more::Debug)]
#[debug("SampleEvent {{ .. }}")]
pub struct SampleEvent {
    /// The event's content. The caller must have masked the credentials in headers and target.
    pub document: Document,
    /// Says whether the body field with this name holds a credential. The empty name stands for the
    /// whole body.
    pub is_credential: Box<dyn Fn(&str) -> bool + Send>,
}

impl SampleEvent {
    /// Whether the field at this path is a credential or lies inside one, so hints must ignore it.
    fn is_within_credential(&self, path: &[String]) -> bool {
        (self.is_credential)("") || path.iter().any(|name| (self.is_credential)(name))
    }
}

/// How a field of a sample relates to a part of the search, from the closest relation to the most
/// distant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    /// The field matches this part, so the search must have failed for another reason.
    Satisfies,
    /// The field has the searched value, and its path ends with the searched path, as `data.id`
    /// does with `id`.
    HasValueAtLongerPath,
    /// The searched path leads to JSON in Base64, or into it.
    IsEncoded,
    /// The field is the searched one, but has another value.
    HasOtherValue,
    /// The field's path ends with the searched path, but the field has another value.
    HasLongerPath,
}

impl Filter {
    /// Advice for a filter that has matched no event. It is the same as for a search with this
    /// text.
    pub fn hints(&self, recent: &RecentEvents) -> Vec<Hint> {
        let search = EventSearch::parse(self.as_written()).unwrap_or_default();
        search.hints(recent)
    }

    /// Points out a condition that looks like a mistake even if the filter matches some events: an
    /// event type that no recent event has, or a path into a string that contains JSON.
    pub fn unmatched_part(&self, recent: &RecentEvents) -> Option<Hint> {
        built_in::type_hint(self, recent).or_else(|| json_string::hint(self, &recent.samples))
    }
}

impl EventSearch {
    /// Advice for a search that has found nothing.
    pub fn hints(&self, recent: &RecentEvents) -> Vec<Hint> {
        if let Some(mistake) = self.mistake() {
            return vec![Hint::plain(mistake)];
        }

        let mut hints = self.condition_hints(recent);
        hints.extend(self.phrase_hint());

        // If no event has a type, the encoding may be hiding the type too, as in a wrapped Pub/Sub
        // message.
        if self.needs_body() || recent.types.is_empty() {
            hints.extend(recent.encoding_advice.map(Hint::plain));
        }
        hints
    }

    /// The hints about conditions. One mistake can cause several hints, so a specific hint replaces
    /// the general ones.
    fn condition_hints(&self, recent: &RecentEvents) -> Vec<Hint> {
        let conditions = self.conditions().iter().take(MAX_CONDITIONS);
        let specific = conditions
            .clone()
            .find_map(|condition| built_in::shadow_hint(self.text(), condition, recent))
            .or_else(|| self.filter()?.unmatched_part(recent));
        if let Some(hint) = specific {
            return vec![hint];
        }

        let mut hints: Vec<Hint> = conditions
            .filter_map(|condition| self.field_hint(condition, recent))
            .collect();
        hints.dedup();
        hints
    }

    /// The same search with its bare word as the end of a condition's value: `name="Ada Lovelace"`
    /// for `name=Ada Lovelace`. None if it has no words that may belong together.
    pub fn as_phrase(&self) -> Option<String> {
        let words: Vec<&str> = self.text().split_whitespace().collect();
        match self.values() {
            [value] => continued_value(&words, value),
            _ => None,
        }
    }

    fn phrase_hint(&self) -> Option<Hint> {
        let search = self.as_phrase()?;
        Some(Hint {
            text: format!("A field's value with spaces needs quotes. Search for `{search}`."),
            search: Some(search),
        })
    }

    /// Explains why a condition on a body field finds nothing: the condition names only the end of
    /// the field's path (`id` for `data.object.id`), the field is in Base64, or no sample has the
    /// field.
    fn field_hint(&self, condition: &Term, recent: &RecentEvents) -> Option<Hint> {
        let Term::Field { name, path, test } = condition else {
            return None;
        };
        if is_built_in(path) || *test == FieldTest::Exists(false) {
            return None;
        }

        let samples = &recent.samples;
        let searched_path = path.get(1..)?.join(".");
        let ending = fold_case(&format!(".{searched_path}"));
        let searched_value = match test {
            FieldTest::Compare(Operator::Equal, value) => Some(value.text.as_str()),
            _ => None,
        };
        let searches_for_part = matches!(test, FieldTest::Compare(Operator::Contains, _));

        let closest = closest_field(samples, |path, value| {
            let has_value = searched_value.is_none() || searched_value == value;
            let is_longer = has_ending(path, &ending);
            let leads_into_it = searched_path
                .strip_prefix(path)
                .is_some_and(|rest| rest.starts_with('.'));
            let is_encoded = value.is_some_and(is_encoded_json);

            match (path == searched_path, is_longer) {
                (true, _) if is_encoded && searches_for_part => Some(Relation::IsEncoded),
                (true, _) if has_value => Some(Relation::Satisfies),
                (true, _) => Some(Relation::HasOtherValue),
                (_, true) if has_value => Some(Relation::HasValueAtLongerPath),
                (_, true) => Some(Relation::HasLongerPath),
                _ if leads_into_it && is_encoded => Some(Relation::IsEncoded),
                _ => None,
            }
        });

        // If there is advice on this provider's encoding, it explains a missing or encoded field
        // better.
        let has_advice = recent.encoding_advice.is_some();
        let Some((relation, field)) = closest else {
            if has_advice {
                return None;
            }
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
            Relation::IsEncoded if !has_advice => Some(Hint::plain(format!(
                "The field `{field}` holds JSON in Base64, which filters and search cannot read."
            ))),
            _ => None,
        }
    }
}

/// Whether a path has this ending, ignoring case. `ending` must already be in upper case and start
/// with a dot, as in `.OBJECT.ID`.
///
/// This runs for every value of every sample, so it reads no more of the path than it must.
fn has_ending(path: &str, ending: &str) -> bool {
    let folded = path.chars().flat_map(char::to_uppercase);
    let mut backwards = folded.rev().chain(['.']);
    ending.chars().rev().all(|c| backwards.next() == Some(c))
}

/// Turns `name=Ada Lovelace` into `name="Ada Lovelace"`: joins a bare word to the value of the
/// condition before it, if both consist of letters.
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

/// Finds the field in the samples with the closest [`Relation`]. The shortest name breaks a tie.
///
/// `relate` gets the path of each field, and its value unless it is an object or a list.
fn closest_field(
    samples: &[SampleEvent],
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

        // Ignore a sample that was only partly read, because the unread part might match the
        // search.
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

/// The short-form name of the body field at this dotted path. None if the path can't be split at
/// its dots, because a member's name contains a dot itself.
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

fn missing_field_hint(name: &str, path: &[String], samples: &[SampleEvent]) -> Option<Hint> {
    // Hints never look at a credential, so they can't tell whether it exists.
    let exists = Filter::read(&format!("{name}?")).ok()?;
    let may_have_it = |sample: &SampleEvent| {
        sample.is_within_credential(path) || exists.matches(&sample.document)
    };
    if samples.is_empty() || samples.iter().any(may_have_it) {
        return None;
    }

    let mut text = format!("A sample of recent events has no field `{name}`. Check its spelling.");
    let encoded = closest_field(samples, |_, value| {
        is_encoded_json(value?).then_some(Relation::IsEncoded)
    });
    if let Some((_, field)) = encoded {
        text += &format!(
            " It may also be inside the Base64 of `{field}`, which filters and search cannot read."
        );
    }
    Some(Hint::plain(text))
}

/// Whether the value looks like a JSON object in Base64, which starts with `{"` or, if it is
/// indented, with `{` and a line break.
fn is_encoded_json(value: &str) -> bool {
    value.starts_with("eyJ") || value.starts_with("ewog")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::EventParts;

    const INVOICE: &str = r#"{"id": "evt_1", "token": "top secret", "data": {"object": {
        "id": "in_1", "currency": "eur", "name": "Ada Lovelace", "lines": [{"currency": "usd"}]}}}"#;
    const BOUNCE: &str = r#"{"Message": "{\"bounce\":{\"kind\":\"Transient\"}}"}"#;

    fn recent(event_type: Option<&str>, body: &str) -> RecentEvents {
        let mut recent = RecentEvents::default();
        recent.add_type(event_type);
        recent.add_sample(SampleEvent {
            document: Document::event(&EventParts {
                event_type,
                method: "POST",
                target: b"/",
                headers: &[],
                body: body.to_owned().into(),
            }),
            is_credential: Box::new(|name| name == "token"),
        });
        recent
    }

    fn suggestions(text: &str, body: &str) -> Vec<String> {
        let search = EventSearch::parse(text).expect(text);
        let hints = search.hints(&recent(Some("a"), body));
        hints.into_iter().filter_map(|hint| hint.search).collect()
    }

    #[test]
    fn every_shadowed_field_gets_a_filter_that_matches() {
        let body = r#"{"type": "x", "method": "x", "path": "x", "body": "x", "query": {"q": "x"},
            "headers": {"To": "x"}, "header": {"id": "x"}}"#;

        for event_type in [None, Some("a")] {
            let recent = recent(event_type, body);
            for name in "type method path body query.q headers.To header.id".split(' ') {
                let filter = Filter::read(&format!("{name}=x")).expect(name);
                let hint = filter.hints(&recent).pop().expect(name);
                assert!(hint.text.contains(&format!("`body.{name}`")), "{hint:?}");

                let better = Filter::read(&hint.search.expect(name)).expect(name);
                assert!(better.matches(&recent.samples[0].document), "{name}");
            }
        }
    }

    #[test]
    fn built_in_name_that_is_meant_gets_no_hint() {
        let body = r#"{"type": "a", "method": "card", "n": 1, "query": {"token": "x"}}"#;
        for text in ["type=b", "method=POST n=2", "path=/b", "query.token=x"] {
            assert_eq!(suggestions(text, body), [""; 0], "{text}");
        }
    }

    #[test]
    fn exclusion_names_the_shadowed_field() {
        let recent = recent(Some("a"), r#"{"type": "a", "method": "card"}"#);
        for (text, field) in [
            (r#"{"method": "card"}"#, Some("body.method")),
            ("type=b", None),
            ("path=b", None),
        ] {
            let filter = Filter::read(text).expect(text);
            let exclusion = filter.explain(&recent.samples[0].document).expect(text);
            assert_eq!(exclusion.shadowed_field.as_deref(), field, "{text}");
        }
    }

    #[test]
    fn encoded_field_is_recognised_without_a_preset() {
        let recent = recent(None, r#"{"message": {"data": "eyJuIjoxfQ=="}}"#);
        for text in ["message.data.n=1", "message.data*=ada", "n=1"] {
            let hints = Filter::read(text).expect(text).hints(&recent);
            assert!(hints[0].text.contains("Base64"), "{hints:?}");
        }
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
            (
                "Message.bounce.kind=Permanent",
                BOUNCE,
                "body.Message*=Permanent",
            ),
        ] {
            assert_eq!(suggestions(text, body), [expected], "{text}");
        }
    }

    #[test]
    fn type_with_an_action_is_split() {
        let recent = recent(Some("issues"), r#"{"action": "closed"}"#);
        let filter = Filter::read("type=issues.opened").expect("a filter");

        let hint = &filter.hints(&recent)[0].text;
        assert!(hint.contains("`type=issues action=opened`"), "{hint}");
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
    fn only_a_word_after_a_condition_continues_its_value() {
        for (text, phrase) in [
            ("Ada Lovelace", None),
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
