//! An administrator who manages sources in the console.

use super::test_app::{As, Browser, TestApp};
use hooks_testkit::http::RawResponse;
use serde_json::Value;

pub const SECRET: &str = "whsec_c2VjcmV0LW9mLXRoZS1wYWdlcw";

/// An inspector with a signed-in administrator.
pub struct Admin {
    pub app: TestApp,
    pub browser: Browser,
}

impl Admin {
    pub async fn open(config: &str) -> Self {
        let app = TestApp::open_with(config).await;
        let browser = app.user("admin", "ada@example.com", &[]).await;
        Self { app, browser }
    }

    pub async fn page(&self, path: &str) -> String {
        let response = self.app.get(As::Browser(&self.browser), path).await;
        assert_eq!(response.status, 200, "{path}: {}", response.text());
        response.text()
    }

    pub async fn post(&self, path: &str, fields: &[(&str, &str)]) -> RawResponse {
        self.app.form(Some(&self.browser), path, fields).await
    }

    /// Sends a valid form, and returns the page that follows.
    pub async fn submit(&self, path: &str, fields: &[(&str, &str)]) -> String {
        let response = self.post(path, fields).await;
        if let Some(location) = response.header("location") {
            return self.page(location).await;
        }

        assert_eq!(response.status, 200, "{}", response.text());
        response.text()
    }

    pub async fn add_stripe(&self, secret: &str) -> String {
        self.submit(
            "/sources",
            &[("verifier", "stripe"), ("name", "pay"), ("secret", secret)],
        )
        .await
    }

    pub async fn source(&self, name: &str) -> Value {
        self.app
            .get(As::Browser(&self.browser), &format!("/api/sources/{name}"))
            .await
            .json()
    }
}

#[track_caller]
pub fn assert_has(page: &str, parts: &[&str]) {
    for part in parts {
        assert!(page.contains(part), "no {part:?} in {page}");
    }
}

/// The text between two marks.
pub fn between<'a>(page: &'a str, start: &str, end: &str) -> &'a str {
    let rest = page
        .split_once(start)
        .unwrap_or_else(|| panic!("no {start:?} in {page}"))
        .1;
    rest.split_once(end).expect("an end").0
}

/// The address from which the setup page loads its result.
pub fn result_link(page: &str) -> String {
    between(page, r#"id="fresh-from" href=""#, "\"").replace("&amp;", "&")
}
