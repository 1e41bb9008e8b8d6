//! Tests what the palette finds, and for whom.

use crate::support::jump::{paths, relay, results};
use crate::support::test_app::As;

#[tokio::test]
async fn member_finds_nothing_of_another_source_and_only_pages_that_open() {
    let (app, _, warehouse) = relay().await;
    let bob = app.user("member", "bob@example.com", &["beta"]).await;
    let delivery_id = format!("dlv_{warehouse}_2");

    for text in [
        "",
        "a",
        "e",
        "2",
        "#1",
        "evt_1Q",
        "alpha/2",
        "alph",
        "wareh",
        "hooks.sys",
        "new",
        &warehouse,
        &delivery_id,
    ] {
        let found = results(&app, &bob, text).await;
        // The search repeats what was typed.
        let groups = found
            .split("role=\"group\"")
            .filter(|group| !group.contains("Search events for"));
        let found: String = groups
            .collect::<String>()
            .replace("<b>", "")
            .replace("</b>", "");

        for secret in ["alpha", "warehouse", &warehouse, "/sources/hooks"] {
            assert!(!found.contains(secret), "{text}: {found}");
        }
        for path in paths(&found) {
            let path = path.split('#').next().unwrap_or_default();
            assert_eq!(app.get(As::Browser(&bob), path).await.status, 200, "{path}");
            assert!(!path.contains("?new"), "{path}");
        }
    }
    assert_eq!(paths(&results(&app, &bob, "bet").await)[0], "/sources/beta");
}
