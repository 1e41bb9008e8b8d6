//! Disconnects a container like a broken network: packets are dropped, and connections are not reset.

use crate::engine::{docker, try_docker};
use crate::stack::tools;

/// Drops all packets between the container and the address `peer`.
pub async fn cut(container: &str, peer: &str) {
    for (chain, side) in [("OUTPUT", "-d"), ("INPUT", "-s")] {
        iptables(container, &["-I", chain, side, peer, "-j", "DROP"]).await;
    }
}

/// Lets all packets through again.
pub async fn heal(container: &str) {
    iptables(container, &["-F"]).await;
}

/// Runs iptables in another container that shares the network namespace, so the container itself needs no privileges.
async fn iptables(container: &str, args: &[&str]) {
    let network = format!("container:{container}");
    let tools = tools();
    let mut words = vec![
        "run",
        "--rm",
        "--network",
        &network,
        "--cap-add",
        "NET_ADMIN",
        &tools,
        "iptables",
    ];
    words.extend(args);
    try_docker(&words, &[])
        .await
        .unwrap_or_else(|error| panic!("{error}"));
}

/// Kills the container's process, like a crash or the OOM killer. The engine does not restart it.
pub async fn kill(container: &str) {
    docker(&["kill", "--signal", "KILL", container]).await;
}
