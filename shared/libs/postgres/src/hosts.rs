//! The hosts of a database URL, and what this process has learned about them
//! (docs/design/ingest.md#database-outages).

use parking_lot::Mutex;
use rand::seq::SliceRandom as _;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_postgres::config::Host;

/// One entry of a URL's list of hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DatabaseServer {
    pub host: Host,
    /// The IP address, from `hostaddr` or from resolving `host`. None for a Unix socket, and while
    /// `host` is not resolved.
    pub address: Option<IpAddr>,
    pub port: u16,
}

impl DatabaseServer {
    /// Whether this server is `entry` itself, or one of the addresses that `entry` resolves to.
    fn belongs_to(&self, entry: &Self) -> bool {
        let matches_address = entry.address.is_none() || entry.address == self.address;
        self.host == entry.host && self.port == entry.port && matches_address
    }
}

impl fmt::Display for DatabaseServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Tcp(name) if name.contains(':') => write!(f, "[{name}]:{}", self.port),
            Host::Tcp(name) => write!(f, "{name}:{}", self.port),
            #[cfg(unix)]
            Host::Unix(path) => write!(f, "{}:{}", path.display(), self.port),
        }
    }
}

/// The hosts of a [`DatabaseTarget`](super::DatabaseTarget). All connections to the target share
/// this state, so once a host has timed out, later connections try the other hosts first.
#[derive(Debug)]
pub(super) struct Hosts {
    pub entries: Vec<DatabaseServer>,
    /// Whether the URL has `load_balance_hosts=random`.
    is_shuffled: bool,
    history: Mutex<HostHistory>,
}

#[derive(Debug, Default)]
struct HostHistory {
    /// The server of the newest connection.
    good: Option<DatabaseServer>,
    /// The server that most recently did not respond.
    silent: Option<DatabaseServer>,
    /// When an open connection was last closed because it got no response.
    abandoned_at: Option<Instant>,
}

/// When to try a server.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    First,
    Normal,
    Last,
}

impl Hosts {
    pub fn new(entries: Vec<DatabaseServer>, is_shuffled: bool) -> Self {
        Self {
            entries,
            is_shuffled,
            history: Mutex::default(),
        }
    }

    /// The entries in the order in which to try them.
    pub fn in_order(&self) -> Vec<DatabaseServer> {
        self.sort_by_priority(self.entries.clone())
    }

    /// The addresses of an entry, in the order in which to try them. The name is resolved each
    /// time, because it may point to another address after a failover.
    pub async fn resolve(
        &self,
        entry: &DatabaseServer,
        limit: Duration,
    ) -> std::io::Result<Vec<DatabaseServer>> {
        let name = match &entry.host {
            Host::Tcp(name) if entry.address.is_none() => name,
            // A Unix socket, or a host with `hostaddr`, needs no lookup.
            _ => return Ok(vec![entry.clone()]),
        };

        let lookup = tokio::net::lookup_host((name.as_str(), entry.port));
        let addresses = match timeout(limit, lookup).await {
            Ok(result) => result?,
            Err(elapsed) => {
                self.record_silence(entry);
                return Err(elapsed.into());
            }
        };

        let servers = addresses.map(|address| DatabaseServer {
            address: Some(address.ip()),
            ..entry.clone()
        });
        Ok(self.sort_by_priority(servers.collect()))
    }

    /// Puts the server that last worked first, and the server that last timed out last. The other
    /// servers keep their order.
    fn sort_by_priority(&self, mut servers: Vec<DatabaseServer>) -> Vec<DatabaseServer> {
        if self.is_shuffled {
            servers.shuffle(&mut rand::rng());
        }

        let history = self.history.lock();
        servers.sort_by_key(|server| {
            let is_this_server = |other: &DatabaseServer| other.belongs_to(server);
            let is_good = history.good.as_ref().is_some_and(is_this_server);
            let is_silent = history.silent.as_ref().is_some_and(is_this_server);

            if is_good && !self.is_shuffled {
                Priority::First
            } else if is_silent && !is_good {
                Priority::Last
            } else {
                Priority::Normal
            }
        });
        servers
    }

    pub fn record_success(&self, server: &DatabaseServer) {
        let mut history = self.history.lock();
        history.silent.take_if(|silent| silent == server);
        history.good = Some(server.clone());
    }

    pub fn record_silence(&self, server: &DatabaseServer) {
        let mut history = self.history.lock();
        history.good.take_if(|good| good == server);
        history.silent = Some(server.clone());
    }

    /// Notes that an open connection to `server` got no response.
    pub fn record_abandoned(&self, server: &DatabaseServer) {
        self.record_silence(server);
        self.history.lock().abandoned_at = Some(Instant::now());
    }

    /// Whether a connection was closed after `time` because it got no response.
    pub fn has_abandoned_since(&self, time: Instant) -> bool {
        self.history.lock().abandoned_at.is_some_and(|at| at > time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(name: &str, address: Option<u8>) -> DatabaseServer {
        let address = address.map(|last| IpAddr::from([192, 0, 2, last]));
        DatabaseServer {
            host: Host::Tcp(name.to_owned()),
            address,
            port: 5432,
        }
    }

    fn names(hosts: &Hosts) -> String {
        hosts
            .in_order()
            .iter()
            .map(|server| server.to_string().replace(":5432", ""))
            .collect()
    }

    #[test]
    fn last_good_host_comes_first_and_a_silent_one_last() {
        let hosts = Hosts::new(["a", "b", "c"].map(|name| server(name, None)).into(), false);
        assert_eq!(names(&hosts), "abc");

        hosts.record_silence(&server("a", Some(1)));
        assert_eq!(names(&hosts), "bca");

        hosts.record_success(&server("c", Some(3)));
        assert_eq!(names(&hosts), "cba");

        hosts.record_abandoned(&server("c", Some(3)));
        assert_eq!(names(&hosts), "abc");
    }

    #[test]
    fn addresses_of_one_name_are_ordered_in_the_same_way() {
        let hosts = Hosts::new(vec![server("other", None), server("db", None)], false);
        let addresses = [1, 2, 3].map(|last| server("db", Some(last)));

        hosts.record_silence(&addresses[0]);
        hosts.record_success(&addresses[2]);

        assert_eq!(names(&hosts), "dbother");
        assert!(
            hosts
                .sort_by_priority(addresses.to_vec())
                .iter()
                .eq(addresses.iter().rev())
        );
    }
}
