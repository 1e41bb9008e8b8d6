//! Finds both lines of a duplicate key. The YAML library reports only where the mapping begins.
//!
//! The library reveals positions only in errors, so this takes three passes. The first pass numbers
//! all keys and finds the two that are equal. Each of the other passes fails on purpose at one of
//! these two keys, and takes the line from the error.

use super::YamlError;
use crate::FieldError;
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::collections::HashMap;
use std::fmt;

/// Returns an error for the first duplicate key, if the text is valid YAML up to there.
pub fn find(text: &str) -> Option<YamlError> {
    let mut walk = Walk::default();
    walk.run(text);
    let duplicate = walk.duplicate?;

    let first = line_of_key(text, duplicate.first)?;
    let second = line_of_key(text, duplicate.second)?;
    let lines = if first == second {
        format!("line {first}")
    } else {
        format!("lines {first} and {second}")
    };

    let message = format!("is defined twice, on {lines}: merge the two, or remove one");
    let path = walk.path.concat();
    Some(YamlError {
        line: Some(second),
        error: FieldError::new(path.strip_prefix('.').unwrap_or(&path), message),
    })
}

/// The line of the key with this number.
fn line_of_key(text: &str, number: usize) -> Option<usize> {
    let mut walk = Walk {
        fail_at: Some(number),
        ..Walk::default()
    };
    walk.run(text)
}

/// The numbers of two equal keys in one mapping.
struct DuplicateKeys {
    first: usize,
    second: usize,
}

/// One pass over a document.
#[derive(Default)]
struct Walk {
    /// The number of the latest key.
    key_count: usize,
    /// The number of the key at which to fail on purpose.
    fail_at: Option<usize>,
    /// The steps to the current value, such as `.push` or `[0]`.
    path: Vec<String>,
    duplicate: Option<DuplicateKeys>,
}

impl Walk {
    /// Returns the line at which the pass failed.
    fn run(&mut self, text: &str) -> Option<usize> {
        let error = self
            .deserialize(serde_yaml::Deserializer::from_str(text))
            .err()?;
        error.location().map(|at| at.line())
    }
}

impl<'de> DeserializeSeed<'de> for &mut Walk {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Walk {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let mut seen = HashMap::new();
        while let Some(key) = map.next_key_seed(KeyVisitor(self))? {
            self.path.push(format!(".{key}"));
            if let Some(first) = seen.insert(key, self.key_count) {
                self.duplicate = Some(DuplicateKeys {
                    first,
                    second: self.key_count,
                });
                return Err(de::Error::custom("duplicate key"));
            }

            map.next_value_seed(&mut *self)?;
            self.path.pop();
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        for index in 0_usize.. {
            self.path.push(format!("[{index}]"));
            let item = items.next_element_seed(&mut *self)?;
            self.path.pop();
            if item.is_none() {
                break;
            }
        }
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }
}

/// Reads and counts a key.
struct KeyVisitor<'a>(&'a mut Walk);

impl<'de> DeserializeSeed<'de> for KeyVisitor<'_> {
    type Value = String;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<String, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for KeyVisitor<'_> {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E: de::Error>(self, key: &str) -> Result<String, E> {
        self.0.key_count += 1;
        if self.0.fail_at == Some(self.0.key_count) {
            Err(E::custom("found"))
        } else {
            Ok(key.to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::config::yaml::parse;

    #[test]
    fn duplicate_key_names_both_lines() {
        for (text, key, line, lines) in [
            (
                "# a\npush:\n  lease: 1m\nsources: {push: 1}\npush:\n  drain: 1s\n",
                "push",
                5,
                "lines 2 and 5",
            ),
            (
                "a:\n  x: 1\nb:\n  y: [true, null, -1.5]\n  x: 1\n  \"x\": 2\n",
                "b.x",
                6,
                "lines 5 and 6",
            ),
            (
                "a:\n  - x: 1\n  - y: |\n      x: text\n    x: 1\n    x: 2\n",
                "a[1].x",
                6,
                "lines 5 and 6",
            ),
            ("a: &a {x: 1}\nb: *a\nc: {7: 1, 7: 2}\n", "c.7", 3, "line 3"),
        ] {
            let invalid = parse(text).expect_err(text);

            assert_eq!(invalid.error.field, key, "{invalid:?}");
            assert_eq!(invalid.line, Some(line), "{invalid:?}");
            assert!(
                invalid
                    .error
                    .message
                    .contains(&format!("twice, on {lines}:")),
                "{invalid:?}"
            );
        }
    }
}
