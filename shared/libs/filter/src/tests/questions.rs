//! Questions that people ask about providers' own examples, which `questions.json` credits. Its
//! filters and answers are model-labelled, and were written before the filters first ran.

use crate::{Decision, Document, EventParts, Filter};
use serde_json::Value;

const QUESTIONS: &str = include_str!("../../../../../tests/vectors/questions.json");

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

#[test]
fn filters_answer_questions_about_real_examples() {
    let questions: Vec<Value> = serde_json::from_str(QUESTIONS).expect("questions");
    assert!(questions.len() >= 15);

    for question in &questions {
        let filter = Filter::read(text(&question["where"])).expect("a filter");
        let mut headers = vec![(
            "content-type".into(),
            text(&question["content_type"]).into(),
        )];
        for (name, value) in question["headers"].as_object().into_iter().flatten() {
            headers.push((name.as_str().into(), text(value).into()));
        }

        for event in question["events"].as_array().expect("events") {
            let body: Vec<u8> = match event["body_latin1"].as_str() {
                Some(bytes) => bytes.chars().map(|byte| byte as u8).collect(),
                None => text(&event["body"]).into(),
            };
            let answer = match filter.decide(&Document::event(&EventParts {
                event_type: event["type"].as_str(),
                method: "POST",
                target: b"/",
                headers: &headers,
                body: body.into(),
            })) {
                Decision::Match => "yes",
                Decision::Excluded => "no",
                Decision::Unreadable(_) => "undecided",
            };
            assert_eq!(answer, event["answer"], "{}: {event}", question["question"]);
        }
    }
}
