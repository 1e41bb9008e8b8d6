//! A relay with something of every kind to find, and the palette's results.

use super::event_pages::{deliver, open, subscribe};
use super::test_app::{As, Browser, Stored, TestApp};
use url::form_urlencoded::byte_serialize;

/// The markup of the results.
pub async fn results(app: &TestApp, user: &Browser, text: &str) -> String {
    let q: String = byte_serialize(text.as_bytes()).collect();
    let page = app.get(As::Browser(user), &format!("/jump?q={q}")).await;
    assert_eq!(page.status, 200, "{text}: {}", page.text());

    let html = page.text();
    let (_, rest) = html.split_once("id=\"found\"").expect("results");
    rest.split("</nav>").next().unwrap_or_default().to_owned()
}

pub fn paths(results: &str) -> Vec<String> {
    let links = results.split("<a href=\"").skip(1);
    let paths = links.filter_map(|rest| rest.split('"').next());
    paths.map(|path| path.replace("&amp;", "&")).collect()
}

/// `alpha/2` has the provider's id `evt_1Q`, and has failed at the subscription `warehouse`.
pub async fn relay() -> (TestApp, Browser, String) {
    let (app, ada) = open(&["one"]).await;
    let event = Stored {
        id: Some("evt_1Q"),
        ..Stored::with_body(b"{}")
    };
    app.store("alpha", "10 minutes", &[event]).await;
    app.indexed().await;

    let warehouse = subscribe(&app, &ada, "warehouse", "latest").await;
    deliver(&app, &warehouse, 2, "failed", 500).await;
    (app, ada, warehouse)
}
