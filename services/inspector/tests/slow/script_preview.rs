//! Tests previews of scripts, in the API and in the form.

use crate::support::event_pages::{open, page_text, subscribe};
use crate::support::script_preview::{SCRIPT, use_inspector_for_scripts};
use crate::support::test_app::As;
use serde_json::{Value, json};

#[tokio::test]
async fn preview_takes_a_script_of_the_largest_size_and_rejects_invalid_requests() {
    use_inspector_for_scripts();
    let (app, ada) = open(&["paid"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let path = format!("/api/subscriptions/{id}/preview");

    for (body, status, field) in [
        (json!({}), 400, "transform"),
        (json!({"transform": "function ("}), 400, "line 1"),
        (json!({"transform": SCRIPT, "last": 21}), 400, "last"),
    ] {
        let response = app.call(As::Browser(&ada), "POST", &path, body).await;
        assert!(
            response.status == status && response.text().contains(field),
            "{}",
            response.text()
        );
    }

    let largest = format!(
        "{SCRIPT}{}",
        "\r\n".repeat(hooks_outgoing::script::MAX_SCRIPT_BYTES - SCRIPT.len())
    );
    let page = page_text(
        &app.form(
            Some(&ada),
            &format!("/subscriptions/{id}/preview"),
            &[("transform", &largest)],
        )
        .await,
    );
    assert!(
        page.contains(r#"{"id":"ch_18""#) && page.contains("saw paid") && !page.contains("s3cret"),
        "{page}"
    );

    let stored = app
        .get(As::Browser(&ada), &format!("/api/subscriptions/{id}"))
        .await
        .json();
    assert_eq!(stored["transform"], Value::Null);
}

#[tokio::test]
async fn saving_warns_of_a_script_that_fails_for_a_matching_event() {
    use_inspector_for_scripts();
    let (app, ada) = open(&["broken", "paid"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let path = format!("/api/subscriptions/{id}");
    let save = async |change| {
        app.call(As::Browser(&ada), "PATCH", &path, change)
            .await
            .json()["warnings"]
            .clone()
    };

    assert_eq!(
        save(json!({"transform": SCRIPT, "where": "type=paid"})).await,
        json!([])
    );

    let warnings = save(json!({"where": null})).await.to_string();
    assert!(
        warnings.contains("fails for alpha/1") && warnings.contains("line 3"),
        "{warnings}"
    );

    let script = "function handler() { return process.env.KEY; }";
    for (path, name) in [
        ("/subscriptions".to_owned(), "new"),
        (format!("/subscriptions/{id}/change"), "shop"),
    ] {
        let form = [
            ("source", "alpha"),
            ("name", name),
            ("url", "http://127.0.0.1:9/"),
            ("transform", script),
        ];
        let page = page_text(&app.form(Some(&ada), &path, &form).await);
        assert!(
            page.contains("Saved, but check this: the script fails for alpha/2"),
            "{page}"
        );
    }
}
