//! A browser at `https://hooks.example.com` that keeps cookies and submits forms.

use super::provider::Authorization;
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{Body, RawConnection, RawResponse, request};
use std::collections::BTreeMap;
use std::net::SocketAddr;

#[derive(Clone)]
pub struct Browser {
    inspector: SocketAddr,
    pub cookies: BTreeMap<String, String>,
}

fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    tag.split_once(&format!(" {name}=\""))?.1.split('"').next()
}

/// Where a page sends the browser, if that is the provider.
pub fn authorization(page: &RawResponse) -> Option<Authorization> {
    let text = page.text();
    let link = text
        .split('<')
        .filter_map(|tag| attribute(tag, "href"))
        .find(|link| link.contains("/authorize?"))?;
    Some(Authorization(
        link.replace("&amp;", "&").parse().expect("a URL"),
    ))
}

impl Browser {
    pub fn new(inspector: SocketAddr) -> Self {
        Self {
            inspector,
            cookies: BTreeMap::new(),
        }
    }

    async fn send(&mut self, method: &str, path: &str, body: &str) -> RawResponse {
        let cookies: Vec<String> = self
            .cookies
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        let headers = [
            ("Host", "hooks.example.com"),
            ("Origin", "https://hooks.example.com"),
            ("X-Forwarded-Proto", "https"),
            ("Content-Type", "application/x-www-form-urlencoded"),
            ("Cookie", &cookies.join("; ")),
        ];

        let mut connection = RawConnection::connect(self.inspector).await;
        connection
            .send(&request(method, path, &headers, body.as_bytes()))
            .await
            .expect("sent");
        let response = connection
            .recv_within(TIMEOUT, Body::Declared)
            .await
            .expect("a response");

        for cookie in response.head.header_all("set-cookie") {
            let cookie = String::from_utf8_lossy(cookie);
            let (name, value) = cookie
                .split(';')
                .next()
                .and_then(|pair| pair.split_once('='))
                .expect("a cookie");
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        self.cookies.retain(|_, value| !value.is_empty());

        response
    }

    pub async fn get(&mut self, path: &str) -> RawResponse {
        self.send("GET", path, "").await
    }

    pub async fn post(&mut self, path: &str, fields: &[(&str, &str)]) -> RawResponse {
        let body = url::form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        self.send("POST", path, &body).await
    }

    pub async fn csrf_token(&mut self) -> String {
        let page = self.get("/me").await.text();
        let (_, input) = page.split_once("name=\"csrf_token\"").expect("a form");
        attribute(input, "value").expect("a token").to_owned()
    }

    /// Submits a page's form for single sign-on, with its own values and those that the user has
    /// `typed`.
    pub async fn submit(&mut self, page: &RawResponse, typed: &[(&str, &str)]) -> RawResponse {
        let text = page.text();
        let mut forms = text
            .split("<form")
            .skip(1)
            .filter_map(|rest| Some((attribute(rest, "action")?, rest.split_once("</form>")?.0)));
        let (action, form) = forms
            .find(|(action, _)| action.contains("oidc"))
            .unwrap_or_else(|| panic!("no form in {text}"));

        let prefilled_fields = form
            .split('<')
            .filter_map(|tag| attribute(tag, "name").zip(attribute(tag, "value")));
        let fields: BTreeMap<_, _> = prefilled_fields.chain(typed.iter().copied()).collect();

        self.post(
            action.split('#').next().unwrap_or(action),
            &Vec::from_iter(fields),
        )
        .await
    }

    /// Opens a page, and submits its form for single sign-on.
    pub async fn press(&mut self, path: &str, typed: &[(&str, &str)]) -> RawResponse {
        let page = self.get(path).await;
        self.submit(&page, typed).await
    }

    /// As [`Self::press`], where that must lead to the provider.
    pub async fn start(&mut self, path: &str, typed: &[(&str, &str)]) -> Authorization {
        let page = self.press(path, typed).await;
        authorization(&page).unwrap_or_else(|| panic!("{}: {}", page.status, page.text()))
    }

    pub async fn is_signed_in(&mut self) -> bool {
        self.get("/api/me").await.status == 200
    }
}
