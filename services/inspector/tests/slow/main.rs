//! The exhaustive and the long tests of the inspector. `cargo test-all` runs them.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the quick tests use the rest")]
mod support;

mod access;
mod agreeing_counts;
mod audit;
mod bodies;
mod bulk_actions;
mod credentials;
mod debounce_setting;
mod delivery_pages;
mod destination_form;
mod edit_forms;
mod error_groups;
mod event_list;
mod event_pages;
mod events;
mod findings;
mod first_visit;
mod form_errors;
mod forward_results;
mod help;
mod irreversible;
mod jump;
mod kept_input;
mod live;
mod managed_sources;
mod operator_role;
mod ordering;
mod overview;
mod page_actions;
mod pages;
mod plans;
mod problems;
mod push;
mod rejected;
mod replaced;
mod replay_results;
mod retry_outcome;
mod script_preview;
mod search;
mod settings;
mod sign_in;
mod source_pages;
mod standby;
mod subscription_form;
mod tokens;
mod users;
mod workspace;
