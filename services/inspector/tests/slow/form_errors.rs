//! Tests that the errors of forms stand at their fields, and that the input stays.

use crate::support::event_pages::{open, subscribe};

/// Checks that the field is marked as invalid and refers to a message with this start. Returns its
/// tag.
#[track_caller]
fn invalid_field<'a>(page: &'a str, name: &str, start: &str) -> &'a str {
    let id = format!("error-{name}");
    let tag = page
        .split('<')
        .find(|tag| tag.contains(&format!(" aria-describedby=\"{id}")))
        .unwrap_or_else(|| panic!("{name} is not marked: {page}"));

    assert!(tag.contains(" autofocus>"), "{tag}");
    if !tag.starts_with("fieldset") {
        assert!(tag.contains(&format!(" name=\"{name}\"")), "{tag}");
        assert!(tag.contains(" aria-invalid=\"true\""), "{tag}");
    }
    assert!(
        page.contains(&format!("id=\"{id}\" role=\"alert\">{start}")),
        "no {start}: {page}"
    );
    tag
}

#[tokio::test]
async fn all_mistakes_in_the_settings_are_shown_at_once() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    let mistakes = [
        ("url", "http://10.0.0.1/", "New URL"),
        ("where", "amount=", "Only if"),
        (
            "max_in_flight",
            "many aria-invalid autofocus",
            "Concurrent requests must be from 1 to 1000.",
        ),
        ("rate", "1,5", "Rate limit must be above 0"),
        (
            "success_statuses",
            "3xx",
            "Other successful statuses must be",
        ),
        (
            "ordering_key",
            "id",
            "Ordering key cannot be combined with <code>ordered</code>",
        ),
        (
            "retry.schedule",
            "5s, <b>",
            "Retry schedule: <code>&lt;b&gt;</code> is not a duration",
        ),
    ];
    let mut fields = mistakes.map(|(name, text, _)| (name, text)).to_vec();
    fields.extend([("name", "renamed"), ("ordered", "true")]);

    let page = app
        .form(Some(&ada), &format!("/subscriptions/{id}/change"), &fields)
        .await
        .text();

    for (name, text, start) in mistakes {
        let value = format!("value=\"{}\"", text.replace("<b>", "&lt;b&gt;"));
        assert!(invalid_field(&page, name, start).contains(&value), "{name}");
    }
    assert!(
        page.contains("Only if, Ordering key, Concurrent requests, Rate limit"),
        "{page}"
    );
    assert!(page.contains("value=\"renamed\""), "{page}");
}

#[tokio::test]
async fn each_form_shows_its_error_at_the_field() {
    let (app, ada) = open(&["a"]).await;
    subscribe(&app, &ada, "warehouse", "latest").await;
    let user: String = app
        .db
        .query_one("select id::text from users", &[])
        .await
        .get(0);
    let deactivate = format!("/users/{user}/deactivate");

    for (path, form, name, start) in [
        (
            "/subscriptions",
            "source=alpha&url=http://127.0.0.1:9/&name=warehouse",
            "name",
            "Name: another",
        ),
        (
            "/subscriptions",
            "source=alpha&url=http://127.0.0.1:9/&headers=x",
            "headers",
            "Names and values: line 1",
        ),
        (
            "/subscriptions?alerts",
            "url=ftp://example.com/",
            "url",
            "Webhook URL",
        ),
        ("/sources", "verifier=github&name=Not valid", "name", "Name"),
        ("/tokens", "name=deploy&kind=listener", "scopes", "Access"),
        (
            "/users/invites",
            "role=member&scopes=admin",
            "scopes",
            "Sources",
        ),
        (
            deactivate.as_str(),
            "confirm=no",
            "confirm",
            "Confirmation must be",
        ),
        (
            "/me/password",
            "current_password=no&new_password=long enough for it",
            "current_password",
            "Current password is wrong.",
        ),
        (
            "/signup",
            "code=x&email=bob&name=Bob&password=long enough for it",
            "email",
            "Email must be",
        ),
        (
            "/signup",
            "code=x&email=bob@example.com&name=Bob&password=long enough for it",
            "code",
            "Invite code",
        ),
    ] {
        let fields: Vec<_> = form
            .split('&')
            .filter_map(|field| field.split_once('='))
            .collect();
        let page = app.form(Some(&ada), path, &fields).await;

        assert!(
            (400..500).contains(&page.status) && !page.text().contains("long enough"),
            "{path}"
        );
        invalid_field(&page.text(), name, start);
    }
}
