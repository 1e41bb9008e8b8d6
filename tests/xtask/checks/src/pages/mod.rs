//! The generated pages of `docs` that need no program's private code.

mod environment;
mod evidence;
mod markdown;
mod providers;
mod services;
mod system_events;
mod variables;

use hooks_testkit::db::TestDb;

use crate::Findings;

/// Checks that every page is current, or writes it under `cargo generate`. `db` is a migrated
/// database.
pub async fn check(db: &TestDb) -> Findings {
    let findings = [
        services::check().await,
        environment::check(),
        evidence::check(),
        providers::check(),
        system_events::check(db).await,
    ];
    findings.concat()
}
