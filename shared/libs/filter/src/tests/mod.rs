//! Tests of the whole crate. This file has those of the shared vectors and of the index.

mod charsets;
mod conditions;
mod errors;
mod events;
mod questions;
mod search;
mod short;

use crate::{Document, DocumentIndex, Filter};

const VECTORS: &str = include_str!("../../../../../tests/vectors/filters.json");

fn matches(document: &str, filter: &str) -> bool {
    let document = Document::json(document.to_owned()).expect("valid JSON");
    Filter::for_json(filter)
        .unwrap_or_else(|errors| panic!("{filter}: {errors}"))
        .matches(&document)
}

#[derive(serde::Deserialize)]
struct Case<'a> {
    #[serde(borrow)]
    document: &'a serde_json::value::RawValue,
    #[serde(borrow, rename = "where")]
    filter: &'a serde_json::value::RawValue,
    #[serde(rename = "match")]
    matches: bool,
}

#[test]
fn vectors_have_the_expected_result() {
    let cases: Vec<Case<'_>> = serde_json::from_str(VECTORS).expect("cases");
    assert!(cases.len() > 400);

    for case in cases {
        let document = case.document.get();
        let filter = case.filter.get();

        assert_eq!(
            matches(document, filter),
            case.matches,
            "{document} {filter}"
        );
    }
}

#[test]
fn index_uses_the_condition_that_excludes_most() {
    let documents = [0, 1, 2].map(|n| {
        Document::json(format!(r#"{{"type":"push","n":{n},"id":"evt-{n}"}}"#)).expect("valid JSON")
    });
    let index = DocumentIndex::default();

    for member in [
        r#""n":2"#,
        r#""n":{"$gt":1}"#,
        r#""id":{"$endsWith":"-2"}"#,
        r#""n":{"$in":[2,7]}"#,
    ] {
        let filter = Filter::for_json(&format!(r#"{{"type":"push",{member}}}"#)).expect(member);
        assert_eq!(index.candidates(&filter, documents.iter()), [2], "{member}");
    }
}

#[test]
fn index_finds_all_documents_that_match() {
    let cases: Vec<Case<'_>> = serde_json::from_str(VECTORS).expect("cases");
    let documents = cases
        .iter()
        .map(|case| Document::json(case.document.get().to_owned()));
    let mut documents: Vec<Document> = documents
        .map(|document| document.expect("valid JSON"))
        .collect();
    let many: Vec<usize> = (0..200).collect();
    documents.push(Document::json(format!("{{\"type\":{many:?}}}")).expect("valid JSON"));

    let index = DocumentIndex::default();
    let mut skipped = 0;
    let filters = cases
        .iter()
        .map(|case| case.filter.get())
        .chain(["{\"type\":150}", "{\"type\":\"none\"}"]);

    for text in filters {
        let filter = Filter::for_json(text).expect(text);
        let candidates = index.candidates(&filter, documents.iter());

        for (number, document) in documents.iter().enumerate() {
            let is_candidate = candidates.contains(&number);
            assert!(
                is_candidate || !filter.matches(document),
                "{text} {document:?}"
            );
            skipped += usize::from(!is_candidate);
        }
    }

    assert!(
        skipped > cases.len() * documents.len() / 4,
        "only {skipped} were skipped"
    );
}
