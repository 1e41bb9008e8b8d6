//! Decides which receivers are reached through the proxy.

use hooks_net::remote::is_localhost;
use ipnet::IpNet;
use std::net::IpAddr;
use url::Host;

/// The hosts whose requests go through the proxy. By default, no host is proxied.
#[derive(Debug, Clone, Default)]
pub struct ProxiedHosts {
    has_proxy: bool,
    except_domains: Vec<String>,
    except_networks: Vec<IpNet>,
}

/// An invalid entry in `no_proxy`. The error doesn't quote the entry, because it may be a URL with
/// a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("must be a name, an address or a range, without a scheme or a port")]
pub struct NoProxyError {
    /// The position of the entry, counted from 0.
    pub index: usize,
}

impl ProxiedHosts {
    /// Parses `no_proxy`, the hosts that bypass the proxy. Each entry is a domain (which includes
    /// its subdomains), an address or an address range.
    ///
    /// # Errors
    /// If an entry is none of these.
    pub fn parse(has_proxy: bool, no_proxy: &[String]) -> Result<Self, NoProxyError> {
        let mut proxied = Self {
            has_proxy,
            ..Self::default()
        };

        for (index, text) in no_proxy.iter().enumerate() {
            if let Some(network) = parse_network(text) {
                proxied.except_networks.push(network);
            } else if let Some(domain) = parse_domain(text) {
                proxied.except_domains.push(domain);
            } else {
                return Err(NoProxyError { index });
            }
        }
        Ok(proxied)
    }

    /// Whether requests to this host go through the proxy.
    ///
    /// `host` is a name in lower case, or an address without brackets. Loopback is never included,
    /// because the proxy would connect to itself. Ranges apply only to hosts that are written as
    /// addresses.
    pub fn includes(&self, host: &str) -> bool {
        if !self.has_proxy {
            return false;
        }

        if let Ok(address) = host.parse::<IpAddr>() {
            let address = address.to_canonical();
            let is_exception = self
                .except_networks
                .iter()
                .any(|network| network.contains(&address));
            return !address.is_loopback() && !is_exception;
        }

        let is_exception = self
            .except_domains
            .iter()
            .any(|domain| is_in_domain(host, domain));
        !is_localhost(host) && !is_exception
    }
}

/// Parses an address range, or a single address.
fn parse_network(text: &str) -> Option<IpNet> {
    if let Ok(network) = text.parse() {
        return Some(network);
    }
    text.parse::<IpAddr>().ok().map(IpNet::from)
}

/// Parses `example.com`, `.example.com` or `*.example.com`, which all mean the same.
fn parse_domain(text: &str) -> Option<String> {
    let name = text.strip_prefix("*.").unwrap_or(text).trim_matches('.');
    match Host::parse(name) {
        Ok(Host::Domain(domain)) if !domain.contains(['*', ',']) => Some(domain),
        _ => None,
    }
}

/// Whether `host` is `domain` or one of its subdomains.
fn is_in_domain(host: &str, domain: &str) -> bool {
    let Some(prefix) = host.trim_end_matches('.').strip_suffix(domain) else {
        return false;
    };
    prefix.is_empty() || prefix.ends_with('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_hosts_and_loopback_bypass_the_proxy() {
        let list = ["Corp.example", "*.svc", ".lan", "10.0.0.0/8", "fd00::1"].map(String::from);
        let proxied = ProxiedHosts::parse(true, &list).expect("a list");

        for host in [
            "corp.example",
            "a.corp.example.",
            "a.svc",
            "b.lan",
            "10.1.2.3",
            "fd00::1",
            "::1",
            "a.localhost",
        ] {
            assert!(!proxied.includes(host), "{host}");
        }

        for host in [
            "evilcorp.example",
            "corp.example.com",
            "11.1.2.3",
            "localhost.example",
        ] {
            assert!(proxied.includes(host), "{host}");
        }

        for bad in ["", "*", "a,b", "http://a", "a:80", "10.0.0.0/40"] {
            assert!(
                ProxiedHosts::parse(true, &[bad.to_owned()]).is_err(),
                "{bad}"
            );
        }
    }
}
