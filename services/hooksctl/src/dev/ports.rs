//! Assigns ports to the services.

use crate::error::CommandError;
use crate::output::{Hint, with_commands};
use anyhow::Result;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::RangeInclusive;

/// The default for the first port. It is also ingest's default port outside `dev`.
pub const DEFAULT_BASE_PORT: u16 = 8080;
/// A service's administration port is its own port plus this number.
const ADMIN_OFFSET: u16 = 1000;
/// The valid values for the first port: high enough to need no privileges, and low enough to leave
/// space for the administration ports.
const BASE_PORTS: RangeInclusive<u16> = 1024..=64_000;
/// The services in the order of their ports.
const SERVICE_ORDER: [&str; 4] = ["ingest", "subscribe", "inspector", "push-worker"];

/// A service's two ports. 0 means any free port.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ports {
    pub listen: u16,
    pub admin: u16,
}

/// Returns a service's ports, counted from `base`. A `base` of 0 selects any free ports.
pub fn for_service(base: u16, service: &str) -> Ports {
    if base == 0 {
        return Ports::default();
    }

    let index = SERVICE_ORDER
        .iter()
        .position(|name| *name == service)
        .unwrap_or(0);
    let listen = base + index as u16;
    Ports {
        listen,
        admin: listen + ADMIN_OFFSET,
    }
}

/// Fails if one of the ports is in use. `dev` checks this before it starts anything.
pub fn check(base: u16) -> Result<()> {
    if base == 0 {
        return Ok(());
    }
    if !BASE_PORTS.contains(&base) {
        return Err(CommandError::usage(format!(
            "--ports {base}: choose a number from 1024 to 64000, or 0 for any free ports"
        ))
        .into());
    }

    for service in SERVICE_ORDER {
        let Ports { listen, admin } = for_service(base, service);
        for port in [listen, admin] {
            if let Err(error) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
                return Err(port_in_use(base, service, port, &error).into());
            }
        }
    }
    Ok(())
}

fn port_in_use(base: u16, service: &str, port: u16, error: &std::io::Error) -> CommandError {
    let message = format!("port {port}, which is for {service}, cannot be opened: {error}");

    let other_base = if base == 18080 { 28080 } else { 18080 };
    let another = Hint::dev(&format!("--ports {other_base}"));
    let any = Hint::dev("--ports 0");
    let commands = [("use other ports", &another), ("use any free ones", &any)];
    CommandError::failed(with_commands(&message, &commands))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_counted_from_the_first() {
        assert_eq!(
            for_service(8080, "inspector"),
            Ports {
                listen: 8082,
                admin: 9082
            }
        );
        assert_eq!(
            for_service(0, "push-worker"),
            Ports {
                listen: 0,
                admin: 0
            }
        );
    }

    #[test]
    fn error_for_a_taken_port_names_the_service_and_a_solution() {
        let _permit = crate::process::SPAWN_LOCK.blocking_lock();
        let base = (20_000..60_000)
            .find(|base| check(*base).is_ok())
            .expect("four free ports");
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, base + 1)).expect("free a moment ago");

        let error = check(base).expect_err("taken").to_string();

        assert!(
            error.contains(&(base + 1).to_string()) && error.contains("subscribe"),
            "{error}"
        );
        assert!(error.contains("--ports 18080"), "{error}");
    }
}
