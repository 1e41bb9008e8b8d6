//! What a question about events costs when the log grows along one axis. It counts the statements
//! and the pages of all requests that the complete answer takes.

use crate::load;
use crate::plans::{self, mark};
use crate::test_app::{As, TestApp};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use std::time::Duration;

#[derive(Debug, Clone, Copy)]
struct Shape {
    events: i64,
    days: i64,
    sources: i64,
    subscriptions: i64,
    /// The length of a text in each body.
    words: i64,
}

const USUAL: Shape = Shape {
    events: 1_200,
    days: 2,
    sources: 1,
    subscriptions: 20,
    words: 10,
};

/// Each question, with the number of events in its answer.
const QUESTIONS: [(&str, usize); 6] = [
    ("q=id%3Do_7", 1),
    ("q=m%C3%BCller", 1),
    ("state=failed", 5),
    ("order=asc&limit=20", 20),
    ("limit=20", 20),
    // No index helps, so this reads every event.
    ("q=qty%3E99", 0),
];

#[derive(Debug, Clone, Copy)]
struct Cost {
    statements: i64,
    pages: i64,
}

/// The cost of each of the [`QUESTIONS`].
async fn measure(shape: Shape) -> Vec<Cost> {
    let options = ClusterOptions::default()
        .with("shared_preload_libraries", "auto_explain")
        .with("autovacuum", "off");
    let db = TestDb::on(&Cluster::start(options).await).await;

    let mut sql = include_str!("axes.sql").to_owned();
    for (name, value) in [
        ("{events}", shape.events),
        ("{days}", shape.days),
        ("{sources}", shape.sources),
        ("{subscriptions}", shape.subscriptions),
        ("{words}", shape.words),
    ] {
        sql = sql.replace(name, &value.to_string());
    }
    load::run(&db, &sql).await;
    load::log_plans(&db).await;

    let app = TestApp::on(db, "").await;
    app.indexed_within(Duration::from_mins(15)).await;
    let token = app.admin_token().await;
    let log = app.db.client().await;

    // The cheapest round counts, because the inspector's timers run statements too, and a new
    // connection reads the catalog.
    for (question, count) in [QUESTIONS; 3].concat() {
        mark(&log, question).await;
        let mut found = 0;
        let mut next = Some(format!("/api/events?{question}"));
        while let Some(path) = next {
            let page = app.get(As::Token(&token), &path).await.json();
            found += page["items"]
                .as_array()
                .unwrap_or_else(|| panic!("{page}"))
                .len();
            next = page["next"].as_str().map(str::to_owned);
            next.take_if(|_| question.contains("limit"));
        }
        assert_eq!(found, count, "{question} with {shape:?}");
    }
    mark(&log, "the end").await;

    let requests = plans::read(app.db.cluster());
    let cheapest = |(question, _): &(&str, usize)| {
        let rounds = requests.iter().filter(|request| request.label == *question);
        Cost {
            statements: rounds
                .clone()
                .map(|round| round.executions.len())
                .min()
                .expect("a round") as i64,
            pages: rounds.map(plans::Request::pages).min().expect("a round"),
        }
    };
    QUESTIONS.iter().map(cheapest).collect()
}

#[tokio::test]
async fn cost_follows_the_answer_along_every_axis() {
    let usual = measure(USUAL).await;
    let mut faults = Vec::new();

    // Besides twice the usual cost, each axis allows what a question must pay for its growth.
    let allow = |statements, pages| Cost { statements, pages };
    for (shape, allowed, for_scan) in [
        // One lookup in the index for each of twelve blocks. A scan reads ten times as much.
        (
            Shape {
                events: 12_000,
                ..USUAL
            },
            allow(5, 200),
            10,
        ),
        // A few statements for each day.
        (Shape { days: 20, ..USUAL }, allow(20 * 4, 20 * 40), 1),
        // No statement for a source, but a few rows on each day.
        (
            Shape {
                sources: 100,
                ..USUAL
            },
            allow(5, 100 * 120),
            1,
        ),
        // A few pages for each subscription, but none for a pair of it and an event.
        (
            Shape {
                subscriptions: 1_000,
                ..USUAL
            },
            allow(0, 1_000 * 6),
            1,
        ),
        (
            Shape {
                words: 500,
                ..USUAL
            },
            allow(0, 50),
            10,
        ),
    ] {
        let costs = measure(shape).await;
        println!("{shape:?}");

        for ((question, count), (cost, usual)) in QUESTIONS.iter().zip(costs.iter().zip(&usual)) {
            let line = format!("{question}: {cost:?}, usually {usual:?}");
            println!("  {line}");

            let factor = 2 * if *count == 0 { for_scan } else { 1 };
            if cost.statements > factor * usual.statements + allowed.statements
                || cost.pages > factor * usual.pages + allowed.pages
            {
                faults.push(format!("{shape:?} {line}"));
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}
