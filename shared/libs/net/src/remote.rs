//! Identifies the other end of a request: who has sent an incoming request through trusted proxies,
//! and whether an outgoing request stays on this machine.

use ipnet::IpNet;
use std::net::IpAddr;

/// Whether a name is `localhost` or ends in `.localhost`. Such names always mean loopback (RFC
/// 6761, section 6.3).
pub fn is_localhost(name: &str) -> bool {
    name.trim_end_matches('.')
        .rsplit('.')
        .next()
        .is_some_and(|last| last.eq_ignore_ascii_case("localhost"))
}

/// Whether the URL points to this machine. Requests to such a URL never use a proxy, because the
/// proxy would see their credentials.
pub fn is_loopback(url: &url::Url) -> bool {
    let is_local =
        |address: IpAddr| address.to_canonical().is_loopback() || address.is_unspecified();
    match url.host() {
        Some(url::Host::Domain(name)) => is_localhost(name),
        Some(url::Host::Ipv4(address)) => is_local(address.into()),
        Some(url::Host::Ipv6(address)) => is_local(address.into()),
        None => false,
    }
}

/// Finds a request's sender, which is the nearest address that is not a trusted proxy. `forwarded`
/// are the values of `X-Forwarded-For`, in order. Each hop appends the address that sent it the
/// request. The values are therefore read from the end, as long as the hop that wrote them is
/// trusted.
pub fn sender<'a>(
    peer: Option<IpAddr>,
    forwarded: impl DoubleEndedIterator<Item = &'a [u8]>,
    trusted: &[IpNet],
) -> Option<IpAddr> {
    let mut sender = peer?.to_canonical();
    for value in forwarded.rev() {
        // A client's invalid bytes must not hide the address that a proxy has appended.
        for hop in String::from_utf8_lossy(value).rsplit(',') {
            if !trusted.iter().any(|net| net.contains(&sender)) {
                return Some(sender);
            }

            match parse_address(hop.trim()) {
                Some(previous_hop) => sender = previous_hop,
                None => return Some(sender),
            }
        }
    }
    Some(sender)
}

/// The address that per-sender limits count a request against. None for a trusted proxy, because
/// many senders share its address.
pub fn address_for_limits(sender: Option<IpAddr>, trusted: &[IpNet]) -> Option<IpAddr> {
    let sender = sender?.to_canonical();
    if trusted.iter().any(|net| net.contains(&sender)) {
        return None;
    }
    Some(sender)
}

/// Parses `10.1.2.3`, `10.1.2.3:80`, `::1` or `[::1]:80`.
fn parse_address(text: &str) -> Option<IpAddr> {
    let address = match text.parse::<IpAddr>() {
        Ok(address) => address,
        Err(_) => text.parse::<std::net::SocketAddr>().ok()?.ip(),
    };
    Some(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sender_of(peer: &str, forwarded: &[&str], trusted: &[&str]) -> String {
        let trusted: Vec<IpNet> = trusted
            .iter()
            .map(|net| net.parse().expect("a net"))
            .collect();
        let values = forwarded.iter().map(|value| value.as_bytes());
        sender(peer.parse().ok(), values, &trusted)
            .map(|a| a.to_string())
            .unwrap_or_default()
    }

    #[test]
    fn invalid_bytes_do_not_hide_the_sender() {
        let trusted: [IpNet; 1] = ["10.0.0.0/8".parse().expect("a net")];
        let forwarded = std::iter::once(b"\xff, 1.1.1.1".as_slice());

        let found = sender("10.0.0.1".parse().ok(), forwarded, &trusted);
        assert_eq!(found, Some(IpAddr::from([1, 1, 1, 1])));
    }

    #[test]
    fn forwarded_addresses_count_only_from_trusted_hops() {
        assert_eq!(sender_of("9.9.9.9", &["1.1.1.1"], &[]), "9.9.9.9");
        assert_eq!(
            sender_of("10.0.0.1", &["1.1.1.1"], &["10.0.0.0/8"]),
            "1.1.1.1"
        );
        assert_eq!(
            sender_of("10.0.0.1", &["6.6.6.6, 1.1.1.1, 10.0.0.2"], &["10.0.0.0/8"]),
            "1.1.1.1"
        );
        assert_eq!(
            sender_of("10.0.0.1", &["6.6.6.6", "1.1.1.1"], &["10.0.0.0/8"]),
            "1.1.1.1"
        );
        assert_eq!(
            sender_of("10.0.0.1", &["nonsense"], &["10.0.0.0/8"]),
            "10.0.0.1"
        );
        assert_eq!(
            sender_of("10.0.0.1", &["[2001:db8::1]:443"], &["10.0.0.0/8"]),
            "2001:db8::1"
        );
        assert_eq!(
            sender_of("::ffff:10.0.0.1", &["1.1.1.1:5"], &["10.0.0.0/8"]),
            "1.1.1.1"
        );
    }
}
