//! Creating and changing sources through the API.

use crate::support::managed_sources::{Admin, SECRET};
use crate::support::test_app::Stored;
use serde_json::{Value, json};

/// Gives `billing` its first secret, then replaces it with and without an overlap.
async fn set_and_rotate_secret(admin: &Admin) {
    let path = "sources/billing/secret";

    let first = admin.ok("POST", path, json!({"secret": SECRET})).await;
    assert_eq!(first["status"], "active");
    assert!(first["previous_secret_expires_at"].is_null());

    let second = admin.ok("POST", path, json!({"secret": "whsec_2"})).await;
    assert!(second["previous_secret_expires_at"].is_string(), "{second}");

    let without_overlap = json!({"secret": "whsec_3", "overlap_seconds": 0});
    let third = admin.ok("POST", path, without_overlap).await;
    assert!(third["previous_secret_expires_at"].is_null());
}

#[tokio::test]
async fn source_is_created_changed_deleted_and_restored() {
    let admin = Admin::open("public_url: https://hooks.example.com").await;

    let new = json!({"name": "billing", "verifier": "stripe", "retention": "7d", "paused": true});
    let created = admin.ok("POST", "sources", new.clone()).await;
    assert_eq!(created["url"], "https://hooks.example.com/ingest/billing");
    assert_eq!(created["managed_by"], "api");
    assert_eq!(created["status"], "needs_secret");
    assert_eq!(created["applied"], true);
    assert_eq!(created["paused"], true);
    assert_eq!(
        admin.ok("GET", "sources/alpha", Value::Null).await["managed_by"],
        "file"
    );

    set_and_rotate_secret(&admin).await;

    let changed = admin
        .ok(
            "PATCH",
            "sources/billing",
            json!({"paused": null, "verifier": "stripe"}),
        )
        .await;
    assert_eq!(
        changed["settings"],
        json!({"verifier": "stripe", "retention": "7d"})
    );
    assert_eq!(changed["status"], "active");
    assert_eq!(changed["paused"], false);

    let changed = admin
        .ok(
            "PATCH",
            "sources/billing",
            json!({"verifier": "github", "erase_secrets": true}),
        )
        .await;
    assert_eq!(changed["status"], "needs_secret");
    admin
        .ok("POST", "sources/billing/secret", json!({"secret": SECRET}))
        .await;

    admin
        .app
        .store("billing", "1 minute", &[Stored::default()])
        .await;

    assert_eq!(
        admin.ok("DELETE", "sources/billing", Value::Null).await["status"],
        "deleted"
    );
    admin.ok("GET", "events/billing/1", Value::Null).await;

    admin
        .ok("PATCH", "sources/billing", json!({"retention": "2d"}))
        .await;
    assert_eq!(
        admin
            .text("select retention = '2 days' from sources where name = 'billing'")
            .await,
        "true"
    );

    admin
        .assert_conflict(
            "PATCH",
            "sources/billing",
            json!({"paused": true}),
            "source_deleted",
        )
        .await;
    admin
        .assert_conflict(
            "POST",
            "sources/billing/secret",
            json!({"secret": "x"}),
            "source_deleted",
        )
        .await;
    admin
        .assert_conflict("POST", "sources", new, "source_deleted")
        .await;

    let restore = json!({"name": "billing", "verifier": "github", "restore": true});
    let restored = admin.ok("POST", "sources", restore).await;
    assert_eq!(restored["status"], "needs_secret");
    assert_eq!(restored["last_sequence"], 1);
    assert_eq!(
        restored["settings"],
        json!({"verifier": "github", "retention": "2d"})
    );

    assert_eq!(
        admin
            .text("select string_agg(substr(action, 8), ' ' order by id) from audit")
            .await,
        "create set_secret set_secret set_secret update update set_secret delete update restore"
    );
    assert!(
        !admin
            .text("select json_agg(audit) from audit")
            .await
            .contains(SECRET)
    );
}
