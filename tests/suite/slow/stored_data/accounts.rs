//! The user and the token of a dump.

use crate::support::stored_data::{BURST, FREE, GIVEN_UP, RETRYING, STUCK, UNCLAIMED};
use hooks_testkit::dump::Dump;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, http};
use serde_json::Value;

fn credential(dump: &Dump, name: &str) -> String {
    let credentials: Value = serde_json::from_str(&dump.read("credentials.json")).expect("JSON");
    credentials[name].as_str().expect(name).to_owned()
}

/// Checks the stored session and the password.
pub async fn assert_user_has_access(relay: &Relay, dump: &Dump) {
    let cookie = credential(dump, "cookie");
    let inspector = relay.address(Program::Inspector);
    for path in ["/api/me", "/", "/events"] {
        let response = http::get(inspector, path, &[("Cookie", &cookie)]).await;
        assert_eq!(response.status, 200, "{path}: {}", response.text());
    }

    assert_eq!(relay.sign_in("ada").await.status, 303);
}

/// Checks that a listener gets all stored events of `demo`, with their numbers.
pub async fn assert_token_streams_the_log(relay: &Relay, dump: &Dump) {
    let ids = [&GIVEN_UP[..], &RETRYING, &BURST, &STUCK, &FREE, &UNCLAIMED].concat();
    let token = credential(dump, "token");

    let mut stream = relay.listen(&token, "demo").await;
    let messages = stream.collect_until(ids.len(), TIMEOUT).await;

    for ((message, id), sequence) in messages.iter().zip(ids).zip(1..) {
        assert_eq!(message.json()["provider_id"], id);
        assert_eq!(message.sequence(), sequence);
    }
}
