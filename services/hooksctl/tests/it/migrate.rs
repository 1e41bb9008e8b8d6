//! `hooksctl migrate`: the schema that it creates, its repeatable files, and databases of other
//! builds.

use crate::support::migrate::text;
use hooks_core::event::delivery::{DeliveryState, FailureReason};
use hooks_inspector_api::accounts::PairingState;
use hooks_inspector_api::audit::AuditOutcome;
use hooks_inspector_api::{Role, TokenKind};
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::encrypted::EncryptedSetting;
use hooks_push_api::{
    DueReason, ErrorKind, OnFailure, Outcome, SignatureRenewal, SubscriptionState, WindowReason,
};
use hooks_testkit::db::TestDb;
use std::collections::BTreeSet;

#[tokio::test]
async fn enums_have_the_values_of_their_check_constraints() {
    let db = TestDb::create().await;
    macro_rules! values {
        ($name:ident) => {
            BTreeSet::from($name::ALL.map($name::as_str))
        };
    }

    for (table, column, values) in [
        ("deliveries", "state", values!(DeliveryState)),
        ("deliveries", "due_reason", values!(DueReason)),
        ("deliveries", "failure", values!(FailureReason)),
        ("attempts", "outcome", values!(Outcome)),
        ("attempts", "error_kind", values!(ErrorKind)),
        ("attempts", "signature", values!(SignatureRenewal)),
        ("subscription_tests", "outcome", values!(Outcome)),
        ("subscription_tests", "error_kind", values!(ErrorKind)),
        ("subscription_cursors", "state", values!(SubscriptionState)),
        (
            "subscription_cursors",
            "window_reason",
            values!(WindowReason),
        ),
        ("subscriptions", "on_failure", values!(OnFailure)),
        ("subscriptions", "format", values!(AlertFormat)),
        (
            "subscriptions",
            "encrypted_names",
            values!(EncryptedSetting),
        ),
        ("users", "role", values!(Role)),
        ("invites", "role", values!(Role)),
        ("tokens", "kind", values!(TokenKind)),
        ("pairings", "state", values!(PairingState)),
        ("audit", "outcome", values!(AuditOutcome)),
    ] {
        let query = format!(
            "select pg_get_constraintdef(oid) from pg_constraint
             where conname = '{table}_{column}_check'"
        );
        let definition = text(&db, &query).await;
        let allowed: BTreeSet<&str> = definition.split('\'').skip(1).step_by(2).collect();
        assert_eq!(allowed, values, "{table}.{column}");
    }
}

#[tokio::test]
async fn password_with_an_at_sign_is_explained_and_not_printed() {
    let env = [("HOOKS_DATABASE_URL", "postgres://u:p@Hidden9@host/hooks")];
    let stderr = hooks_testkit::process::run("hooksctl", &["migrate"], &env, b"")
        .await
        .stderr;
    assert!(
        stderr.contains("write @ as %40") && !stderr.contains("Hidden9"),
        "{stderr}"
    );
}
