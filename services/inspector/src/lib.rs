//! The inspector, which serves the web console and the JSON API. The table in `routes` lists every
//! route with the callers who may use it; nothing else is served. Handlers run on the process's own
//! runtime, so they finish their work even if the client disconnects.
//!
//! Each feature is a folder with its rules, `api` and `store`. The pages in `console` build on the
//! features, which in turn build on `http`, `ui` and `event_log`. The doc comments of types that
//! derive `ToSchema`, and of their fields, appear in the API description.

pub mod app;
pub mod config;
pub mod manual;

// These are public only for the integration tests.
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod http;
#[doc(hidden)]
pub mod routes;

mod accounts;
mod alerts;
mod audit;
mod console;
mod erasure;
mod event_log;
mod findings;
mod overview;
mod problems;
mod push;
mod report;
mod sources;
mod state;
mod ui;

use hooks_postgres::Sql;

/// Every statement that the inspector runs. Tests prepare each one as the inspector's role and
/// check its plan.
pub fn statements() -> Vec<Sql> {
    let features = [
        accounts::store::statements(),
        alerts::store::STATEMENTS.to_vec(),
        audit::store::statements(),
        erasure::store::STATEMENTS.to_vec(),
        event_log::store::statements(),
        events::store::index::STATEMENTS.to_vec(),
        findings::store::STATEMENTS.to_vec(),
        overview::store::STATEMENTS.to_vec(),
        problems::missing::STATEMENTS.to_vec(),
        problems::store::STATEMENTS.to_vec(),
        problems::store::retention::STATEMENTS.to_vec(),
        problems::store::unreadable::STATEMENTS.to_vec(),
        push::store::statements(),
        sources::store::statements(),
    ];
    let shared = [
        http::idempotency::STATEMENTS,
        hooks_inspector_domain::books::store::STATEMENTS,
        hooks_inspector_domain::store::audit::STATEMENTS,
        hooks_inspector_domain::store::captured::STATEMENTS,
        hooks_inspector_domain::store::recovery::STATEMENTS,
        hooks_inspector_domain::store::restore::STATEMENTS,
        hooks_core::db::duplicates::STATEMENTS,
        hooks_core::db::revision::STATEMENTS,
        hooks_core::db::stored_body::STATEMENTS,
        hooks_core::db::event_days::STATEMENTS,
        hooks_inspector_domain::store::store_problems::STATEMENTS,
    ];

    [features.concat(), shared.concat()].concat()
}
