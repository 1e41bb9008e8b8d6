//! Stores encoded bodies, and reads how they are shown.

use super::reusable_credentials::cookie_of_ada;
use super::whole_relay;
use hooks_testkit::http::{RawResponse, get};
use hooks_testkit::relay::{Program, Relay};
use std::io::Write as _;

pub const GZIP: (&str, &str) = ("Content-Encoding", "gzip");

/// A relay with the source `door`, and a member who is signed in.
pub struct Console {
    pub relay: Relay,
    cookie: String,
}

impl Console {
    pub async fn start(verifier: &str) -> Self {
        let relay = whole_relay(&format!("  door: {{verifier: {verifier}, secret: KEY}}")).await;
        relay.user("ada", "member", &["door"]).await;
        let cookie = cookie_of_ada(&relay).await;
        Self { relay, cookie }
    }

    pub async fn open(&self, event: &str) -> RawResponse {
        let address = self.relay.address(Program::Inspector);
        let path = format!("/events/door/{event}");

        let page = get(address, &path, &[("Cookie", &self.cookie)]).await;
        assert_eq!(page.status, 200, "{path}");
        page
    }
}

pub fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    encoder.write_all(text.as_bytes()).expect("memory");
    encoder.finish().expect("memory")
}

pub fn utf16(text: &str) -> Vec<u8> {
    let units = std::iter::once(0xfeff).chain(text.encode_utf16());
    units.flat_map(u16::to_le_bytes).collect()
}
