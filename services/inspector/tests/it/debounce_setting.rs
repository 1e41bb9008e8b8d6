//! Tests `debounce` without a worker: the setting, its warning, and the keys of replays.

use crate::support::debounce_setting::{RANGE, Site};
use serde_json::json;

#[tokio::test]
async fn period_is_checked_stored_and_removed() {
    let site = Site::open().await;
    let filtered = "select count(filter_id) from subscription_cursors";
    assert_eq!(site.count(filtered).await, 1);

    for period in [
        json!("999ms"),
        json!("61m"),
        json!(""),
        json!(30),
        json!(true),
    ] {
        let error = site.patch("", json!({"debounce": period})).await;
        assert!(error.to_string().contains(RANGE), "{period}: {error}");
    }
    let error = site.patch("", json!({"ordered": true})).await;
    assert!(error.to_string().contains("choose `ordered`"), "{error}");

    // A client that does not know the setting keeps it.
    assert_eq!(site.patch("", json!({"rate": 5})).await["debounce"], "30s");

    for period in ["1s", "1500ms", "90s", "5m", "1h"] {
        let updated = site.patch("", json!({"debounce": period})).await;
        assert_eq!(updated["debounce"], period);
    }
    let audited = "select count(*) from audit where details ? 'debounce'";
    assert_eq!(site.count(audited).await, 5);

    site.patch("", json!({"debounce": null})).await;
    assert_eq!(site.count(filtered).await, 0);
}
