//! Which events show something new (`shared/docs/reference/export.md#distinct-events`).
//!
//! Each event type has a tree of the fields that its bodies have had. The tree holds names and
//! event numbers but no values, so its size doesn't depend on the number of events.

use bytes::Bytes;
use hooks_filter::{BodyFormat, MAX_PATH_BYTES, Node};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// The most event types of a source. Stripe and GitHub each have fewer than 300.
pub const MAX_TYPES: usize = 1_000;
/// Keeps one type from using up all fields of its source. A pull request has about a thousand.
pub const MAX_FIELDS_PER_TYPE: usize = 10_000;
/// Bounds the memory, because a field takes up to 1.5 kB with its name and its words.
pub const MAX_FIELDS_PER_SOURCE: usize = 200_000;

/// An object that has gained members this often is a map, whose names are data such as ids.
const GAINS_OF_A_MAP: u8 = 20;
/// Longer text is not a word.
const MAX_WORD_CHARS: usize = 40;
/// A field with more words than this holds ids or names.
const MAX_WORDS: usize = 50;
/// How often the words of a field must occur on average, so that a few ids don't count as a choice.
const MIN_USES_PER_WORD: usize = 10;

/// A limit that has kept something from being compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    Types,
    FieldsPerSource,
    FieldsPerType,
    PathLength,
}

/// The chosen events of one source.
#[derive(Debug, Default)]
pub struct Distinct {
    /// The number of each chosen event, with a number that stands for its type.
    pub events: BTreeMap<i64, usize>,
    pub events_read: i64,
    /// How many bodies were neither JSON nor a form.
    pub unreadable_events: i64,
    /// Each limit that was reached, with the first event that it affected.
    pub limits_reached: BTreeMap<Limit, i64>,
}

/// Takes the events of one source in order, and chooses among them.
#[derive(Default)]
pub struct Chooser {
    types: HashMap<Option<String>, EventType>,
    field_count: usize,
    /// The result, without its events.
    result: Distinct,
}

#[derive(Default)]
struct EventType {
    body: Field,
    field_count: usize,
    /// The events with a new kind of value or a missing field. Words are judged at the end.
    chosen: BTreeSet<i64>,
}

impl Chooser {
    /// Compares an event with the earlier events of its type. `body` may be compressed.
    pub fn add(
        &mut self,
        sequence: i64,
        event_type: Option<String>,
        format: &BodyFormat,
        body: &Bytes,
    ) {
        self.result.events_read += 1;

        let limits_reached = &mut self.result.limits_reached;
        if self.types.len() == MAX_TYPES && !self.types.contains_key(&event_type) {
            limits_reached.entry(Limit::Types).or_insert(sequence);
            return;
        }

        let seen = self.types.entry(event_type).or_default();
        let mut comparison = Comparison {
            sequence,
            shows_something_new: false,
            fields_of_type: &mut seen.field_count,
            fields_of_source: &mut self.field_count,
            limits_reached,
        };

        let json = format.decompress(body).and_then(|body| format.parse(&body));
        match json {
            Ok(Some(json)) => comparison.add_value(&mut seen.body, json.root(), 0),
            Ok(None) => comparison.add_kind(&mut seen.body, Kind::EmptyBody),
            Err(_) => {
                self.result.unreadable_events += 1;
                comparison.add_kind(&mut seen.body, Kind::UnreadableBody);
            }
        }

        if comparison.shows_something_new {
            seen.chosen.insert(sequence);
        }
    }

    pub fn events_read(&self) -> i64 {
        self.result.events_read
    }

    /// Decides which fields are choices between a few words, and returns all chosen events.
    pub fn finish(mut self) -> Distinct {
        for (type_number, mut seen) in self.types.into_values().enumerate() {
            seen.body.choose_by_words(&mut seen.chosen);

            for sequence in seen.chosen {
                self.result.events.insert(sequence, type_number);
            }
        }
        self.result
    }
}

/// What the events of one type have had at one path.
#[derive(Default)]
struct Field {
    /// One bit for each [`Kind`].
    kinds: u32,
    words: Words,
    /// All elements of a list count as one field.
    element: Option<Box<Field>>,
    object: Option<Box<Object>>,
}

#[derive(Default)]
struct Object {
    members: HashMap<Vec<u8>, Member>,
    /// How often the object has occurred. In a list, it can occur several times per event.
    occurrences: u64,
    /// How many of the occurrences had a new member.
    gains: u8,
    /// How many members it has had in every occurrence.
    constant_members: usize,
}

#[derive(Default)]
struct Member {
    field: Field,
    /// How often its object had occurred before the member was missing for the first time.
    streak: u64,
}

impl Field {
    /// Adds the first event with each word, for all choices in and below this field.
    fn choose_by_words(&self, chosen: &mut BTreeSet<i64>) {
        if self.words.is_choice() {
            chosen.extend(self.words.seen.iter().map(|word| word.first_event));
        }

        if let Some(element) = &self.element {
            element.choose_by_words(chosen);
        }
        if let Some(object) = &self.object {
            for member in object.members.values() {
                member.field.choose_by_words(chosen);
            }
        }
    }
}

/// The walk through one body, which adds it to the tree of its type.
///
/// Every level lengthens the path, so [`MAX_PATH_BYTES`] also bounds the recursion.
struct Comparison<'a> {
    sequence: i64,
    /// Whether the body has a new kind of value, or lacks a field for the first time.
    shows_something_new: bool,
    fields_of_type: &'a mut usize,
    fields_of_source: &'a mut usize,
    limits_reached: &'a mut BTreeMap<Limit, i64>,
}

impl Comparison<'_> {
    fn add_value(&mut self, field: &mut Field, value: Node<'_>, path_bytes: usize) {
        if value.is_object() {
            self.add_kind(field, Kind::of_object(value));
            self.add_members(field.object.get_or_insert_default(), value, path_bytes);
            return;
        }

        if value.is_array() {
            self.add_kind(field, Kind::of_list(value));
            self.add_elements(field, value, path_bytes + "[]".len());
            return;
        }

        let text = value.text().unwrap_or_default();
        if value.is_string() {
            self.add_kind(field, Kind::of_text(&text));
            field.words.add(&text, self.sequence);
        } else {
            self.add_kind(field, Kind::of_literal(&text));
        }
    }

    fn add_kind(&mut self, field: &mut Field, kind: Kind) {
        let bit = 1 << kind as u32;
        if field.kinds & bit == 0 {
            field.kinds |= bit;
            self.shows_something_new = true;
        }
    }

    fn add_elements(&mut self, field: &mut Field, list: Node<'_>, path_bytes: usize) {
        for value in list.elements() {
            if field.element.is_none() && !self.admit_field(path_bytes) {
                return;
            }
            self.add_value(field.element.get_or_insert_default(), value, path_bytes);
        }
    }

    fn add_members(&mut self, object: &mut Object, value: Node<'_>, path_bytes: usize) {
        let is_map = object.gains == GAINS_OF_A_MAP;
        let members_before = object.members.len();
        let mut constant_members = 0;

        for (name, value) in value.members() {
            let path_bytes = path_bytes + ".".len() + name.len();
            let member = match object.members.get_mut(&*name) {
                Some(member) => member,
                None if is_map || !self.admit_field(path_bytes) => continue,
                None => object.members.entry(name.into_owned()).or_default(),
            };

            // A name that the object repeats passes this only once.
            if member.streak == object.occurrences {
                member.streak += 1;
                constant_members += 1;
            }
            self.add_value(&mut member.field, value, path_bytes);
        }

        if constant_members < object.constant_members {
            self.shows_something_new = true;
        }
        if object.members.len() > members_before {
            object.gains += 1;
        }
        object.constant_members = constant_members;
        object.occurrences += 1;
    }

    /// Counts a new field. Returns false if it exceeds a limit, and records which.
    fn admit_field(&mut self, path_bytes: usize) -> bool {
        if let Some(limit) = self.exceeded_limit(path_bytes) {
            self.limits_reached.entry(limit).or_insert(self.sequence);
            return false;
        }

        *self.fields_of_type += 1;
        *self.fields_of_source += 1;
        true
    }

    fn exceeded_limit(&self, path_bytes: usize) -> Option<Limit> {
        if path_bytes > MAX_PATH_BYTES {
            Some(Limit::PathLength)
        } else if *self.fields_of_type == MAX_FIELDS_PER_TYPE {
            Some(Limit::FieldsPerType)
        } else if *self.fields_of_source == MAX_FIELDS_PER_SOURCE {
            Some(Limit::FieldsPerSource)
        } else {
            None
        }
    }
}

/// The values of one kind usually take the same way through a handler.
#[derive(Debug, Clone, Copy)]
enum Kind {
    Null,
    True,
    False,
    Integer,
    Fraction,
    Negative,
    EmptyText,
    AsciiText,
    OtherText,
    /// Text beyond U+FFFF, such as an emoji, which MySQL's `utf8mb3` cannot store.
    SupplementaryText,
    EmptyObject,
    OtherObject,
    EmptyList,
    ListOfOne,
    ListOfSeveral,
    EmptyBody,
    UnreadableBody,
}

impl Kind {
    fn of_object(object: Node<'_>) -> Self {
        if object.is_leaf() {
            Self::EmptyObject
        } else {
            Self::OtherObject
        }
    }

    fn of_list(list: Node<'_>) -> Self {
        match list.elements().take(2).count() {
            0 => Self::EmptyList,
            1 => Self::ListOfOne,
            _ => Self::ListOfSeveral,
        }
    }

    fn of_text(text: &str) -> Self {
        if text.is_empty() {
            Self::EmptyText
        } else if text.is_ascii() {
            Self::AsciiText
        } else if text.contains(|c| c > '\u{ffff}') {
            Self::SupplementaryText
        } else {
            Self::OtherText
        }
    }

    /// Judges a number by its spelling, because Go and Python don't read `1.0` as an integer.
    fn of_literal(literal: &str) -> Self {
        match literal {
            "null" => Self::Null,
            "true" => Self::True,
            "false" => Self::False,
            number if number.starts_with('-') => Self::Negative,
            number if number.contains(['.', 'e', 'E']) => Self::Fraction,
            _ => Self::Integer,
        }
    }
}

/// The words that a field has had, until there is one too many for a choice.
#[derive(Default)]
struct Words {
    seen: Vec<Word>,
    uses: usize,
}

struct Word {
    hash: u64,
    first_event: i64,
}

impl Words {
    fn add(&mut self, text: &str, sequence: i64) {
        if self.seen.len() > MAX_WORDS || !is_word(text) {
            return;
        }
        self.uses += 1;

        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(text);
        if self.seen.iter().all(|word| word.hash != hash) {
            self.seen.push(Word {
                hash,
                first_event: sequence,
            });
        }
    }

    /// Whether the field is a choice between a few words, such as a currency or a status.
    fn is_choice(&self) -> bool {
        self.seen.len() <= MAX_WORDS && self.uses >= self.seen.len() * MIN_USES_PER_WORD
    }
}

fn is_word(text: &str) -> bool {
    let is_part_of_word = |c: char| c.is_alphanumeric() || matches!(c, '_' | '.' | '-');
    text.chars().all(is_part_of_word) && (1..=MAX_WORD_CHARS).contains(&text.chars().count())
}
