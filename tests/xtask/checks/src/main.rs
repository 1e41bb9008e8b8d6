//! Checks the repository rather than the product: its rules, and whether its generated pages are
//! current. `cargo lint` runs this program. Under `cargo generate`, it writes those pages instead.

mod pages;
mod repository;
mod rules;

use std::process::ExitCode;

use hooks_testkit::db::TestDb;
use hooks_testkit::generated::is_generating;

/// What a check has found, with one message for each violation.
type Findings = Vec<String>;

#[tokio::main]
async fn main() -> ExitCode {
    // These come first, so that they are reported even if the database cannot be created.
    let mut findings = Findings::new();
    if !is_generating() {
        findings = rules::check();
        report(&findings);
    }

    let db = TestDb::create().await;
    let mut later_findings = pages::check(&db).await;
    if !is_generating() {
        later_findings.extend(rules::migrations::compare_with(&db).await.err());
        later_findings.extend(rules::descriptions::check(&db).await);
    }
    report(&later_findings);

    if findings.is_empty() && later_findings.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn report(findings: &Findings) {
    for finding in findings {
        eprintln!("error: {finding}");
    }
}
