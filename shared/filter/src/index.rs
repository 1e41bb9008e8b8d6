use crate::condition::{Condition, Literal, Test};
use crate::document::{Document, Value};
use crate::filter::Filter;
use crate::scalar::Scalar;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

/// Finds the documents that a filter may match, for many filters and the same documents. Most filters need a certain value
/// in a certain place, such as `type`. The index reads that place once for all of them.
#[derive(Debug, Default)]
pub struct Index(Mutex<HashMap<Vec<String>, Arc<PathIndex>>>);

/// What the documents have in one place. Documents are numbered in their order.
#[derive(Debug, Default)]
struct PathIndex {
    by_value: BTreeMap<Scalar<'static>, Vec<usize>>,
    /// Documents with more than [`MAX_VALUES`] there.
    unread: Vec<usize>,
}

/// Lists can have millions of elements.
const MAX_VALUES: usize = 100;

/// The value must be one of these.
struct Needed {
    path: Vec<String>,
    values: Vec<Scalar<'static>>,
}

impl Index {
    /// The numbers of the documents that can match. `documents` must be the same in every call.
    pub fn candidates<'a>(
        &self,
        filter: &Filter,
        documents: impl ExactSizeIterator<Item = &'a Document>,
    ) -> Vec<usize> {
        let Some(needed) = needed(filter.condition(), &[]) else { return (0..documents.len()).collect() };
        let mut places = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let place =
            places.entry(needed.path).or_insert_with_key(|path| Arc::new(PathIndex::read(path, documents)));
        let place = place.clone();
        drop(places);
        let with_value = needed.values.iter().filter_map(|value| place.by_value.get(value)).flatten();
        let mut found: Vec<usize> = with_value.chain(&place.unread).copied().collect();
        found.sort_unstable();
        found.dedup();
        found
    }
}

impl PathIndex {
    fn read<'a>(path: &[String], documents: impl Iterator<Item = &'a Document>) -> Self {
        let mut place = Self::default();
        for (number, document) in documents.enumerate() {
            let mut values = vec![document.root()];
            for name in path {
                values = values
                    .into_iter()
                    .flat_map(Value::with_elements)
                    .filter_map(|one| one.member(name))
                    .collect();
            }
            let mut values = values.into_iter().flat_map(Value::with_elements);
            for value in values.by_ref().take(MAX_VALUES) {
                if let Value::Json(node) = value
                    && let Some(scalar) = node.scalar()
                {
                    place.by_value.entry(scalar.into_owned()).or_default().push(number);
                }
            }
            if values.next().is_some() {
                place.unread.push(number);
            }
        }
        place
    }
}

/// The first place in which all matching documents have one of a few values.
fn needed(condition: &Condition, path: &[String]) -> Option<Needed> {
    match condition {
        Condition::Value(tests) => {
            let values = tests.iter().find_map(|test| match test {
                Test::Equals(Literal::Scalar(value)) => Some(vec![value.clone()]),
                Test::OneOf(values) => Some(values.clone()),
                _ => None,
            });
            values.map(|values| Needed { path: path.to_vec(), values })
        }
        Condition::Object(members, _) => members.iter().find_map(|member| {
            let path = [path, std::slice::from_ref(&member.name)].concat();
            needed(&member.condition, &path)
        }),
        Condition::All(conditions) => conditions.iter().find_map(|one| needed(one, path)),
        _ => None,
    }
}
