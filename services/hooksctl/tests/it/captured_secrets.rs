//! A secret that a provider sends is shown once.

use crate::support::captured_secrets::{
    FIRST_SECRET, NEW_KEY, OLD_KEY, count_audit_entries, ctl_with_keys, hand_over, start,
};
use crate::support::relay::assert_says;
use hooks_testkit::process::Output;
use serde_json::{Value, json};

/// Asserts that the output does not contain the secret.
fn assert_not_printed(output: &Output, secret: &str) {
    assert!(
        !output.stdout.contains(secret) && !output.stderr.contains(secret),
        "{output:?}"
    );
}

#[tokio::test]
async fn captured_secret_is_shown_once() {
    let relay = start().await;
    let output = ctl_with_keys(&relay, OLD_KEY, &["sources", "show-secret", "page"]).await;
    assert_says(&output, 3, &["`page`", "hooks.yaml"]);
    let token = br#"{"verification_token":"secret_of_the_notion_page"}"#;
    assert_eq!(relay.post("page", &[], token).await.status, 200);
    assert_eq!(hand_over(&relay, FIRST_SECRET).await, 204);

    // A secret that cannot be decrypted does not count as shown.
    let show = &["sources", "show-secret", "task"];
    let output = ctl_with_keys(&relay, NEW_KEY, show).await;
    assert_says(&output, 1, &["`k1`", "HOOKS_SECRET_KEYS"]);

    let output = ctl_with_keys(&relay, "", show).await;
    assert_says(&output, 2, &["HOOKS_SECRET_KEYS"]);
    assert_eq!(count_audit_entries(&relay, "source.show_secret").await, 0);

    let shown = ctl_with_keys(&relay, OLD_KEY, show).await.expect_success();
    assert_eq!(shown.stdout, format!("{FIRST_SECRET}\n"));
    assert!(!shown.stderr.contains(FIRST_SECRET));

    let again = ctl_with_keys(&relay, OLD_KEY, show).await;
    assert_says(&again, 4, &["only once", "set-secret --from-provider task"]);
    assert_not_printed(&again, FIRST_SECRET);
    assert_eq!(count_audit_entries(&relay, "source.show_secret").await, 1);

    let page = ctl_with_keys(
        &relay,
        OLD_KEY,
        &["sources", "show-secret", "page", "--json"],
    )
    .await
    .expect_success();
    let page: Value = serde_json::from_str(&page.stdout).expect("JSON");
    assert_eq!(page["secret"], json!("secret_of_the_notion_page"));
}
