//! Database URLs with several hosts.

use std::net::SocketAddr;

/// Replaces the host of `url` with several, as the guide to failovers recommends.
pub fn with_hosts(url: &str, hosts: &[SocketAddr]) -> String {
    let (user, rest) = url.split_once('@').expect("a user");
    let hosts: Vec<String> = hosts.iter().map(SocketAddr::to_string).collect();
    format!(
        "{user}@{}/{}?connect_timeout=2",
        hosts.join(","),
        rest.split_once('/').expect("a database").1
    )
}
