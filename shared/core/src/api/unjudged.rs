//! Names the events that a filter or a search leaves out, because it can't tell whether they match.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The first 20 events that were left out because a condition cannot read their body, such as
/// `demo/5`. A search for `!body?` finds them all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Unjudged(Vec<String>);

impl Unjudged {
    /// The most events that are named. A source that sends XML has millions.
    pub const MAX: usize = 20;

    /// Adds an event, unless enough are named.
    pub fn add(&mut self, source: &str, sequence: i64) {
        self.extend([format!("{source}/{sequence}")]);
    }

    /// The events, such as `demo/5`.
    pub fn names(&self) -> &[String] {
        &self.0
    }

    /// Whether every event was judged.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether there may be more events than are named.
    pub fn is_full(&self) -> bool {
        self.0.len() >= Self::MAX
    }

    /// A sentence for people. None if there is no event.
    pub fn describe(&self) -> Option<String> {
        let names = self.0.join(", ");
        let more = if self.is_full() {
            ", and maybe more"
        } else {
            ""
        };
        (!self.is_empty())
            .then(|| format!("Left out, because the filter cannot read the body: {names}{more}."))
    }
}

impl Extend<String> for Unjudged {
    fn extend<T: IntoIterator<Item = String>>(&mut self, names: T) {
        for name in names {
            if !self.is_full() && !self.0.contains(&name) {
                self.0.push(name);
            }
        }
    }
}

impl IntoIterator for Unjudged {
    type Item = String;
    type IntoIter = std::vec::IntoIter<String>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}
