//! This build opens what each release has stored. `tests/dumps/README.md` describes the dumps.

mod accounts;
mod archive;
mod backlog;
mod filters;
mod removed_features;
mod settings;
mod upgrade;

use hooks_testkit::relay::Program;
use upgrade::Upgrade;

#[tokio::test]
async fn data_of_1_2_0_survives_the_upgrade() {
    assert_data_survives("1.2.0", "subscription.failing").await;
}

#[tokio::test]
async fn data_of_2_0_0_survives_the_upgrade() {
    assert_data_survives("2.0.0", "problem.opened").await;
}

#[tokio::test]
async fn data_of_2_1_0_survives_the_upgrade() {
    assert_data_survives("2.1.0", "problem.opened").await;
}

/// `opening_alert` is the type of the alert with which the release announces an incident.
async fn assert_data_survives(release: &str, opening_alert: &str) {
    let mut upgrade = Upgrade::migrate(release).await;
    let frozen_index = archive::freeze_index(&upgrade.relay).await;
    upgrade.relay.start(&Program::ALL).await;
    let Upgrade { relay, dump, .. } = &upgrade;

    archive::assert_searchable(relay, frozen_index).await;
    backlog::assert_delivered_with_new_events(relay).await;
    relay.db.evaluate_alerts(2).await;
    upgrade.maintain().await;
    upgrade.assert_rows_are_unchanged().await;

    accounts::assert_user_has_access(relay, dump).await;
    accounts::assert_token_streams_the_log(relay, dump).await;
    settings::assert_kept(relay).await;
    settings::assert_sources_have_their_secrets(relay).await;
    settings::assert_subscriptions_have_their_secrets(relay).await;
    settings::assert_export_can_be_replayed(dump).await;

    archive::resume(relay).await;
    backlog::end_debounce(relay).await;
    backlog::end_outage(relay, opening_alert).await;
    backlog::assert_nothing_is_left(relay).await;
    settings::assert_every_secret_decrypts(relay).await;
}
