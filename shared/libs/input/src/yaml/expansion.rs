//! Measures what the aliases of a YAML text expand to, without building it. The library limits how
//! often it follows an alias, but not how much each one repeats.

use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::cell::Cell;
use std::fmt;

/// About what one value takes in memory, besides its text.
const VALUE_BYTES: usize = 64;
const MAX_BYTES: usize = 64 << 20;

pub(super) const TOO_LARGE: &str = "with its aliases written out, it has more than a million \
    values or 64 MiB: make the anchors smaller, or use them less often";

/// Whether the text expands beyond the limit. Invalid YAML is measured up to its first error.
pub(super) fn is_too_large(text: &str) -> bool {
    if !text.contains('&') {
        return false;
    }

    let bytes = Cell::new(0);
    let _ = Measure(&bytes).deserialize(serde_yaml::Deserializer::from_str(text));
    bytes.get() > MAX_BYTES
}

/// Adds up the size of all values, and fails at the limit.
#[derive(Clone, Copy)]
struct Measure<'a>(&'a Cell<usize>);

impl Measure<'_> {
    fn add<E: de::Error>(self, bytes: usize) -> Result<(), E> {
        self.0.update(|total| total + bytes);
        if self.0.get() > MAX_BYTES {
            return Err(E::custom(TOO_LARGE));
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Measure<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        self.add(VALUE_BYTES)?;
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Measure<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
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

    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        self.add(text.len())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut pairs: A) -> Result<(), A::Error> {
        while pairs.next_entry_seed(self, self)?.is_some() {}
        Ok(())
    }

    /// A value with a tag.
    fn visit_enum<A: de::EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        let ((), value) = tagged.variant_seed(self)?;
        de::VariantAccess::newtype_variant_seed(value, self)
    }
}

#[cfg(test)]
mod tests {
    use crate::yaml::parse;

    #[test]
    fn aliases_may_repeat_only_so_much() {
        let repeated = |start: &str, anchor: &str, count| {
            format!("{start}a: &a {anchor}\nb: [{}]", "*a, ".repeat(count))
        };
        let long_text = "x".repeat(1 << 20);
        let long_list = format!("[{}]", "1, ".repeat(1000));

        for anchor in [&long_text, &long_list] {
            assert!(parse(&repeated("", anchor, 10)).is_ok());
            for start in ["", "c: [~, 1.5, -1, true, !tag x]\n"] {
                let error = parse(&repeated(start, anchor, 5000)).unwrap_err().error;
                assert!(error.message.contains("aliases"), "{error}");
            }
        }
    }
}
