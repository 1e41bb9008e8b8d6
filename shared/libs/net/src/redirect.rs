//! Describes the target of a redirect for messages, without its secrets. Each function takes the
//! value of `Location`.

use super::untrusted_url;

/// The target without user, password, query, fragment and parameters such as `;jsessionid`. Its
/// path can still be a secret.
pub fn target(location: &str) -> String {
    let TargetParts { origin, path } = split(location).unwrap_or_else(|| TargetParts {
        origin: String::new(),
        path: location.to_owned(),
    });

    match path.split(['?', '#', ';']).next().unwrap_or_default() {
        "" if origin.is_empty() => "the same path".to_owned(),
        path => format!("{origin}{path}"),
    }
}

/// Scheme, host and port of the target, for logs, alerts and everybody except administrators.
pub fn origin(location: &str) -> String {
    match split(location) {
        Some(parts) => parts.origin,
        None => "a path on the same server".to_owned(),
    }
}

/// Text to append to a status in a log or an alert, such as " and redirects to
/// `https://a.example`". Empty unless the response is a redirect.
pub fn note(status: u16, location: Option<impl AsRef<[u8]>>) -> String {
    if (300..400).contains(&status)
        && let Some(location) = location
    {
        let location = String::from_utf8_lossy(location.as_ref());
        return format!(" and redirects to {}", origin(&location));
    }
    String::new()
}

struct TargetParts {
    origin: String,
    path: String,
}

/// Splits an absolute target. Returns None if the target is on the same server.
fn split(location: &str) -> Option<TargetParts> {
    // `//example.com/a` has the scheme of the request, which is unknown here.
    let assumed_scheme = if location.starts_with("//") {
        "https:"
    } else {
        ""
    };

    match untrusted_url::parse(&format!("{assumed_scheme}{location}")) {
        Ok(url) if url.origin().is_tuple() => Some(TargetParts {
            origin: url
                .origin()
                .ascii_serialization()
                .split_off(assumed_scheme.len()),
            path: url.path().to_owned(),
        }),
        Err(url::ParseError::RelativeUrlWithoutBase) => None,
        _ => Some(TargetParts {
            origin: "an invalid URL".to_owned(),
            path: String::new(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn huge_location_is_neither_parsed_nor_repeated() {
        let path = "/a".repeat(30_000);
        let absolute = format!("https://example.com{path}");

        for location in [
            "blob:".repeat(13_000),
            "blob:".repeat(1_600),
            absolute,
            path,
        ] {
            assert_eq!(target(&location), "an invalid URL");
            assert_eq!(origin(&location), "an invalid URL");
        }
    }

    #[test]
    fn secrets_are_removed_from_every_form_of_location() {
        let here = "a path on the same server";
        for (location, with_path, without_path) in [
            (
                "http://u:p@example.com:81/a?key=k#f",
                "http://example.com:81/a",
                "http://example.com:81",
            ),
            (
                "//u:p@example.com/a?key=k",
                "//example.com/a",
                "//example.com",
            ),
            ("/login;jsessionid=k", "/login", here),
            ("?key=k", "the same path", here),
            ("https://u:p@<b>/a", "an invalid URL", "an invalid URL"),
        ] {
            assert_eq!(target(location), with_path);
            assert_eq!(origin(location), without_path);
        }

        assert_eq!(
            note(301, Some("https://example.com/k")),
            " and redirects to https://example.com"
        );
        assert_eq!(note(401, Some("/login")), "");
    }
}
