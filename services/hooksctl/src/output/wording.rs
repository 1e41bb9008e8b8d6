//! Phrases that several commands use. Those about deliveries are in [`super::delivery`].

use super::counted;
use super::fields::names;
use hooks_inspector_api::Role;

/// The sources that a user may see.
pub fn visible_sources(role: Role, sources: &[String]) -> String {
    match role {
        Role::Admin => "all".to_owned(),
        Role::Operator | Role::Member => names(sources),
    }
}

/// Describes a source that is no longer configured but still has subscriptions.
pub fn describe_remaining_subscriptions(subscriptions: i64) -> String {
    format!(
        "its events still go to {}",
        counted(subscriptions, "subscription")
    )
}
