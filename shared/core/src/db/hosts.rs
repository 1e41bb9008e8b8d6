//! The hosts of a database URL, and what this process has learned about them (ADR 27).

use parking_lot::Mutex;
use rand::seq::SliceRandom as _;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_postgres::config::Host;

/// One entry of a URL's list of hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Server {
    pub host: Host,
    /// From `hostaddr`, or from resolving `host`. None for a Unix socket, and before resolving.
    pub address: Option<IpAddr>,
    pub port: u16,
}

impl Server {
    fn has_entry(&self, entry: &Self) -> bool {
        self.host == entry.host
            && self.port == entry.port
            && entry.address.is_none_or(|_| self == entry)
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Tcp(name) if name.contains(':') => write!(f, "[{name}]:{}", self.port),
            Host::Tcp(name) => write!(f, "{name}:{}", self.port),
            Host::Unix(path) => write!(f, "{}:{}", path.display(), self.port),
        }
    }
}

/// Shared by all connections of a [`Target`](super::Target), so that only one of them waits for a host that is down.
#[derive(Debug)]
pub(super) struct Hosts {
    pub entries: Vec<Server>,
    /// `load_balance_hosts=random`
    is_shuffled: bool,
    learned: Mutex<Learned>,
}

#[derive(Debug, Default)]
struct Learned {
    /// The server of the newest connection.
    good: Option<Server>,
    /// The server that most recently did not respond.
    silent: Option<Server>,
    /// When an open connection was last closed because it got no response.
    abandoned_at: Option<Instant>,
}

impl Hosts {
    pub fn new(entries: Vec<Server>, is_shuffled: bool) -> Self {
        Self {
            entries,
            is_shuffled,
            learned: Mutex::default(),
        }
    }

    /// The entries in the order in which to try them.
    pub fn in_order(&self) -> Vec<Server> {
        self.sorted(self.entries.clone())
    }

    /// The addresses of an entry, in the order in which to try them. Resolves its name each time, because a failover may
    /// have changed it.
    pub async fn resolve(&self, entry: &Server, limit: Duration) -> std::io::Result<Vec<Server>> {
        let (Host::Tcp(name), None) = (&entry.host, entry.address) else {
            return Ok(vec![entry.clone()]);
        };
        let found = timeout(limit, tokio::net::lookup_host((name.as_str(), entry.port))).await;
        let found = found.inspect_err(|_| self.was_silent(entry))??;
        Ok(self.sorted(
            found
                .map(|found| Server {
                    address: Some(found.ip()),
                    ..entry.clone()
                })
                .collect(),
        ))
    }

    /// The last good server comes first and a silent one last. The others keep their order.
    fn sorted(&self, mut servers: Vec<Server>) -> Vec<Server> {
        if self.is_shuffled {
            servers.shuffle(&mut rand::rng());
        }
        let learned = self.learned.lock();
        servers.sort_by_key(|server| {
            let is = |known: &Option<Server>| {
                known.as_ref().is_some_and(|known| known.has_entry(server))
            };
            match (is(&learned.good), is(&learned.silent)) {
                (true, _) if !self.is_shuffled => 0,
                (false, true) => 2,
                _ => 1,
            }
        });
        servers
    }

    pub fn was_good(&self, server: &Server) {
        let mut learned = self.learned.lock();
        learned.silent.take_if(|silent| silent == server);
        learned.good = Some(server.clone());
    }

    pub fn was_silent(&self, server: &Server) {
        let mut learned = self.learned.lock();
        learned.good.take_if(|good| good == server);
        learned.silent = Some(server.clone());
    }

    /// Notes that an open connection to `server` got no response.
    pub fn was_abandoned(&self, server: &Server) {
        self.was_silent(server);
        self.learned.lock().abandoned_at = Some(Instant::now());
    }

    /// Whether a connection was abandoned after `time`.
    pub fn has_abandoned_since(&self, time: Instant) -> bool {
        self.learned.lock().abandoned_at.is_some_and(|at| at > time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(name: &str, address: Option<u8>) -> Server {
        let address = address.map(|last| IpAddr::from([192, 0, 2, last]));
        Server {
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
        hosts.was_silent(&server("a", Some(1)));
        assert_eq!(names(&hosts), "bca");
        hosts.was_good(&server("c", Some(3)));
        assert_eq!(names(&hosts), "cba");
        hosts.was_abandoned(&server("c", Some(3)));
        assert_eq!(names(&hosts), "abc");
    }

    #[test]
    fn addresses_of_one_name_are_ordered_in_the_same_way() {
        let hosts = Hosts::new(vec![server("other", None), server("db", None)], false);
        let addresses = [1, 2, 3].map(|last| server("db", Some(last)));
        hosts.was_silent(&addresses[0]);
        hosts.was_good(&addresses[2]);
        assert_eq!(names(&hosts), "dbother");
        assert!(
            hosts
                .sorted(addresses.to_vec())
                .iter()
                .eq(addresses.iter().rev())
        );
    }
}
