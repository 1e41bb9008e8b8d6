//! The client for `--healthcheck`. With it, container images need no other program for health
//! checks.

use super::StartError;
use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs};
use std::time::Duration;

/// The time limit for connecting, and for each read and write.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How much of a response is read. No response of `/readyz` is as long.
const MAX_RESPONSE_BYTES: u64 = 64 << 10;

/// What to check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum HealthcheckKind {
    /// The process responds. Use this to decide about restarts, because a restart does not help if
    /// the database is down.
    Alive,
    /// The service can work.
    Ready,
}

impl HealthcheckKind {
    fn path(self) -> &'static str {
        match self {
            HealthcheckKind::Alive => "/healthz",
            HealthcheckKind::Ready => "/readyz",
        }
    }
}

/// Sends a request to the admin port, which listens on the address `admin`. If the check fails, the
/// error contains the response.
pub(super) fn query(admin: &str, health: HealthcheckKind) -> Result<(), StartError> {
    let address = local_address(admin)?;
    let response = get(address, health.path())
        .map_err(|error| format!("{address} does not respond: {error}"))?;

    let (head, body) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
    // The head begins like `HTTP/1.1 200 OK`.
    let status = head.split_ascii_whitespace().nth(1).unwrap_or_default();
    if status == "200" {
        Ok(())
    } else {
        Err(format!("{} {status}: {}", health.path(), body.trim()).into())
    }
}

/// The address at which a listener on `admin` can be reached from the same machine.
fn local_address(admin: &str) -> Result<SocketAddr, StartError> {
    let mut address = admin
        .to_socket_addrs()
        .ok()
        .and_then(|mut addresses| addresses.next())
        .ok_or_else(|| {
            format!("`{admin}` is not an address with a port: use one such as 127.0.0.1:9080")
        })?;

    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    Ok(address)
}

fn get(address: SocketAddr, path: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;

    // Write everything at once. A server that responds and closes after the first part would reset
    // the connection.
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes())?;

    let mut response = Vec::new();
    stream.take(MAX_RESPONSE_BYTES).read_to_end(&mut response)?;
    Ok(String::from_utf8_lossy(&response).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    /// Sends one response on a free port.
    fn responding(response: &'static str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address").to_string();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a connection");
            let _ = stream.read(&mut [0; 1024]);
            stream.write_all(response.as_bytes()).expect("a response");
        });
        address
    }

    #[test]
    fn only_status_200_is_healthy() {
        assert_eq!(
            query(
                &responding("HTTP/1.1 200 OK\r\n\r\nready\n"),
                HealthcheckKind::Ready
            )
            .ok(),
            Some(())
        );

        let response = "HTTP/1.1 503 Service Unavailable\r\n\r\ndatabase: away\n";
        let error = query(&responding(response), HealthcheckKind::Ready).expect_err("not ready");
        assert_eq!(error.to_string(), "/readyz 503: database: away");
    }

    #[test]
    fn closed_port_is_unhealthy() {
        let free = TcpListener::bind("127.0.0.1:0")
            .expect("a free port")
            .local_addr()
            .expect("an address");
        assert!(query(&free.to_string(), HealthcheckKind::Alive).is_err());
    }

    #[test]
    fn listener_on_all_addresses_is_checked_over_loopback() {
        assert_eq!(
            local_address("0.0.0.0:9080").ok(),
            Some("127.0.0.1:9080".parse().expect("an address"))
        );
        assert_eq!(
            local_address("[::]:9080").ok(),
            Some("[::1]:9080".parse().expect("an address"))
        );
        assert!(local_address("9080").is_err());
    }
}
