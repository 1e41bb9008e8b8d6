//! Limits on what a statement may read.

use super::plans::{Execution, Request};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of pages for statements that are not in `HIGHER_LIMITS`.
const DEFAULT_MAX: i64 = 1_000;
/// Maximum number of pages for a request that only reads.
const MAX_PER_REQUEST: i64 = 50_000;
/// Maximum number of pages to write the 500 deliveries of a replay's batch. A single replay uses
/// the same statement, and gets `DEFAULT_MAX`.
const MAX_PER_REPLAY_BATCH: i64 = 20_000;
/// Maximum numbers of pages in a retry of 1,200 failures that lie in different pages: for the events
/// of one step, if a key needs them, and for counting the subscription's deliveries.
const MAX_FOR_SCATTERED_EVENTS: i64 = 3_500;
const MAX_FOR_SCATTERED_COUNT: i64 = 6_000;
/// Maximum number of pages to look up the events of 500 open deliveries for a changed filter.
const MAX_FOR_CHANGED_FILTER: i64 = 2_500;

/// Statements that may read more, and what their cost depends on. None depends on the length of the
/// log or of the delivery history.
const HIGHER_LIMITS: &[(&str, i64)] = &[
    // A batch of 200 candidates, or a page of 500 events, which may each lie in another page.
    ("events::LIST", 2_500),
    ("events::CONTENTS", 2_500),
    // Up to 10,001 deliveries that are failed or open, which may each lie in another page.
    ("events::IN_STATES", 4_000),
    // Events per page times subscriptions of their source, and the last attempt of one of them.
    ("events::DELIVERY_SUMMARIES", 6_000),
    // The events of a report's period that match a search: a look-up for each subscription.
    ("store::ACCOUNTS", 4_000),
    // A batch of 500 events: a few index look-ups for each.
    ("statements::CHECK_BATCH", 6_000),
    ("statements::LOCK_BATCH", 6_000),
    ("statements::REPLAY_RESULTS", 6_000),
    // Rows read per filtered page.
    ("deliveries::NEWEST", 3_000),
    ("deliveries::NEWEST_FAILED", 3_000),
    ("deliveries::FOR_SUBSCRIPTION", 3_000),
    // 500 rows per page, each with its subscription and its last attempt.
    ("deliveries::BY_IDS", 5_000),
    // 2,000 deliveries, each with its last attempt.
    ("deliveries::FAILURES", 11_000),
    // The 4,000 deliveries around the failures of a finding, and their events.
    ("store::DELIVERED_AROUND", 6_000),
    ("store::TYPES_AND_SIZES", 5_000),
    // Up to 1,000 open deliveries of each subscription that has any, each in another page.
    ("undelivered::DUE", 4_000),
    ("entries::LIST", 1_500),
    // The tokens of a page, each with its owner's current rights.
    ("tokens::LIST", 3_500),
    // Subscriptions times up to 2,002 counted rows, plus the oldest due delivery of each.
    ("statements::LIST_SUBSCRIPTIONS", 4_000),
    // The same, with the rows of failed deliveries and the attempts of a few open ones.
    ("store::SUBSCRIPTION_FACTS", 8_000),
    ("samples::BACKLOG", 2_000),
    // The minutes of a week, whose samples may each lie in another page.
    ("samples::READ", 10_500),
    // 180 steps for each source of a member: here, one.
    ("samples::STEPS", 1_500),
    // Subscriptions times up to 10,000 counted deliveries. The sample may be taken during a bulk
    // change, before any vacuum.
    ("samples::TAKE", 70_000),
    // Up to 10,001 counted rows, which may each lie in another page: here, about 3,400 pages.
    ("deliveries::COUNT_FAILED", 4_000),
    // The thousand deliveries of a step, each by its id.
    ("statements::FIND_FAILED", 6_000),
    ("statements::NOT_TRIED_SINCE", 6_000),
    // Once per action, the deliveries that it cancels.
    ("statements::LIST_CANCEL", 25_000),
    // A thousand changed rows per step, each in six indexes.
    ("statements::RETRY_PICKED", 30_000),
    ("statements::CANCEL_DELIVERIES", 25_000),
    ("statements::REPLACE_FAILED", 25_000),
    // A page of 20,000 deliveries, which here lie next to each other.
    ("statements::NEWEST_OF_KEYS", 1_500),
    // 2,000 open deliveries, each with a look-up among the erased events.
    ("statements::OLDEST_OPEN", 5_000),
    // The same deliveries. Each is locked, found again, and changed in its indexes.
    ("statements::ASSIGN_KEYS", 80_000),
    // About 200 pages. A new connection also reads the catalog, and this step is not repeated.
    ("store::RECORD_EVALUATION", 3_500),
    // Once per action, the index entries of the deliveries that it has cancelled: here, 20,000.
    ("statements::END_FAILING", 25_000),
    // The subscription's backlog: here, a thousand deliveries.
    ("statements::DELETE_SUBSCRIPTION", 25_000),
];

/// Statements that no request of this test runs.
const NOT_WALKED: &[&str] = &[
    // Used only by live pages and by the indexer. slow/plans.rs checks their plans.
    "events::AFTER",
    "index::PAGE",
    "index::PIECE_BYTES",
    "index::WORD_PIECE_BYTES",
    "index::WORDS_OF_BLOCK",
    // The indexer deletes one range of the primary key.
    "index::TAKE_PIECES",
    "index::TAKE_WORD_PIECES",
    "index::FINISH_BLOCK",
    "index::FORGET_OUTDATED",
    // Used only with ordering keys. It reads one delivery by its id.
    "status::KEYED_DELIVERY",
    // Used only for erased events. slow/plans.rs checks its plan.
    "erased::SHOW",
    // Used only for a source that began in the last week. slow/plans.rs checks its plan.
    "sources::YOUNG",
    // The scan before an erasure reads the whole log on purpose. slow/plans.rs checks the plan
    // of each step.
    "store::CONTENTS",
    // Used only when a managed source gets a shorter retention, and stops at 100,000 events.
    // slow/plans.rs checks its plan.
    "managed::COUNT_OLDER",
    // An erasure reads and changes the rows of one block at a time, by their primary key.
    "index::BLOCK_PARTS",
    "index::REPLACE",
    // Reads deliveries only while a partition is detached.
    "store::RETURNING_DAY",
];

/// Whether a table grows with the log or with the delivery history.
fn is_big(table: &str) -> bool {
    table.starts_with("events_2")
        || matches!(
            table,
            "search_terms" | "search_words" | "deliveries" | "attempts" | "audit"
        )
}

/// Whether a statement reads or updates such a table, however its lines are wrapped.
fn uses_big_table(sql: &str) -> bool {
    let tables = "events|search_terms|search_words|deliveries|deliveries_with_cause|attempts|audit";
    let pattern = format!(r"(from|join|update)\s+hooks_relay\.({tables})\s");
    Regex::new(&pattern).expect("a pattern").is_match(sql)
}

/// Asserts that no request breaks a limit, and that every statement on a big table was run.
///
/// `failed` is the number of failed deliveries. The plan and the start of a bulk retry read them all,
/// with the last attempt of each.
pub fn check(requests: &[Request], failed: i64) {
    let mut errors = BTreeSet::new();
    for request in requests {
        for error in broken_limits(request, failed) {
            errors.insert(format!("{error}: {}", request.label));
        }
    }

    let seen: BTreeSet<_> = requests
        .iter()
        .flat_map(|request| &request.executions)
        .filter_map(|execution| execution.name)
        .collect();
    for sql in hooks_inspector::statements().iter() {
        if uses_big_table(sql.text) && !seen.contains(sql.name) && !NOT_WALKED.contains(&sql.name) {
            errors.insert(format!(
                "{} was not run: add a request to walk.rs that uses it",
                sql.name
            ));
        }
    }

    assert!(
        errors.is_empty(),
        "{} faults:\n{}",
        errors.len(),
        errors.into_iter().collect::<Vec<_>>().join("\n")
    );
}

/// Describes the limits that this request or its statements break.
pub fn broken_limits(request: &Request, failed: i64) -> Vec<String> {
    let mut errors: Vec<_> = request
        .executions
        .iter()
        .filter_map(|execution| error(request, execution, failed))
        .collect();

    if request.label.starts_with("GET") && request.pages() > MAX_PER_REQUEST {
        errors.push(format!("{} pages", request.pages()));
    }
    errors
}

/// Describes the limit that an execution breaks, if any.
fn error(request: &Request, execution: &Execution, failed: i64) -> Option<String> {
    let name = execution.name.unwrap_or(&execution.text);
    let is_batch = request.label.starts_with("POST /api/events/replay ");
    let is_scattered = request.label.ends_with(r#""sub_busy","state":"failed"}"#);
    let changes_filter = request.label.contains(r#"{"where":"#);
    let bound = match name {
        "statements::PLAN_RETRY" => DEFAULT_MAX + 5 * failed,
        "statements::LIST_RETRY" => DEFAULT_MAX + 10 * failed,
        "statements::REPLAY_EVENT" if is_batch => MAX_PER_REPLAY_BATCH,
        "events::OLDEST" if is_scattered => MAX_FOR_SCATTERED_EVENTS,
        "events::OLDEST" if changes_filter => MAX_FOR_CHANGED_FILTER,
        "statements::LIST_SUBSCRIPTIONS" if is_scattered => MAX_FOR_SCATTERED_COUNT,
        name => HIGHER_LIMITS
            .iter()
            .find(|(known, _)| *known == name)
            .map_or(DEFAULT_MAX, |(_, bound)| *bound),
    };
    if execution.pages > bound {
        return Some(format!(
            "{name} reads {} pages, more than {bound}",
            execution.pages
        ));
    }

    if let Some(table) = execution.read_whole.iter().find(|table| is_big(table)) {
        return Some(format!("{name} reads all of {table}"));
    }

    let days = execution
        .tables
        .iter()
        .filter(|table| table.starts_with("events_2"));
    if days.count() > 1 {
        return Some(format!(
            "{name} reads more than one day: {:?}",
            execution.tables
        ));
    }
    None
}

/// Prints the most expensive run of each statement, and the most expensive requests.
pub fn report(requests: &[Request]) {
    let mut worst: BTreeMap<&str, (&Execution, &str)> = BTreeMap::new();
    for request in requests {
        for execution in &request.executions {
            let known = worst
                .entry(execution.name.unwrap_or(&execution.text))
                .or_insert((execution, &request.label));
            if execution.pages > known.0.pages {
                *known = (execution, &request.label);
            }
        }
    }

    for (name, (execution, label)) in worst {
        let name: String = name.chars().take(28).collect();
        println!(
            "{name:<28} {:>7} pages {:>7.1} ms  {label}",
            execution.pages, execution.milliseconds
        );
    }

    let mut requests: Vec<_> = requests
        .iter()
        .map(|request| (request.pages(), request))
        .collect();
    requests.sort_by_key(|(pages, _)| -pages);
    for (pages, request) in requests.iter().take(20) {
        println!(
            "{pages:>7} pages in {:>4} statements  {}",
            request.executions.len(),
            request.label
        );
    }
}
