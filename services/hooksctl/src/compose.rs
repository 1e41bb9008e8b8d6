//! What differs when hooksctl runs as `docker compose run --rm hooksctl`.

use crate::platform::files::is_on_root_file_system;
use hooks_core::Secret;
use hooks_core::config::dev::{in_compose, is_development};
use std::path::Path;
use url::Url;

/// The command that calls Compose in production. Without these files, Compose would start the
/// development services instead.
const IN_PRODUCTION: &str =
    "docker compose -f docker-compose.yml -f deploy/docker-compose.production.yml";

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Whether hooksctl runs under Compose, and `base` is the address of `service` in the same Compose
/// project.
pub fn is_project_service(service: &str, base: &Url) -> bool {
    in_compose() && base.host_str() == Some(service)
}

/// Returns the administrator's token for a service of the Compose project, but only in development.
pub fn token(service: &str, base: &Url) -> Option<Secret> {
    if !is_project_service(service, base) || !is_development(&variable) {
        return None;
    }

    variable("HOOKS_BOOTSTRAP_TOKEN")
        .filter(|token| !token.is_empty())
        .map(Secret::from)
}

/// Returns the address at which a browser on the host reaches a service of the Compose project.
pub fn published_url(service: &str, base: &Url) -> Option<Url> {
    if !is_project_service(service, base) {
        return None;
    }

    let name = format!("HOOKS_DEV_{}_URL", service.to_uppercase());
    Url::parse(&variable(&name)?).ok()
}

/// Whether a file would be deleted with the container, because its folder is not on a mounted
/// volume.
pub fn is_lost_with_container(file: &Path) -> bool {
    let Ok(file) = std::path::absolute(file) else {
        return false;
    };

    in_compose() && file.parent().is_some_and(is_on_root_file_system)
}

/// Returns the command with which the user calls Compose, or `None` outside Compose.
pub fn command() -> Option<&'static str> {
    if !in_compose() {
        return None;
    }

    if is_development(&variable) {
        Some("docker compose")
    } else {
        Some(IN_PRODUCTION)
    }
}
