//! Type `ip`: checks only the sender's IP address. Nothing is signed.

use crate::SettingsError;
use crate::request::View;
use crate::schemes::check::{Check, Context, Coverage};
use crate::verdict::{Reason, Rejection};
use ipnet::IpNet;
use std::net::IpAddr;
use time::{Duration, OffsetDateTime};

#[derive(Debug)]
struct AllowList {
    networks: Vec<IpNet>,
}

pub(super) fn compile(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let own = fields.parsed("allow", network);
    let networks = if fields.has("allow") {
        own
    } else {
        context.settings.allow.clone()
    };
    if networks.is_empty() {
        fields.error("allow", "must list the networks that may send");
    }
    Some(Box::new(AllowList { networks }))
}

/// Parses a network or a single address. Converts IPv4-mapped networks (`::ffff:192.0.2.0/120`) to IPv4, as is done for
/// senders.
pub(crate) fn network(text: &str) -> Result<IpNet, SettingsError> {
    let whole = text
        .trim()
        .parse::<IpNet>()
        .or_else(|_| text.trim().parse::<IpAddr>().map(IpNet::from));
    let whole = whole.map_err(|_| format!("`{text}` is not an address or a network"))?;
    let mapped = match (
        whole.addr().to_canonical(),
        whole.prefix_len().checked_sub(96),
    ) {
        (IpAddr::V4(address), Some(length)) if whole.addr().is_ipv6() => {
            IpNet::new(address.into(), length).ok()
        }
        _ => None,
    };
    Ok(mapped.unwrap_or(whole))
}

impl Check for AllowList {
    fn present(&self, _view: &View<'_>) -> Result<bool, Rejection> {
        Ok(true)
    }

    fn credential_name(&self) -> String {
        "the sender's address".into()
    }

    fn prove(&self, view: &View<'_>, _now: OffsetDateTime) -> Result<Option<Duration>, Rejection> {
        // An IPv6 socket reports IPv4 senders as IPv4-mapped addresses.
        let sender = view
            .request
            .remote_addr
            .map(|address| address.to_canonical());
        let allowed =
            sender.is_some_and(|address| self.networks.iter().any(|net| net.contains(&address)));
        if allowed {
            Ok(None)
        } else {
            Err(Rejection::new(
                Reason::IpDenied,
                "the sender's address is not allowed",
            ))
        }
    }

    fn coverage(&self) -> Coverage {
        let exposed = Some("an address list does not protect the body");
        Coverage {
            what: self.credential_name(),
            exposed,
            time: false,
        }
    }
}
