//! Whether `hooksctl dev` or Compose has started this process for development.

use hooks_input::variables::Env;
use std::net::IpAddr;

/// The environment variable that says `production` or `development`.
pub const ENVIRONMENT_VARIABLE: &str = "HOOKS_ENVIRONMENT";

/// The environment variable that names the `.hooks` folder. `dev` sets it for every service.
pub const FOLDER: &str = "HOOKS_DEV_FOLDER";

/// The environment variable in which `docker-compose.yml` passes the address on which it publishes
/// the ports.
pub const COMPOSE_BIND: &str = "HOOKS_COMPOSE_BIND";

/// The name under which containers reach the machine that runs them.
pub const COMPOSE_HOST: &str = "host.docker.internal";

/// Whether this process runs in a container of `docker-compose.yml`, where loopback is not the
/// user's machine.
pub fn in_compose() -> bool {
    std::env::var_os(COMPOSE_BIND).is_some()
}

/// The `.hooks` folder. None in production, no matter who started the service. Also None if Compose
/// publishes the ports to other machines.
pub fn folder(env: Env<'_>) -> Option<String> {
    if env(ENVIRONMENT_VARIABLE).is_some_and(|text| text == "production") {
        return None;
    }

    if let Some(bind) = env(COMPOSE_BIND) {
        let address: IpAddr = bind.trim_matches(['[', ']']).parse().ok()?;
        if !address.is_loopback() {
            return None;
        }
    }

    env(FOLDER).filter(|folder| !folder.is_empty())
}

/// Whether this is a developer's machine: `hooksctl dev` has started the process, or
/// `HOOKS_ENVIRONMENT` is `development`, as in Compose.
pub fn is_development(env: Env<'_>) -> bool {
    folder(env).is_some() || env(ENVIRONMENT_VARIABLE).is_some_and(|text| text == "development")
}
