//! The tests that can set a value in a failed event apart from the values that delivered events
//! have in the same field, such as "is null" or "is a longer list".

use hooks_filter::Node;
use std::collections::HashSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// A finding never quotes a value that is longer than this.
const MAX_VALUE_CHARACTERS: usize = 100;
/// From 2^53 on, an `f64` rounds integers, so a finding can't quote such a number as a limit.
const MAX_EXACT_NUMBER: f64 = (1_u64 << 53) as f64;

/// A property that a field's value can have. Among equally good tests, the earlier variant wins.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum ValueTest {
    /// `null`, `true` or `false`.
    Word(&'static str),
    Missing,
    Empty(JsonType),
    Text(String),
    Number(String),
    Present,
    JsonType(JsonType),
    /// The string has a character of four bytes, which MySQL's `utf8` can't store.
    Emoji,
    NonAscii,
    /// The list or string is longer than in every delivered event.
    Longer(JsonType),
    /// The body has more bytes than that of every delivered event.
    Larger,
    /// The number is higher than in every delivered event.
    Above,
    /// The number is lower than in every delivered event.
    Below,
}

/// The types of JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum JsonType {
    Null,
    Boolean,
    Number,
    String,
    List,
    Object,
}

/// The properties of a JSON value that the tests look at.
#[derive(Debug)]
pub struct ValueFacts {
    kind: JsonType,
    /// The test for exactly this value. None for long values, and non-empty lists and objects.
    exact: Option<ValueTest>,
    /// The number of characters in a string, or of elements in a list.
    length: usize,
    number: Option<f64>,
    pub has_emoji: bool,
    pub is_ascii: bool,
}

impl ValueFacts {
    pub fn of(node: Node<'_>) -> Self {
        let plain = |kind, exact| Self {
            kind,
            exact,
            length: 0,
            number: None,
            has_emoji: false,
            is_ascii: true,
        };

        let Some(text) = node.text() else {
            let kind = if node.is_array() {
                JsonType::List
            } else {
                JsonType::Object
            };
            return Self {
                length: node.elements().count(),
                ..plain(kind, node.is_leaf().then_some(ValueTest::Empty(kind)))
            };
        };

        if node.is_string() {
            let is_ascii = text.is_ascii();
            let length = text.chars().count();
            let exact = match length {
                0 => Some(ValueTest::Empty(JsonType::String)),
                1..=MAX_VALUE_CHARACTERS => Some(ValueTest::Text(text.to_string())),
                _ => None,
            };
            return Self {
                length,
                has_emoji: !is_ascii && text.chars().any(|c| c.len_utf8() == 4),
                is_ascii,
                ..plain(JsonType::String, exact)
            };
        }

        match &*text {
            "null" => plain(JsonType::Null, Some(ValueTest::Word("null"))),
            "true" => plain(JsonType::Boolean, Some(ValueTest::Word("true"))),
            "false" => plain(JsonType::Boolean, Some(ValueTest::Word("false"))),
            digits => {
                let number = digits
                    .parse()
                    .ok()
                    .filter(|number: &f64| number.is_finite());
                Self {
                    number,
                    ..plain(JsonType::Number, exact_number(digits, number))
                }
            }
        }
    }
}

/// The test for exactly this number. It treats `1.0` as `1`, as filters do, but doesn't round long
/// integers, which may be ids.
fn exact_number(digits: &str, number: Option<f64>) -> Option<ValueTest> {
    let text = if digits.contains(['.', 'e', 'E']) {
        number?.to_string()
    } else {
        digits.to_owned()
    };
    (text.len() <= MAX_VALUE_CHARACTERS).then_some(ValueTest::Number(text))
}

/// A summary of the values that the delivered events have in one field.
#[derive(Debug, Default, Clone)]
pub struct DeliveredValues {
    kinds: Vec<JsonType>,
    /// The hashes of the values. A collision can only hide a finding.
    exact: HashSet<u64>,
    pub has_emoji: bool,
    pub has_non_ascii: bool,
    longest_list: usize,
    longest_string: usize,
    lowest: Option<f64>,
    highest: Option<f64>,
}

/// A test that a failed event's value meets, but no delivered value does.
#[derive(Debug)]
pub struct Difference {
    pub test: ValueTest,
    /// How far the value is from the delivered ones, if the test compares a length or a number.
    pub gap: Option<Gap>,
}

/// A failed value and the closest delivered value. The handler's limit lies somewhere between them.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Gap {
    pub failed: f64,
    pub delivered: f64,
}

impl Gap {
    pub fn width(self) -> f64 {
        (self.failed - self.delivered).abs()
    }
}

impl DeliveredValues {
    pub fn add(&mut self, value: &ValueFacts) {
        if !self.kinds.contains(&value.kind) {
            self.kinds.push(value.kind);
        }
        self.exact.extend(value.exact.as_ref().map(hash));
        self.has_emoji |= value.has_emoji;
        self.has_non_ascii |= !value.is_ascii;

        match (value.kind, value.number) {
            (JsonType::List, _) => self.longest_list = self.longest_list.max(value.length),
            (JsonType::String, _) => self.longest_string = self.longest_string.max(value.length),
            (_, Some(number)) => {
                self.lowest = Some(self.lowest.map_or(number, |lowest| lowest.min(number)));
                self.highest = Some(self.highest.map_or(number, |highest| highest.max(number)));
            }
            _ => {}
        }
    }

    /// The tests that this value meets, but none of the field's delivered values does.
    pub fn differences(&self, value: ValueFacts) -> Vec<Difference> {
        let mut tests = Vec::new();
        if self.kinds.is_empty() {
            tests.push(ValueTest::Present);
        } else if !self.kinds.contains(&value.kind) {
            tests.push(ValueTest::JsonType(value.kind));
        }
        if value.has_emoji && !self.has_emoji {
            tests.push(ValueTest::Emoji);
        }
        if !value.is_ascii && !self.has_non_ascii {
            tests.push(ValueTest::NonAscii);
        }

        let beyond = self.beyond(&value);
        tests.extend(value.exact.filter(|test| !self.exact.contains(&hash(test))));

        let differences = tests.into_iter().map(|test| Difference { test, gap: None });
        differences.chain(beyond).collect()
    }

    /// The difference, if this value is longer, higher or lower than all delivered values of its
    /// type.
    fn beyond(&self, value: &ValueFacts) -> Option<Difference> {
        let difference = |test, failed, delivered| {
            let gap = Some(Gap { failed, delivered });
            Some(Difference { test, gap })
        };

        if let Some(number) = value.number {
            let (lowest, highest) = self.lowest.zip(self.highest)?;
            if [number, lowest, highest]
                .iter()
                .any(|number| number.abs() >= MAX_EXACT_NUMBER)
            {
                return None;
            }
            if number > highest {
                return difference(ValueTest::Above, number, highest);
            }
            if number < lowest {
                return difference(ValueTest::Below, number, lowest);
            }
            return None;
        }

        let longest = match value.kind {
            JsonType::List => self.longest_list,
            _ => self.longest_string,
        };
        if value.length <= longest || !self.kinds.contains(&value.kind) {
            return None;
        }
        difference(
            ValueTest::Longer(value.kind),
            value.length as f64,
            longest as f64,
        )
    }
}

fn hash(test: &ValueTest) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(test)
}
