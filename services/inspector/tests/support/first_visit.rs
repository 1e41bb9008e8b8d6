//! Opens the page that a new user sees first.

use super::event_pages::page_text;
use super::test_app::{As, Browser, TestApp};

pub async fn first_page(app: &TestApp, caller: &Browser) -> String {
    let page = app.get(As::Browser(caller), "/").await;
    assert_eq!(page.status, 200, "{}", page.text());
    page_text(&page)
}
