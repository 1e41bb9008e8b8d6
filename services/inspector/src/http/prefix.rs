//! Lets the console run under a path such as `/hooks`, which comes from `public_url`. Handlers
//! write paths that begin with `/`, and this module adds that prefix to them in the finished
//! response.
//!
//! Rewriting our own HTML is unusual. But the prefix depends on the request, so it would otherwise
//! have to be passed to every link, and a forgotten link would break only behind a proxy.

use super::response::{Body, Response};
use actix_web::cookie::Cookie;

/// The attributes whose values are paths.
const ATTRIBUTES: [&str; 5] = ["href", "src", "action", "formaction", "data-live"];

/// Adds the prefix to the links of a page, to a redirect, and to the path of a cookie.
pub fn add(prefix: &str, mut response: Response) -> Response {
    if prefix.is_empty() {
        return response;
    }

    for (name, value) in &mut response.headers {
        match *name {
            "Location" if value.starts_with('/') => value.insert_str(0, prefix),
            "Set-Cookie" => {
                if let Ok(mut cookie) = Cookie::parse(value.clone()) {
                    cookie.set_path(prefix);
                    *value = cookie.to_string();
                }
            }
            _ => {}
        }
    }

    if let Body::Page(html) = &mut response.body {
        *html = in_html(prefix, html);
    }
    response
}

/// Adds the prefix to the links in HTML.
///
/// Only tags change, never the text of a payload. Tags can be found reliably, because `<` and `>`
/// are escaped everywhere else.
pub fn in_html(prefix: &str, html: &str) -> String {
    let escaped_prefix = maud::html! { (prefix) }.into_string();

    let mut out = String::with_capacity(html.len());
    for piece in html.split_inclusive('>') {
        let (text, tag) = piece.split_at(piece.find('<').unwrap_or(piece.len()));
        out.push_str(text);

        // Each part ends with the slash that begins the value of an attribute.
        for part in tag.split_inclusive("=\"/") {
            let name = part
                .strip_suffix("=\"/")
                .and_then(|before| before.rsplit(' ').next());
            if name.is_some_and(|name| ATTRIBUTES.contains(&name)) {
                let before_slash = &part[..part.len() - 1];
                out.extend([before_slash, &escaped_prefix, "/"]);
            } else {
                out.push_str(part);
            }
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cookie_gets_the_prefix_and_keeps_its_other_attributes() {
        let cookie = crate::http::set_cookie("session", "", 0, true);

        let response = add(
            "/hooks",
            Response::empty(303).with_header("Set-Cookie", cookie),
        );

        assert_eq!(
            response.header("Set-Cookie"),
            Some("hooks_session=; HttpOnly; SameSite=Lax; Secure; Path=/hooks; Max-Age=0")
        );
    }

    #[test]
    fn only_links_get_the_prefix() {
        let html = concat!(
            r#"<a title="/x" href="/events">a href="/payload"</a>"#,
            r#"<input value="/next"><a href="https://x/">"#
        );

        assert_eq!(
            in_html("/hooks", html),
            html.replace("\"/events", "\"/hooks/events")
        );
    }
}
