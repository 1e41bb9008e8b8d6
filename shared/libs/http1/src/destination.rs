//! Decides to which URLs and addresses requests may go, to prevent server-side request forgery
//! (SSRF). The client resolves the host name, checks every address, and connects to a checked
//! address. A name that resolves differently the next time (DNS rebinding) therefore cannot bypass
//! the check.

use crate::proxied::ProxiedHosts;
use futures_util::future::BoxFuture;
use hooks_net::remote::is_localhost;
use hooks_net::untrusted_url;
use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use url::{Host, Url};

/// The addresses of `localhost` and its subdomains. We don't look these names up, because many
/// resolvers don't know them and would ask a name server.
pub const LOOPBACK: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::LOCALHOST),
    IpAddr::V6(Ipv6Addr::LOCALHOST),
];

/// The addresses of cloud metadata services, which hand out a machine's credentials and
/// configuration. Blocking ranges is not enough for these services: Azure's address looks public,
/// and the others lie in ranges that operators may allow for other reasons.
const METADATA: [IpAddr; 13] = [
    // Most clouds, and the credentials of containers in Amazon ECS and EKS.
    IpAddr::V4(Ipv4Addr::new(169, 254, 169, 254)),
    IpAddr::V4(Ipv4Addr::new(169, 254, 170, 2)),
    IpAddr::V4(Ipv4Addr::new(169, 254, 170, 23)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x23)),
    // Azure
    IpAddr::V4(Ipv4Addr::new(168, 63, 129, 16)),
    // Oracle
    IpAddr::V4(Ipv4Addr::new(192, 0, 0, 192)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xc1, 0, 0, 0, 0, 0xa9fe, 0xa9fe)),
    // Alibaba
    IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)),
    // Volcengine
    IpAddr::V4(Ipv4Addr::new(100, 96, 0, 96)),
    // Google
    IpAddr::V6(Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254)),
    // Scaleway
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0x42, 0, 0, 0, 0, 0, 0x42)),
    // Linode
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xa9fe, 0xa9fe, 0, 0, 0, 0, 1)),
];

/// An entry of the allowed destinations that is not `loopback`, `private` or an address range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{entry}` is not valid: use `loopback`, `private` or a range such as 10.0.0.0/8")]
pub struct ParsePolicyError {
    /// The entry as written.
    pub entry: String,
}

/// The addresses that are allowed in addition to public ones.
#[derive(Debug, Clone, Default)]
pub struct Policy {
    loopback: bool,
    private: bool,
    networks: Vec<IpNet>,
    proxied: ProxiedHosts,
    container_host: Option<&'static str>,
}

/// Why a URL or an address is not allowed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BlockReason {
    /// The URL does not parse. Contains the parser's message.
    #[error(
        "the URL is invalid ({0}); write it in full, such as https://shop.example.com/webhooks"
    )]
    Unreadable(String),
    /// The URL has this scheme instead of `http` or `https`.
    #[error(
        "the scheme {0} is not supported; use http or https, such as \
         https://shop.example.com/webhooks"
    )]
    Scheme(String),
    /// The URL has credentials, which would appear in logs and pages.
    #[error("the URL contains a user name or password")]
    UserInfo,
    /// The host is missing or empty.
    #[error("the URL has no host")]
    NoHost,
    /// A loopback address, while the program runs in a container.
    #[error(
        "in a container, localhost is the container itself; to reach your machine, use the host \
         {host}"
    )]
    OwnContainer {
        /// The name under which the container reaches its machine.
        host: &'static str,
    },
    /// An address that is neither public nor allowed by the policy.
    #[error("{address} is {kind}")]
    Address {
        /// The address as given or resolved.
        address: IpAddr,
        /// Why the address, or the IPv4 address embedded in it, is not public.
        kind: AddressKind,
    },
}

/// The kinds of addresses that are not public.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
pub enum AddressKind {
    /// The metadata service of a cloud. To allow it, the policy must list exactly this address.
    #[display("the metadata service of a cloud (only a /32 or /128 range allows it)")]
    Metadata,
    /// 127.0.0.0/8 and ::1.
    #[display("a loopback address")]
    Loopback,
    /// The ranges of RFC 1918, and fc00::/7 (RFC 4193).
    #[display("a private address")]
    Private,
    /// 169.254.0.0/16, fe80::/10, and the former site-local range fec0::/10.
    #[display("a link-local address (used by the metadata services of clouds)")]
    LinkLocal,
    /// 100.64.0.0/10 (RFC 6598).
    #[display("a carrier-grade NAT address (100.64.0.0/10)")]
    CarrierGrade,
    /// 224.0.0.0/4 and ff00::/8.
    #[display("a multicast address")]
    Multicast,
    /// 0.0.0.0/8 and `::`.
    #[display("an unspecified address")]
    Unspecified,
    /// 192.0.0.0/24, 198.18.0.0/15, 240.0.0.0/4 and Teredo (RFC 6890).
    #[display("a reserved address")]
    Reserved,
}

/// Why a URL has no usable address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResolveError {
    /// The policy forbids the URL or its addresses.
    #[error(transparent)]
    Blocked(#[from] BlockReason),
    /// The lookup failed or returned no address. A later one may succeed.
    #[error("the host name {name} cannot be resolved: {reason}")]
    Unresolved {
        /// The host name.
        name: String,
        /// The resolver's message.
        reason: String,
    },
}

/// Resolves host names. Tests replace it.
pub trait Resolver: Send + Sync {
    /// All addresses of a name. The caller sets the timeout.
    ///
    /// # Errors
    /// When the name does not exist, or no name server responds.
    fn lookup(&self, name: &str) -> BoxFuture<'static, std::io::Result<Vec<IpAddr>>>;
}

/// The resolver of the operating system.
#[derive(Debug, Clone, Copy)]
pub struct SystemResolver;

impl Resolver for SystemResolver {
    fn lookup(&self, name: &str) -> BoxFuture<'static, std::io::Result<Vec<IpAddr>>> {
        let name = name.to_owned();
        Box::pin(async move {
            let addresses = tokio::net::lookup_host((name.as_str(), 0)).await?;
            Ok(addresses.map(|address| address.ip()).collect())
        })
    }
}

impl Policy {
    /// Sets the hosts that are reached through the proxy. Their names need not resolve here.
    pub fn with_proxy(self, proxied: ProxiedHosts) -> Self {
        Self { proxied, ..self }
    }

    /// Sets whether the program runs in a container.
    ///
    /// In a container, loopback is blocked unless it is listed as a range. `host` is the name under
    /// which the container reaches its machine, and None outside a container.
    pub fn in_container(self, host: Option<&'static str>) -> Self {
        Self {
            container_host: host,
            ..self
        }
    }

    /// Parses a list of what to allow: `loopback`, `private`, or address ranges. Commas or spaces
    /// separate them, so that the list can come from an environment variable. It may be empty.
    ///
    /// # Errors
    /// The first entry that is none of these.
    pub fn parse(list: &str) -> Result<Self, ParsePolicyError> {
        let mut policy = Self::default();
        for entry in list.split([',', ' ']).filter(|entry| !entry.is_empty()) {
            match entry {
                "loopback" => policy.loopback = true,
                "private" => policy.private = true,
                range => {
                    let network = range.parse().map_err(|_| ParsePolicyError {
                        entry: range.to_owned(),
                    })?;
                    policy.networks.push(network);
                }
            }
        }
        Ok(policy)
    }

    /// Parses a URL and checks everything that needs no name resolution. This includes addresses in
    /// every notation, such as `127.1`, `0x7f.1` and `2130706433`, because the URL parser
    /// normalises them.
    ///
    /// # Errors
    /// When the URL is invalid, is not HTTP, has credentials, or has an address that is not
    /// allowed.
    pub fn check_url(&self, text: &str) -> Result<Url, BlockReason> {
        let url = Url::parse(text).map_err(|error| BlockReason::Unreadable(error.to_string()))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(BlockReason::Scheme(url.scheme().to_owned()));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(BlockReason::UserInfo);
        }

        match url.host() {
            None | Some(Host::Domain("")) => return Err(BlockReason::NoHost),
            Some(Host::Domain(_)) => {}
            Some(Host::Ipv4(address)) => self.check_address(address.into())?,
            Some(Host::Ipv6(address)) => self.check_address(address.into())?,
        }
        Ok(url)
    }

    /// Checks whether connections to an address are allowed.
    ///
    /// # Errors
    /// When the address, or an IPv4 address embedded in it, is neither public nor allowed.
    pub fn check_address(&self, address: IpAddr) -> Result<(), BlockReason> {
        let embedded = embedded_ipv4(address);
        let target = embedded.unwrap_or(address);
        let is_listed_alone = self.networks.contains(&IpNet::from(target));
        if METADATA.contains(&target) && !is_listed_alone {
            return Err(BlockReason::Address {
                address,
                kind: AddressKind::Metadata,
            });
        }

        if self.is_listed(address) {
            return Ok(());
        }

        for candidate in std::iter::once(address).chain(embedded) {
            let Some(kind) = classify(candidate) else {
                continue;
            };
            if self.is_listed(candidate) {
                continue;
            }

            if kind == AddressKind::Loopback
                && let Some(host) = self.container_host
            {
                return Err(BlockReason::OwnContainer { host });
            }
            if !self.allows_kind(kind) {
                return Err(BlockReason::Address { address, kind });
            }
        }
        Ok(())
    }

    /// Whether one of the allowed ranges contains the address.
    fn is_listed(&self, address: IpAddr) -> bool {
        self.networks
            .iter()
            .any(|network| network.contains(&address))
    }

    fn allows_kind(&self, kind: AddressKind) -> bool {
        match kind {
            AddressKind::Loopback => self.loopback,
            AddressKind::Private => self.private,
            _ => false,
        }
    }

    /// Resolves a URL's host and returns its allowed addresses. The list is empty if the host is
    /// reached through the proxy and doesn't resolve here, in which case the proxy resolves it.
    ///
    /// # Errors
    /// When no address is allowed, or a host that isn't proxied doesn't resolve. For a proxied
    /// host, all addresses must be allowed, because the proxy may choose any of them.
    pub async fn resolve(
        &self,
        url: &Url,
        resolver: &Arc<dyn Resolver>,
    ) -> Result<Vec<SocketAddr>, ResolveError> {
        let port = url.port_or_known_default().unwrap_or(80);
        let addresses = match url.host() {
            None => return Err(BlockReason::NoHost.into()),
            Some(Host::Ipv4(address)) => vec![address.into()],
            Some(Host::Ipv6(address)) => vec![address.into()],
            Some(Host::Domain(name)) if is_localhost(name) => LOOPBACK.to_vec(),
            Some(Host::Domain(name)) => self.lookup(name, resolver.as_ref()).await?,
        };

        let mut allowed = Vec::new();
        let mut first_blocked = None;
        for address in addresses {
            match self.check_address(address) {
                Ok(()) => allowed.push(SocketAddr::new(address, port)),
                Err(blocked) => first_blocked = first_blocked.or(Some(blocked)),
            }
        }

        let is_proxied = url.domain().is_some_and(|name| self.proxied.includes(name));
        match first_blocked {
            Some(blocked) if allowed.is_empty() || is_proxied => Err(blocked.into()),
            _ => Ok(allowed),
        }
    }

    /// The addresses of a name, not yet checked. Empty if a proxied name doesn't resolve here.
    async fn lookup(
        &self,
        name: &str,
        resolver: &dyn Resolver,
    ) -> Result<Vec<IpAddr>, ResolveError> {
        let reason = match resolver.lookup(name).await {
            Ok(addresses) if !addresses.is_empty() => return Ok(addresses),
            Ok(_) => "it has no address".to_owned(),
            Err(error) => error.to_string(),
        };

        if self.proxied.includes(name) {
            return Ok(Vec::new());
        }
        Err(ResolveError::Unresolved {
            name: name.to_owned(),
            reason,
        })
    }
}

/// The IPv4 address inside an IPv6 address: mapped, translated, compatible, 6to4, or NAT64
/// (well-known and local prefix).
fn embedded_ipv4(address: IpAddr) -> Option<IpAddr> {
    let IpAddr::V6(address) = address else {
        return None;
    };

    let offset = match address.segments() {
        // Mapped and translated.
        [0, 0, 0, 0, 0, 0xffff, _, _] | [0, 0, 0, 0, 0xffff, 0, _, _] => 12,
        // Compatible, which excludes `::` and `::1`.
        [0, 0, 0, 0, 0, 0, high, low] if high > 0 || low > 1 => 12,
        // 6to4.
        [0x2002, ..] => 2,
        // NAT64 with a local prefix of 64 bits, after which one byte is skipped (RFC 6052, section
        // 2.2).
        [0x64, 0xff9b, 1, _, 1..=0xff, _, last, 0] if last & 0xff == 0 => 9,
        // NAT64 with a prefix of 96 bits.
        [0x64, 0xff9b, 0, 0, 0, 0, _, _] | [0x64, 0xff9b, 1, ..] => 12,
        _ => return None,
    };

    let octets = &address.octets()[offset..];
    Some(Ipv4Addr::new(octets[0], octets[1], octets[2], octets[3]).into())
}

/// The kind of an address, or None if it is public.
fn classify(address: IpAddr) -> Option<AddressKind> {
    match address {
        IpAddr::V4(address) => classify_v4(address),
        IpAddr::V6(address) => classify_v6(address),
    }
}

fn classify_v4(address: Ipv4Addr) -> Option<AddressKind> {
    Some(match address.octets() {
        [0, ..] => AddressKind::Unspecified,
        [127, ..] => AddressKind::Loopback,
        [10, ..] | [172, 16..=31, ..] | [192, 168, ..] => AddressKind::Private,
        [169, 254, ..] => AddressKind::LinkLocal,
        [100, 64..=127, ..] => AddressKind::CarrierGrade,
        [224..=239, ..] => AddressKind::Multicast,
        [192, 0, 0, _] | [198, 18 | 19, ..] | [240..=255, ..] => AddressKind::Reserved,
        _ => return None,
    })
}

fn classify_v6(address: Ipv6Addr) -> Option<AddressKind> {
    Some(match address.segments() {
        [0, 0, 0, 0, 0, 0, 0, 0] => AddressKind::Unspecified,
        [0, 0, 0, 0, 0, 0, 0, 1] => AddressKind::Loopback,
        [0xfc00..=0xfdff, ..] => AddressKind::Private,
        [0xfe80..=0xfeff, ..] => AddressKind::LinkLocal,
        [0xff00..=0xffff, ..] => AddressKind::Multicast,
        // Teredo addresses contain an obfuscated IPv4 address. Nobody needs them, so we treat all
        // of them as reserved instead of decoding them.
        [0x2001, 0, ..] => AddressKind::Reserved,
        _ => return None,
    })
}

/// The scheme, host and port of a URL.
///
/// Only administrators may see the rest of a URL, because Slack and Discord put a secret in the
/// path.
pub fn origin(url: &str) -> String {
    match untrusted_url::parse(url).map(|url| url.origin()) {
        Ok(origin) if origin.is_tuple() => origin.ascii_serialization(),
        _ => "(invalid URL)".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(entries: &[&str]) -> Policy {
        Policy::parse(&entries.join(",")).expect("valid entries")
    }

    fn rejected_kind(policy: &Policy, url: &str) -> Option<AddressKind> {
        match policy.check_url(url) {
            Err(BlockReason::Address { kind, .. }) => Some(kind),
            Ok(_) => None,
            Err(other) => panic!("{url}: {other}"),
        }
    }

    #[test]
    fn internal_addresses_are_rejected_in_every_notation() {
        let strict = Policy::default();
        let loopback = [
            "127.0.0.1",
            "127.1",
            "2130706433",
            "0x7f.1",
            "0x7f000001",
            "017700000001",
            "0177.0.0.01",
            "[::1]",
            "[::ffff:127.0.0.1]",
            "[::127.0.0.1]",
            "[2002:7f00:1::]",
            "[64:ff9b::7f00:1]",
            "[64:ff9b:1::7f00:1]",
            "[::ffff:0:127.0.0.1]",
            "127.0.0.1.",
        ];
        for host in loopback {
            assert_eq!(
                rejected_kind(&strict, &format!("http://{host}/x")),
                Some(AddressKind::Loopback),
                "{host}"
            );
        }

        let others = [
            ("169.254.0.1", AddressKind::LinkLocal),
            ("[fe80::1]", AddressKind::LinkLocal),
            ("100.64.0.1", AddressKind::CarrierGrade),
            ("100.127.255.255", AddressKind::CarrierGrade),
            ("10.0.0.1", AddressKind::Private),
            ("172.31.0.1", AddressKind::Private),
            ("192.168.1.1", AddressKind::Private),
            ("[fd00::1]", AddressKind::Private),
            ("224.0.0.1", AddressKind::Multicast),
            ("[ff02::1]", AddressKind::Multicast),
            ("0.0.0.0", AddressKind::Unspecified),
            ("0", AddressKind::Unspecified),
            ("[::]", AddressKind::Unspecified),
            ("255.255.255.255", AddressKind::Reserved),
            ("192.0.0.1", AddressKind::Reserved),
            ("198.18.0.1", AddressKind::Reserved),
            ("[2001::1]", AddressKind::Reserved),
        ];
        for (host, kind) in others {
            assert_eq!(
                rejected_kind(&strict, &format!("https://{host}")),
                Some(kind),
                "{host}"
            );
        }
    }

    #[test]
    fn metadata_services_are_rejected_in_every_notation_unless_listed_alone() {
        let wide = policy(&["private", "0.0.0.0/0", "::/0"]);

        for host in [
            "168.63.129.16",
            "0xa83f8110",
            "[::ffff:168.63.129.16]",
            "[64:ff9b::168.63.129.16]",
            "[64:ff9b:1::168.63.129.16]",
            "[64:ff9b:1:0:a8:3f81:1000:0]",
            "[2002:a83f:8110::]",
            "192.0.0.192",
            "100.100.100.200",
            "169.254.169.254",
            "[fd00:ec2::254]",
            "[fd20:ce::254]",
        ] {
            for policy in [&Policy::default(), &wide] {
                assert_eq!(
                    rejected_kind(policy, &format!("http://{host}")),
                    Some(AddressKind::Metadata),
                    "{host}"
                );
            }
        }

        let alone = policy(&["100.100.100.200/32"]);
        assert_eq!(rejected_kind(&alone, "http://100.100.100.200"), None);
    }

    #[test]
    fn public_addresses_next_to_internal_ranges_are_allowed() {
        let strict = Policy::default();
        for host in [
            "8.8.8.8",
            "100.128.0.1",
            "172.32.0.1",
            "169.253.1.1",
            "192.0.1.1",
            "[2606:4700::1]",
            "[2002:808:808::]",
        ] {
            assert_eq!(
                rejected_kind(&strict, &format!("http://{host}")),
                None,
                "{host}"
            );
        }
    }

    #[test]
    fn policy_allows_only_the_listed_addresses() {
        assert_eq!(rejected_kind(&policy(&["loopback"]), "http://127.1"), None);
        assert_eq!(
            rejected_kind(&policy(&["loopback"]), "http://[::ffff:127.0.0.1]"),
            None
        );
        assert_eq!(
            rejected_kind(&policy(&["loopback"]), "http://10.0.0.1"),
            Some(AddressKind::Private)
        );
        assert_eq!(
            rejected_kind(&policy(&["private"]), "http://169.254.0.1"),
            Some(AddressKind::LinkLocal)
        );
        assert_eq!(
            rejected_kind(&policy(&["10.1.0.0/16"]), "http://10.1.2.3"),
            None
        );
        assert_eq!(
            rejected_kind(&policy(&["10.1.0.0/16"]), "http://10.2.2.3"),
            Some(AddressKind::Private)
        );
        assert!(Policy::parse("everything").is_err());
    }

    #[test]
    fn unsupported_urls_are_rejected_with_the_reason() {
        let strict = Policy::default();
        for (url, expected) in [
            ("ftp://example.com", BlockReason::Scheme("ftp".into())),
            ("http://user@example.com", BlockReason::UserInfo),
            ("http://:pw@example.com", BlockReason::UserInfo),
        ] {
            assert_eq!(strict.check_url(url), Err(expected), "{url}");
        }

        for url in [
            "",
            "example.com/x",
            "http://",
            "http://a b",
            "https://example.com:port/",
        ] {
            assert!(
                matches!(strict.check_url(url), Err(BlockReason::Unreadable(_))),
                "{url}"
            );
        }
    }

    struct FixedResolver(Vec<IpAddr>);

    impl Resolver for FixedResolver {
        fn lookup(&self, _: &str) -> BoxFuture<'static, std::io::Result<Vec<IpAddr>>> {
            let resolved = self.0.clone();
            Box::pin(async move { Ok(resolved) })
        }
    }

    #[tokio::test]
    async fn name_with_one_internal_address_is_not_left_to_the_proxy() {
        let url = Url::parse("https://example.com/").expect("a URL");
        let addresses = vec![[8, 8, 8, 8].into(), [10, 0, 0, 1].into()];
        let resolver: Arc<dyn Resolver> = Arc::new(FixedResolver(addresses));
        let policy = Policy::default().with_proxy(ProxiedHosts::parse(true, &[]).expect("valid"));

        let resolved = policy.resolve(&url, &resolver).await;
        assert!(matches!(resolved, Err(ResolveError::Blocked(_))));
    }

    /// Applies the default policy to a name that has these addresses.
    async fn resolve(addresses: &[&str]) -> Result<Vec<SocketAddr>, ResolveError> {
        let url = Url::parse("https://example.com/").expect("a URL");
        let addresses = addresses
            .iter()
            .map(|text| text.parse().expect("an address"))
            .collect();
        let resolver: Arc<dyn Resolver> = Arc::new(FixedResolver(addresses));

        Policy::default().resolve(&url, &resolver).await
    }

    #[tokio::test]
    async fn only_the_allowed_addresses_of_a_name_are_used() {
        assert_eq!(
            resolve(&["fe80::1", "8.8.8.8", "10.0.0.1"]).await,
            Ok(vec!["8.8.8.8:443".parse().expect("an address")])
        );
        assert!(matches!(
            resolve(&["fe80::1", "10.0.0.1"]).await,
            Err(ResolveError::Blocked(_))
        ));
        assert!(matches!(
            resolve(&[]).await,
            Err(ResolveError::Unresolved { .. })
        ));
    }
}
