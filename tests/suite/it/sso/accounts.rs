//! Which account an identity gets, and for how long.

use crate::support::sso::Setup;
use hooks_testkit::relay::ADMIN;
use serde_json::json;

#[tokio::test]
async fn invite_admits_only_the_first_who_returns() {
    let setup = Setup::start().await;
    let invite = setup.invite(ADMIN, "admin").await;
    let mut late = setup.browser().await;
    let started = late.start(&invite, &[]).await;

    setup.sign_in(&invite, &json!({})).await;

    setup.provider.issue(
        &started,
        &json!({"sub": "mallory", "email": "mallory@example.com"}),
    );
    setup
        .assert_rejected("used invite", &mut late, &started.callback())
        .await;
}
