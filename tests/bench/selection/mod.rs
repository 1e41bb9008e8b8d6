//! `selection`: asks questions about stored events through every interface, on logs that grow along
//! one axis each. It measures the time until the complete answer.

mod log;
mod questions;

use crate::options::Options;
use crate::report::ScenarioResults;
use log::{Log, Shape};
use questions::Question;
use std::time::Instant;

const EVENTS: usize = 20_000;

pub async fn run(options: &Options) {
    let mut report = ScenarioResults::new(options);

    for (log_name, shape) in shapes(options) {
        let name = |question: &Question| format!("{} in {log_name}", question.name);
        let mut questions = questions::all();
        questions.retain(|question| report.is_selected(&name(question)));
        if questions.is_empty() {
            continue;
        }

        let mut logs = Vec::new();
        for (side, folder) in options.builds() {
            logs.push((side, Log::create(&folder, shape).await));
        }

        for question in &questions {
            let measure = async |log: &Log| {
                let began = Instant::now();
                let found = question.ask(log).await;
                let elapsed = began.elapsed().as_secs_f64() * 1e3;
                vec![
                    ("ms".to_owned(), elapsed),
                    ("found".to_owned(), found as f64),
                ]
            };
            report.compare(&name(question), &logs, measure).await;
        }
        for (_, log) in &logs {
            log.stop().await;
        }
    }
    report.finish();
}

fn shapes(options: &Options) -> Vec<(&'static str, Shape)> {
    let usual = Shape {
        events: options.events.unwrap_or(EVENTS),
        days: 2,
        sources: 1,
        subscriptions: 20,
        items: 5,
        compressed: 0,
        is_indexed: true,
    };
    // `bench quick` has no rounds.
    if options.rounds == 0 {
        return vec![("the usual log", usual)];
    }

    let unindexed = Shape {
        is_indexed: false,
        ..usual
    };
    vec![
        ("the usual log", usual),
        (
            "ten times the events",
            Shape {
                events: 10 * usual.events,
                ..usual
            },
        ),
        ("20 days", Shape { days: 20, ..usual }),
        (
            "100 sources",
            Shape {
                sources: 100,
                ..usual
            },
        ),
        (
            "1,000 sources",
            Shape {
                sources: 1_000,
                ..usual
            },
        ),
        (
            "1,000 subscriptions",
            Shape {
                subscriptions: 1_000,
                ..usual
            },
        ),
        (
            "five large gzip bodies",
            Shape {
                compressed: 5,
                ..usual
            },
        ),
        ("bodies of 10 KB", Shape { items: 85, ..usual }),
        (
            "bodies of 10 KB without an index",
            Shape {
                items: 85,
                ..unindexed
            },
        ),
    ]
}
