//! The scenarios. Each starts its own stack.

mod database;
mod delivery;
mod first_event;
mod groups;
mod manifests;
mod network;
mod operation;
mod postgres;
mod upgrade;

use std::pin::Pin;

/// The function that runs a scenario.
pub type Scenario = fn() -> Pin<Box<dyn Future<Output = ()> + Send>>;

macro_rules! scenarios {
    ($($module:ident::$name:ident),* $(,)?) => {
        &[$((stringify!($name), || Box::pin($module::$name()))),*]
    };
}

/// The scenarios whose names contain one of `parts`. Without `parts`, all except the upgrade.
pub fn select(parts: &[String]) -> Vec<(&'static str, Scenario)> {
    let mut selected = DEFAULT.to_vec();
    if parts.is_empty() {
        return selected;
    }

    if parts.iter().any(|part| part.starts_with("upgrade")) {
        selected.extend(UPGRADE);
    }
    selected.retain(|(name, _)| parts.iter().any(|part| name.contains(part)));
    selected
}

const UPGRADE: &[(&str, Scenario)] =
    scenarios![upgrade::upgrade_and_rollback_under_load_lose_nothing,];

/// The longest come first, so that none runs alone at the end.
const DEFAULT: &[(&str, Scenario)] = scenarios![
    database::nothing_is_lost_when_postgres_is_killed_and_stopped,
    delivery::everything_is_delivered_while_push_workers_are_scaled,
    operation::numbers_and_deliveries_continue_after_a_restore,
    first_event::readme_leads_from_up_to_a_delivery_at_the_host,
    network::another_push_worker_takes_over_after_a_network_failure,
    first_event::production_rejects_development_secrets,
    postgres::promoted_synchronous_standby_has_every_accepted_event,
    first_event::fresh_stack_is_healthy_and_forwards_demo_events,
    postgres::failover_behind_pgbouncer_reuses_no_sequence_number,
    first_event::generated_secrets_replace_the_public_ones,
    groups::two_clusters_serve_one_address,
    postgres::everything_works_through_pgbouncer,
    postgres::everything_works_over_tls,
    postgres::passwords_rotate_by_file_without_restart,
    database::ingest_returns_503_while_the_disk_is_full,
    network::listeners_miss_nothing_when_subscribe_loses_the_database,
    network::ingest_returns_503_while_the_database_is_unreachable,
    postgres::postgresql_15_works,
    operation::proxies_do_not_buffer_streams,
    operation::alerts_and_dashboard_use_existing_metrics,
    manifests::kubernetes_objects_are_consistent,
];
