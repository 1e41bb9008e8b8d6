//! Narrows down the documents that a filter must be applied to.

use crate::condition::{Condition, Literal, ValueTest};
use crate::document::{Document, Value};
use crate::filter::Filter;
use crate::scalar::Scalar;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};

/// Speeds up applying many filters to the same documents. Most filters require a certain value at a
/// certain path, such as `type`. The index reads each such path once for all filters, and then
/// tells each filter which documents it can possibly match.
#[derive(Debug, Default)]
pub struct DocumentIndex(Mutex<HashMap<Vec<String>, PathIndex>>);

/// The values that the documents have at one path. A document is identified by its list position.
#[derive(Debug, Default)]
struct PathIndex {
    by_value: BTreeMap<Scalar<'static>, Vec<usize>>,
    /// The documents with more than [`MAX_VALUES`] values at this path, and those whose unreadable body
    /// hides the values. They are always candidates.
    unindexed: Vec<usize>,
}

/// The maximum number of indexed values per document and path. Lists can have millions of elements.
const MAX_VALUES: usize = 100;

impl DocumentIndex {
    /// The positions of the documents that the filter may match, or may find unreadable.
    /// `documents` must be the same in every call.
    pub fn candidates<'a>(
        &self,
        filter: &Filter,
        documents: impl ExactSizeIterator<Item = &'a Document> + Clone,
    ) -> Vec<usize> {
        let mut by_path = self.0.lock();

        // A match must pass every required test, so the candidates of any one test include all
        // matches. Use the shortest such list.
        let mut fewest: Option<Vec<usize>> = None;
        visit_required_tests(filter.condition(), &[], &mut |path, test| {
            if fewest.as_ref().is_some_and(Vec::is_empty) {
                return;
            }

            let index = by_path
                .entry(path.to_vec())
                .or_insert_with(|| PathIndex::read(path, documents.clone()));
            let candidates = index.passing(test);
            match &fewest {
                Some(shortest) if shortest.len() <= candidates.len() => {}
                _ => fewest = Some(candidates),
            }
        });

        let mut candidates = fewest.unwrap_or_else(|| (0..documents.len()).collect());
        candidates.sort_unstable();
        candidates.dedup();
        candidates
    }
}

impl PathIndex {
    /// The documents that may have a value that passes the test.
    fn passing(&self, test: &ValueTest) -> Vec<usize> {
        let mut candidates = self.unindexed.clone();
        match test {
            ValueTest::Equals(Literal::Scalar(value)) => {
                candidates.extend(self.by_value.get(value).into_iter().flatten())
            }
            _ => candidates.extend(
                self.by_value
                    .iter()
                    .filter(|(value, _)| test.accepts(value))
                    .flat_map(|(_, documents)| documents),
            ),
        }
        candidates
    }

    fn read<'a>(path: &[String], documents: impl Iterator<Item = &'a Document>) -> Self {
        let mut index = Self::default();
        for (number, document) in documents.enumerate() {
            let root = document.root();
            if path.first().is_some_and(|name| root.is_unknown(name)) {
                index.unindexed.push(number);
                continue;
            }

            let mut values = vec![root];
            for name in path {
                values = values
                    .into_iter()
                    .flat_map(Value::with_elements)
                    .filter_map(|value| value.member(name))
                    .collect();
            }

            let mut values = values.into_iter().flat_map(Value::with_elements);
            for value in values.by_ref().take(MAX_VALUES) {
                if let Value::Json(node) = value
                    && let Some(scalar) = node.scalar()
                {
                    index
                        .by_value
                        .entry(scalar.into_owned())
                        .or_default()
                        .push(number);
                }
            }

            if values.next().is_some() {
                index.unindexed.push(number);
            }
        }
        index
    }
}

/// Visits the tests that the index can answer, each with its path. Such a test must be passed by
/// every matching document, and only a scalar can pass it.
fn visit_required_tests(
    condition: &Condition,
    path: &[String],
    visit: &mut impl FnMut(&[String], &ValueTest),
) {
    match condition {
        Condition::Value(tests) => tests
            .iter()
            .filter(|test| test.needs_scalar())
            .for_each(|test| visit(path, test)),
        Condition::Object(members, _) => {
            for member in members {
                let member_path = [path, std::slice::from_ref(&member.name)].concat();
                visit_required_tests(&member.condition, &member_path, visit);
            }
        }
        Condition::All(conditions) => conditions
            .iter()
            .for_each(|part| visit_required_tests(part, path, visit)),
        _ => {}
    }
}
