//! Type `ip`: checks only the sender's IP address. Nothing is signed.

use crate::SettingsError;
use crate::request::RequestView;
use crate::schemes::check::{Check, CompileContext, Coverage};
use crate::verdict::{Reason, Rejection};
use ipnet::IpNet;
use std::net::IpAddr;
use time::{Duration, OffsetDateTime};

/// The number of bits before the IPv4 address in an IPv4-mapped address (RFC 4291).
const IPV4_MAPPED_PREFIX_BITS: u8 = 96;

#[derive(Debug)]
struct AllowList {
    networks: Vec<IpNet>,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let networks = if context.table.has("allow") {
        let written = context.scheme.allow.iter().map(|text| network(text));
        written
            .collect::<Result<_, _>>()
            .map_err(|error| context.error("allow", error))
            .ok()?
    } else {
        context.settings.allow.clone()
    };

    if networks.is_empty() {
        context.error("allow", "must list the networks that may send");
    }
    Some(Box::new(AllowList { networks }))
}

/// Parses a network or a single address. Converts IPv4-mapped networks (`::ffff:192.0.2.0/120`) to
/// IPv4, because senders' addresses are converted too.
pub(crate) fn network(text: &str) -> Result<IpNet, SettingsError> {
    let network = text
        .trim()
        .parse::<IpNet>()
        .or_else(|_| text.trim().parse::<IpAddr>().map(IpNet::from))
        .map_err(|_| format!("`{text}` is not an address or a network"))?;

    Ok(mapped_to_ipv4(network).unwrap_or(network))
}

/// The IPv4 network that an IPv4-mapped network stands for. `None` for any other network.
fn mapped_to_ipv4(network: IpNet) -> Option<IpNet> {
    let IpNet::V6(network) = network else {
        return None;
    };

    let address = network.addr().to_ipv4_mapped()?;
    let prefix_bits = network.prefix_len().checked_sub(IPV4_MAPPED_PREFIX_BITS)?;
    IpNet::new(address.into(), prefix_bits).ok()
}

impl Check for AllowList {
    fn is_present(&self, _view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(true)
    }

    fn credential_name(&self) -> String {
        "the sender's address".into()
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        // An IPv6 socket reports IPv4 senders as IPv4-mapped addresses.
        let sender = view
            .request
            .remote_addr
            .map(|address| address.to_canonical());

        let is_allowed =
            sender.is_some_and(|address| self.networks.iter().any(|net| net.contains(&address)));
        if !is_allowed {
            return Err(Rejection::new(
                Reason::IpDenied,
                "the sender's address is not allowed",
            ));
        }
        Ok(None)
    }

    fn coverage(&self) -> Coverage {
        let body_warning = Some("an address list does not protect the body");
        Coverage {
            what: self.credential_name(),
            body_warning,
            covers_time: false,
        }
    }
}
