//! The request that tells an outside service that alerts can still arrive.

use crate::support::heartbeat::{PATH, SET_UP_ALERTS, expect_beats, expect_log, start};
use crate::support::incidents::run;
use hooks_testkit::receiver::Script;

#[tokio::test]
async fn heartbeat_follows_no_redirect_delays_nothing_and_keeps_its_url_secret() {
    let mut relay = start().await;
    let elsewhere = Script::redirect(relay.receiver.url("/elsewhere"));
    relay.receiver.respond(PATH, elsewhere);
    run(&mut relay, &[SET_UP_ALERTS]).await;
    expect_log(&relay, "redirects are not followed").await;
    assert!(relay.receiver.requests_to("/elsewhere").is_empty());

    relay.receiver.respond(PATH, Script::hang());
    expect_beats(&relay).await;
    expect_log(&relay, "did not respond within 5 seconds").await;
    assert!(!relay.inspector().logs().contains("PRIVATE"));
}
