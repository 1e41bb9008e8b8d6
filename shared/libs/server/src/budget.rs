//! Limits the memory that unauthenticated clients can take.
//!
//! Anybody can send a body, so a body that is not verified yet keeps its memory only as long as no
//! other body needs it. When memory runs short, the oldest unverified body is *displaced*, which
//! aborts the future that reads it. A *protected* body, such as a verified one, is never displaced.
//!
//! A program can have one budget for all bodies. Every port also has a budget for its connections,
//! and there "body" means a connection.

use futures_util::future::{AbortHandle, AbortRegistration};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

/// A sender is *greedy* if its unverified bodies take more than 1/`SENDER_SHARE` of the memory in
/// use. When memory runs short, a greedy sender's bodies are displaced first.
const SENDER_SHARE: u64 = 4;

/// The largest body that counts as small. Nearly all webhooks are.
const SMALL_BODY_BYTES: u64 = 256 << 10;
/// The reserve for small bodies is 1/`RESERVE_SHARE` of the budget.
const RESERVE_SHARE: u64 = 16;

/// A limit on the memory that bodies take together. Cheap to clone.
#[derive(Debug, Clone)]
pub struct MemoryBudget(Arc<Mutex<BudgetUsage>>);

#[derive(Debug, Default)]
struct BudgetUsage {
    limit: u64,
    /// See [`MemoryBudget::sparing_small_bodies`].
    reserve: u64,
    /// Bytes of all bodies, verified or not.
    used: u64,
    /// Bytes of the small unverified bodies.
    small_bytes: u64,
    last_id: u64,
    /// Unverified bodies, oldest first.
    unverified: BTreeMap<u64, UnverifiedBody>,
    /// Bytes of unverified bodies per sender.
    senders: HashMap<IpAddr, u64>,
    /// The sender that most recently exceeded its share.
    greedy_sender: Option<IpAddr>,
}

#[derive(Debug)]
struct UnverifiedBody {
    bytes: u64,
    sender: Option<IpAddr>,
    displace: AbortHandle,
}

impl UnverifiedBody {
    fn is_small(&self) -> bool {
        self.bytes <= SMALL_BODY_BYTES
    }

    fn bytes_if_small(&self) -> u64 {
        if self.is_small() { self.bytes } else { 0 }
    }
}

/// The memory reserved for one body. Dropping it releases the memory.
#[derive(Debug)]
pub struct Reservation {
    budget: MemoryBudget,
    id: u64,
    /// The bytes that can no longer be displaced. This is 0 before [`Reservation::protect`].
    protected_bytes: u64,
}

/// The body was displaced, or there is no memory for it. The request gets a 503.
#[derive(Debug, PartialEq, Eq)]
pub struct OutOfMemory;

impl MemoryBudget {
    /// Creates a budget of `limit` bytes.
    pub fn new(limit: u64) -> Self {
        Self(Arc::new(Mutex::new(BudgetUsage {
            limit,
            ..BudgetUsage::default()
        })))
    }

    /// Creates a budget in which large bodies cannot crowd out small ones. As long as the small
    /// unverified bodies fit into a reserve, they are not displaced, and may exceed `limit` by that
    /// reserve. Beyond it they get no favour, so that they cannot crowd out large bodies either.
    pub fn sparing_small_bodies(limit: u64) -> Self {
        let budget = Self::new(limit);
        budget.lock().reserve = limit / RESERVE_SHARE;
        budget
    }

    /// Registers a new body. The caller must read it inside an `Abortable` with the returned
    /// registration, because the budget counts the memory of a displaced body as free. `sender` is
    /// `None` if it is unknown.
    pub fn register(&self, sender: Option<IpAddr>) -> (Reservation, AbortRegistration) {
        let (displace, registration) = AbortHandle::new_pair();

        let mut usage = self.lock();
        usage.last_id += 1;
        let id = usage.last_id;
        usage.unverified.insert(
            id,
            UnverifiedBody {
                bytes: 0,
                sender: sender.map(network),
                displace,
            },
        );

        let reservation = Reservation {
            budget: self.clone(),
            id,
            protected_bytes: 0,
        };
        (reservation, registration)
    }

    /// Reserves protected memory. If there is not enough, unverified bodies are displaced.
    ///
    /// # Errors
    /// Protected bodies leave too little memory.
    pub fn reserve(&self, bytes: u64) -> Result<Reservation, OutOfMemory> {
        let (mut memory, _) = self.register(None);
        memory.grow_to(bytes)?;
        memory.protect()?;
        Ok(memory)
    }

    /// Displaces one unverified body, if there is any, even if memory is not short.
    pub fn displace_one(&self) {
        let mut usage = self.lock();
        if let Some(next) = usage.next_to_displace() {
            usage.displace(next);
        }
    }

    /// The size of the budget, in bytes.
    pub fn limit(&self) -> u64 {
        self.lock().limit
    }

    /// The bytes of all reservations, protected or not.
    pub fn used(&self) -> u64 {
        self.lock().used
    }

    fn lock(&self) -> MutexGuard<'_, BudgetUsage> {
        self.0.lock()
    }
}

/// Treats an IPv6 /64 network as one sender.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() >> 64 << 64).into()),
    }
}

impl Reservation {
    /// Raises the reservation to a total of `bytes`, unless it is larger already. If that exceeds
    /// the budget, unverified bodies are displaced, possibly including this body.
    ///
    /// # Errors
    /// This body was displaced, now or earlier.
    pub fn grow_to(&self, bytes: u64) -> Result<(), OutOfMemory> {
        let mut usage = self.budget.lock();
        usage.grow_to(self.id, bytes)?;
        usage.displace_to_limit();

        if usage.unverified.contains_key(&self.id) {
            Ok(())
        } else {
            Err(OutOfMemory)
        }
    }

    /// Protects the body from being displaced until the reservation is dropped.
    ///
    /// # Errors
    /// The body was already displaced.
    pub fn protect(&mut self) -> Result<(), OutOfMemory> {
        let body = self.budget.lock().remove(self.id).ok_or(OutOfMemory)?;
        self.protected_bytes = body.bytes;
        Ok(())
    }

    /// The size of a protected reservation.
    pub fn bytes(&self) -> u64 {
        self.protected_bytes
    }

    /// Corrects the size of a protected reservation. This cannot fail, because the memory is
    /// already in use.
    pub fn resize(&mut self, bytes: u64) {
        let mut usage = self.budget.lock();
        usage.used = usage.used - self.protected_bytes + bytes;
        self.protected_bytes = bytes;
        usage.displace_to_limit();
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut usage = self.budget.lock();
        let unverified = usage.remove(self.id).map_or(0, |body| body.bytes);
        usage.used -= unverified + self.protected_bytes;
    }
}

impl BudgetUsage {
    fn grow_to(&mut self, id: u64, total: u64) -> Result<(), OutOfMemory> {
        let body = self.unverified.get_mut(&id).ok_or(OutOfMemory)?;
        let bytes = total.saturating_sub(body.bytes);
        self.small_bytes -= body.bytes_if_small();
        body.bytes += bytes;
        self.small_bytes += body.bytes_if_small();
        self.used += bytes;

        if let Some(sender) = body.sender {
            let share = self.sender_share();
            let sender_bytes = self.senders.entry(sender).or_default();
            *sender_bytes += bytes;
            if *sender_bytes > share {
                self.greedy_sender = Some(sender);
            }
        }
        Ok(())
    }

    fn displace_to_limit(&mut self) {
        while self.used > self.limit
            && let Some(next) = self.next_to_displace()
        {
            self.displace(next);
        }
    }

    /// The bytes above which a sender counts as greedy.
    fn sender_share(&self) -> u64 {
        self.used.min(self.limit) / SENDER_SHARE
    }

    /// The id of the greedy sender's oldest unverified body, or else of the oldest of all senders.
    fn next_to_displace(&self) -> Option<u64> {
        self.oldest_of_greedy_sender()
            .or_else(|| self.displaceable().next().map(|(id, _)| *id))
    }

    fn oldest_of_greedy_sender(&self) -> Option<u64> {
        let sender = self.greedy_sender?;
        if *self.senders.get(&sender)? <= self.sender_share() {
            return None;
        }

        let (id, _) = self
            .displaceable()
            .find(|(_, body)| body.sender == Some(sender))?;
        Some(*id)
    }

    /// The unverified bodies that the reserve doesn't spare, oldest first.
    fn displaceable(&self) -> impl Iterator<Item = (&u64, &UnverifiedBody)> {
        let has_large = || self.unverified.values().any(|body| !body.is_small());
        let has_room = self.used <= self.limit.saturating_add(self.reserve);
        let spares_small = self.small_bytes < self.reserve && (has_room || has_large());

        let bodies = self.unverified.iter();
        bodies.filter(move |(_, body)| !(spares_small && body.is_small()))
    }

    fn displace(&mut self, id: u64) {
        if let Some(body) = self.remove(id) {
            self.used -= body.bytes;
            body.displace.abort();
        }
    }

    /// Removes a body from `unverified`, so that it can't be displaced. Its bytes stay in `used`.
    fn remove(&mut self, id: u64) -> Option<UnverifiedBody> {
        let body = self.unverified.remove(&id)?;
        self.small_bytes -= body.bytes_if_small();
        if let Some(sender) = body.sender
            && let Some(sender_bytes) = self.senders.get_mut(&sender)
        {
            *sender_bytes -= body.bytes;
            if *sender_bytes == 0 {
                self.senders.remove(&sender);
            }
        }
        Some(body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const ADA: Option<IpAddr> = Some(IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)));
    const BOB: Option<IpAddr> = Some(IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 2)));

    #[test]
    fn dropping_a_reservation_releases_its_bytes() {
        let budget = MemoryBudget::new(100);
        let (first, _) = budget.register(None);
        let (mut second, _) = budget.register(ADA);

        assert_eq!(first.grow_to(60), Ok(()));
        assert_eq!(second.grow_to(40), Ok(()));
        assert_eq!(second.protect(), Ok(()));
        assert_eq!(budget.used(), 100);

        drop(first);
        assert_eq!(budget.used(), 40);

        drop(second);
        assert_eq!(budget.used(), 0);
        assert!(budget.lock().senders.is_empty());
    }

    #[test]
    fn oldest_unverified_body_is_cut_first() {
        let budget = MemoryBudget::new(100);
        let (oldest, displace) = budget.register(None);
        let (older, _) = budget.register(None);
        let (new, _) = budget.register(None);

        assert_eq!(oldest.grow_to(20), Ok(()));
        assert_eq!(older.grow_to(70), Ok(()));
        assert_eq!(new.grow_to(15), Ok(()));

        assert!(displace.handle().is_aborted());
        assert_eq!(oldest.grow_to(21), Err(OutOfMemory));
        assert_eq!(budget.used(), 85);

        assert_eq!(
            older.grow_to(90),
            Err(OutOfMemory),
            "a body can be cut by its own request"
        );
        assert_eq!(budget.used(), 15);

        drop((oldest, older, new));
        assert_eq!(budget.used(), 0);
    }

    #[test]
    fn verified_body_is_never_cut() {
        let budget = MemoryBudget::new(100);
        let (mut verified, _) = budget.register(None);
        let (new, _) = budget.register(None);
        assert_eq!(verified.grow_to(60), Ok(()));
        assert_eq!(verified.protect(), Ok(()));

        assert_eq!(new.grow_to(40), Ok(()));
        assert_eq!(new.grow_to(41), Err(OutOfMemory));
        assert_eq!(budget.used(), 60);
    }

    #[test]
    fn sender_above_its_share_is_cut_first() {
        let budget = MemoryBudget::new(100);
        let (from_bob, _) = budget.register(BOB);
        let (first, _) = budget.register(ADA);
        let (second, _) = budget.register(ADA);
        assert_eq!(from_bob.grow_to(25), Ok(()));
        assert_eq!(first.grow_to(40), Ok(()));
        assert_eq!(second.grow_to(35), Ok(()));

        let (unknown, _) = budget.register(None);
        assert_eq!(unknown.grow_to(50), Ok(()));

        assert_eq!(first.grow_to(0), Err(OutOfMemory));
        assert_eq!(second.grow_to(0), Err(OutOfMemory));
        assert_eq!(from_bob.grow_to(0), Ok(()));
        assert_eq!(budget.used(), 75);
    }

    #[test]
    fn share_also_counts_below_the_limit() {
        let budget = MemoryBudget::new(1000);
        let bodies = [BOB, ADA, ADA, ADA, ADA].map(|sender| budget.register(sender).0);
        assert!(bodies.iter().all(|body| body.grow_to(1).is_ok()));

        budget.displace_one();

        assert_eq!(bodies[0].grow_to(1), Ok(()));
        assert_eq!(bodies[1].grow_to(1), Err(OutOfMemory));
    }

    #[test]
    fn small_bodies_outlast_newer_large_ones_within_their_reserve() {
        let budget = MemoryBudget::sparing_small_bodies(16 * MIB);
        let (small, _) = budget.register(ADA);
        let (large, _) = budget.register(ADA);
        let (larger, _) = budget.register(ADA);

        assert_eq!(small.grow_to(1000), Ok(()));
        assert_eq!(large.grow_to(8 * MIB), Ok(()));
        assert_eq!(larger.grow_to(12 * MIB), Ok(()));

        assert_eq!(small.grow_to(2000), Ok(()));
        assert_eq!(large.grow_to(0), Err(OutOfMemory));
    }

    #[test]
    fn small_bodies_exceed_a_full_budget_only_by_their_reserve() {
        let budget = MemoryBudget::sparing_small_bodies(16 * MIB);
        let _being_verified = budget.reserve(16 * MIB).expect("room");

        let small: Vec<_> = (0..10)
            .map_while(|_| budget.reserve(MIB / 4).ok())
            .collect();

        assert_eq!(small.len(), 4);
        assert_eq!(budget.used(), 17 * MIB);
    }

    #[test]
    fn flood_of_small_bodies_does_not_crowd_out_a_large_one() {
        let budget = MemoryBudget::sparing_small_bodies(16 * MIB);
        let flood: Vec<_> = (0..64).map(|_| budget.register(None).0).collect();
        assert!(flood.iter().all(|body| body.grow_to(MIB / 4).is_ok()));

        assert!(budget.reserve(12 * MIB).is_ok());
    }

    #[test]
    fn ipv6_64_network_counts_as_one_sender() {
        let parse = |text: &str| text.parse::<IpAddr>().expect("an address");
        assert_eq!(
            network(parse("2001:db8:1:2:3:4:5:6")),
            parse("2001:db8:1:2::")
        );
        assert_eq!(network(parse("192.0.2.1")), parse("192.0.2.1"));
    }
}
