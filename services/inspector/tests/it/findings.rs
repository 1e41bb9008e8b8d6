//! Tests what the findings say, who gets them, and what they never contain.

use crate::support::findings::{Outage, with_bugs};
use crate::support::test_app::As;
use serde_json::json;

#[tokio::test]
async fn three_bugs_behind_one_status_are_named_and_only_the_console_knows_their_groups() {
    let outage = with_bugs(["c", "d", "c", "s", "c", "d", "c", "s", "c", "d"]).await;
    // 18 of the 20 events in yen have one error, and 10 of the 12 disputed ones another.
    let set_keys = "update attempts set error_key = case
            when sequence % 10 = 0 and sequence > 20 then -2
            when sequence % 50 in (5, 25, 45) and sequence > 25 then 7 end
        from deliveries where deliveries.id = delivery_id";
    outage.app.db.execute(set_keys, &[]).await;

    let findings = outage.findings().await;

    let messages: Vec<_> = findings
        .iter()
        .map(|item| item["message"].clone())
        .collect();
    assert_eq!(
        messages,
        [
            "20 of 40 events that failed with 500 have `currency` = `jpy`.",
            "12 of 40 events that failed with 500 have `disputed` = `true`.",
            "8 of 40 events that failed with 500 have `shipping` = `null`.",
        ]
    );
    for finding in &findings {
        let search = finding["search"].as_str().expect("a search");
        assert_eq!(json!(outage.search(search).await), finding["sequences"]);
        assert_eq!(finding["cause"], "500");

        let text = finding.to_string();
        assert!(!text.contains("key") && !text.contains("fffe"), "{text}");
    }

    let path = format!("/subscriptions/{}/findings", outage.id);
    let response = outage.app.get(As::Browser(&outage.ada), &path).await;
    let page = response.text();
    assert!(page.contains(r#"data-group="500.fffffffffffffffe""#));
    assert_eq!(page.matches(r#"data-group="500"#).count(), 1);
}

#[tokio::test]
async fn credentials_are_never_named() {
    let outage = Outage::of(500, |n, fails| {
        let key = if fails { "old-é" } else { "new-ab" };
        json!({"id": n + 100, "api_key": key, "auth": {"secrets": [{"value": key}]}, "credentials": {"v": key},
            "url": if fails { "https://a:b@example.com/" } else { "https://a:c@example.com/" },
            "text": if fails { "password=b" } else { "password=c" }})
    })
    .await;

    assert_eq!(outage.text().await, "");
}
