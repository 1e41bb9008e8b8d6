//! Divides the file descriptors of a process between a port's threads and its connections.

/// Descriptors that are kept for everything else: the database, files and other ports.
const RESERVED_DESCRIPTORS: usize = 92;
/// Each thread has its own runtime, which needs descriptors for polling, wake-ups and signals.
const DESCRIPTORS_PER_WORKER: usize = 4;
/// Subscribe keeps a duplicate of each socket.
const DESCRIPTORS_PER_CONNECTION: usize = 2;
/// A port gets at most one thread per this many descriptors. Otherwise, on a host with many cores,
/// threads would use up a small container's descriptors and leave fewer for connections.
const DESCRIPTOR_LIMIT_PER_WORKER: usize = 512;
/// The minimum numbers of threads and connections, however low the limit of descriptors is.
const MIN_WORKERS: usize = 2;
const MIN_CONNECTIONS: usize = 64;
/// actix panics if it has more threads.
const MAX_WORKERS: usize = 512;

/// The threads of a port, and the maximum number of connections that they serve together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    pub workers: usize,
    pub connections: usize,
}

impl Capacity {
    /// Lowers both numbers to what a limit of open file descriptors allows.
    pub fn within(self, descriptors: u64) -> Self {
        let descriptors = usize::try_from(descriptors).unwrap_or(usize::MAX);

        let possible_workers =
            (descriptors / DESCRIPTOR_LIMIT_PER_WORKER).clamp(MIN_WORKERS, MAX_WORKERS);
        let workers = self.workers.min(possible_workers);

        let taken = RESERVED_DESCRIPTORS + workers * DESCRIPTORS_PER_WORKER;
        let possible_connections = descriptors.saturating_sub(taken) / DESCRIPTORS_PER_CONNECTION;
        let connections = self.connections.min(possible_connections);

        Self {
            workers,
            connections: connections.max(MIN_CONNECTIONS),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workers_and_connections(cores: usize, descriptors: u64) -> (usize, usize) {
        let wanted = Capacity {
            workers: cores,
            connections: 1_000_000,
        };
        let capacity = wanted.within(descriptors);
        (capacity.workers, capacity.connections)
    }

    /// The limits in `deploy/all-in-one/nginx.conf` depend on these numbers.
    #[test]
    fn one_container_takes_the_same_connections_on_a_large_host() {
        for cores in [2, 96, 192] {
            assert_eq!(workers_and_connections(cores, 740), (2, 320));
            assert_eq!(workers_and_connections(cores, 1024), (2, 462));
        }
    }

    #[test]
    fn high_limit_uses_the_cores_and_counts_their_descriptors() {
        assert_eq!(workers_and_connections(2, 65_536), (2, 32_718));
        assert_eq!(workers_and_connections(96, 65_536), (96, 32_530));
        assert_eq!(workers_and_connections(768, u64::MAX), (512, 1_000_000));
    }
}
