//! Users: the first administrator, invites and the audit log.

use crate::support::accounts::{ADA, admin_init, sign_up};
use crate::support::relay::{add_subscription, as_admin, assert_says, whole_relay};
use hooks_testkit::relay::{ADMIN, Program};
use serde_json::json;

#[tokio::test]
async fn first_administrator_signs_up_by_invite_and_invites_others() {
    let relay = whole_relay("").await;

    let init = admin_init(&relay, &[]).await.expect_success();
    assert!(
        init.stdout.starts_with(&relay.url(Program::Inspector)) && !init.stderr.contains("code="),
        "{init:?}"
    );

    let unused = admin_init(&relay, &[]).await.expect_success();
    assert_eq!(sign_up(&relay, &init.stdout, "ada").await, 303);

    let output = admin_init(&relay, &[]).await;
    assert_says(&output, 4, &["users invites add", "--force"]);

    admin_init(&relay, &["--force"]).await.expect_success();

    assert_eq!(sign_up(&relay, &unused.stdout, "eve").await, 409);

    let invite = as_admin(&relay)
        .run(&["users", "invites", "add", "--scope", "demo"])
        .await
        .expect_success();
    assert_eq!(sign_up(&relay, &invite.stdout, "bob").await, 303);

    let users = as_admin(&relay)
        .run(&["users", "list"])
        .await
        .expect_success()
        .stdout;
    assert!(
        users.contains(ADA) && users.contains("bob@example.com"),
        "{users}"
    );

    as_admin(&relay)
        .run(&[
            "users",
            "update",
            "bob@example.com",
            "--role",
            "admin",
            "--name",
            "Bob",
        ])
        .await
        .expect_success();
    let bob = as_admin(&relay)
        .json(&["users", "show", "bob@example.com"])
        .await
        .remove(0);
    assert_eq!(bob["role"], json!("admin"));
    assert_eq!(bob["name"], json!("Bob"));

    let reset = as_admin(&relay)
        .run(&["users", "reset-password", "bob@example.com"])
        .await
        .expect_success();
    assert!(
        reset.stdout.trim().len() >= 20 && !reset.stderr.contains(reset.stdout.trim()),
        "{reset:?}"
    );

    let output = as_admin(&relay)
        .run(&["users", "deactivate", "bob@example.com"])
        .await;
    assert_says(&output, 2, &["--yes"]);

    as_admin(&relay)
        .run(&["users", "deactivate", "bob@example.com", "-y"])
        .await
        .expect_success();

    as_admin(&relay)
        .run(&["users", "reactivate", "bob@example.com"])
        .await
        .expect_success();
    let output = as_admin(&relay)
        .run(&["users", "show", "nobody@example.com"])
        .await;
    assert_says(&output, 3, &["nobody@example.com"]);

    as_admin(&relay)
        .run(&["users", "invites", "add"])
        .await
        .expect_success();
    let open = as_admin(&relay).json(&["users", "invites", "list"]).await;
    let id = open[0]["id"].as_str().expect("an id").to_owned();
    assert_eq!(
        as_admin(&relay)
            .json(&["users", "invites", "show", &id])
            .await[0],
        open[0]
    );

    as_admin(&relay)
        .run(&["users", "invites", "revoke", &id])
        .await
        .expect_success();
    let output = as_admin(&relay)
        .run(&["users", "invites", "revoke", "AAAA-BBBB-CCCC-DDDD"])
        .await;
    assert_says(&output, 3, &["no such invite"]);
}

#[tokio::test]
async fn audit_log_is_filtered_and_exported() {
    let relay = whole_relay("").await;
    add_subscription(&relay, "a", "http://127.0.0.1:9/", &[]).await;
    as_admin(&relay)
        .run(&["subscriptions", "pause", "a", "-r", "quiet"])
        .await
        .expect_success();

    let pushes = as_admin(&relay)
        .json(&["audit", "list", "--action", "subscription."])
        .await;
    let id = pushes[0]["id"].as_str().expect("an id");
    assert_eq!(
        as_admin(&relay).json(&["audit", "show", id]).await[0],
        pushes[0]
    );

    let output = as_admin(&relay).run(&["audit", "show", "999999"]).await;
    assert_says(&output, 3, &["audit entry 999999"]);
    let actions: Vec<_> = pushes.iter().map(|row| &row["action"]).collect();
    assert_eq!(actions, ["subscription.pause", "subscription.create"]);
    assert!(
        pushes[0]["actor"]
            .as_str()
            .is_some_and(|actor| actor.contains("token")),
        "{pushes:?}"
    );

    let text = as_admin(&relay)
        .run(&["audit", "list", "-n", "1"])
        .await
        .expect_success();
    assert!(
        text.stdout.contains("subscription pause") && text.stdout.contains("reason: quiet"),
        "{}",
        text.stdout
    );
    assert!(text.stderr.contains("There are more"), "{}", text.stderr);

    let csv = as_admin(&relay)
        .run(&["audit", "list", "--export", "csv"])
        .await
        .expect_success()
        .stdout;
    assert!(
        csv.starts_with("id,at,actor") && csv.lines().count() >= 3,
        "{csv}"
    );

    let lines = as_admin(&relay)
        .run(&[
            "audit",
            "list",
            "--export",
            "jsonl",
            "--action",
            "subscription.create",
        ])
        .await
        .expect_success();
    assert_eq!(lines.stdout.lines().count(), 1);
    assert!(
        ![&csv, &lines.stdout]
            .iter()
            .any(|text| text.contains("whsec_") || text.contains(ADMIN))
    );
}
