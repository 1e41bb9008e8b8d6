//! Decides which redirects of a provider's API to follow. GitHub redirects the requests for a
//! repository that was renamed or transferred.

use hooks_net::untrusted_url;
use reqwest::{StatusCode, Url};

/// Where to repeat a request that was sent to `from`. None if the response is no redirect, or leads
/// to another scheme, host or port, because the request contains the token.
pub fn target(from: &Url, status: StatusCode, location: Option<&str>) -> Option<Url> {
    let location = location?;
    let is_redirect = matches!(status.as_u16(), 301 | 302 | 307 | 308);
    if !is_redirect || location.len() > untrusted_url::MAX_BYTES {
        return None;
    }

    let mut target = from.join(location).ok()?;
    let has_user = !target.username().is_empty() || target.password().is_some();
    if target.origin() != from.origin() || has_user {
        return None;
    }

    // Without its cursor, a request would get the first page again and again.
    if target.query().is_none() {
        target.set_query(from.query());
    }
    Some(target)
}

/// The beginning of a path that a redirect has replaced, such as `/repos/acme/shop` by
/// `/repositories/1`.
#[derive(Debug)]
pub struct MovedPath {
    old: String,
    new: String,
}

impl MovedPath {
    /// Compares two paths, without the segments at their ends that they have in common.
    pub fn between(mut old: &str, mut new: &str) -> Self {
        while let Some((old_start, old_last)) = old.rsplit_once('/')
            && let Some((new_start, new_last)) = new.rsplit_once('/')
            && old_last == new_last
        {
            old = old_start;
            new = new_start;
        }

        Self {
            old: old.to_owned(),
            new: new.to_owned(),
        }
    }

    /// Moves a URL whose path is below the old one.
    pub fn apply(&self, url: &mut Url) {
        if let Some(rest) = url.path().strip_prefix(&self.old)
            && rest.starts_with('/')
        {
            let path = format!("{}{rest}", self.new);
            url.set_path(&path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> Url {
        Url::parse(text).expect("a URL")
    }

    #[test]
    fn only_redirects_within_the_origin_are_followed() {
        let from = url("https://api.example/a?cursor=2");
        let follow = |location| target(&from, StatusCode::MOVED_PERMANENTLY, Some(location));

        for location in ["/b", "b?cursor=2", "https://API.example:443/b"] {
            let expected = url("https://api.example/b?cursor=2");
            assert_eq!(follow(location), Some(expected), "{location}");
        }

        for location in [
            "http://api.example/b",
            "https://api.example:8443/b",
            "https://sub.api.example/b",
            "https://api.example@other.example/b",
            "https://user:password@api.example/b",
            "//other.example/b",
            "/\\other.example/b",
            "data:,b",
        ] {
            assert_eq!(follow(location), None, "{location}");
        }
        assert_eq!(target(&from, StatusCode::NOT_FOUND, Some("/b")), None);
    }

    #[test]
    fn move_applies_to_the_paths_below_it() {
        let moved = MovedPath::between("/repos/acme/shop/hooks/7", "/repositories/1/hooks/7");

        for (path, expected) in [
            ("/repos/acme/shop/hooks/7/x", "/repositories/1/hooks/7/x"),
            ("/repos/acme/shopping/hooks", "/repos/acme/shopping/hooks"),
        ] {
            let mut url = url(&format!("https://api.example{path}"));
            moved.apply(&mut url);
            assert_eq!(url.path(), expected);
        }
    }
}
