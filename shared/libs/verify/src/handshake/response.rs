//! The response to a handshake: a template filled with values from the request.

use crate::SettingsError;
use crate::keys::encoding::Encoding;
use crate::keys::mac::MacKey;
use crate::request::RequestView;
use crate::request::json;
use crate::request::selector::Selector;
use crate::verdict::Rejection;

/// The maximum length of a value that is echoed back.
pub(super) const MAX_ECHO_BYTES: usize = 2000;

/// How placeholders in a response begin. Any other brace is plain text, because responses are often
/// JSON.
const PLACEHOLDERS: [&str; 6] = [
    "header:",
    "query:",
    "form:",
    "json:",
    "hmac_hex:",
    "hmac_base64:",
];

type ResponseHeader = (String, String);

/// The `respond` table of a handshake.
#[derive(Debug)]
pub(crate) struct ResponseTemplate {
    pub(crate) status: u16,
    pub(super) headers: Vec<(String, Vec<ResponsePiece>)>,
    pub(super) body: Vec<ResponsePiece>,
}

/// How echoed values are escaped.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Escaping {
    None,
    JsonString,
}

/// A piece of a template: literal text or a placeholder.
#[derive(Debug, Clone)]
pub(super) enum ResponsePiece {
    Text(String),
    /// A value from the request, or `otherwise` if there is none.
    Echo {
        selector: Selector,
        otherwise: Option<String>,
    },
    /// The HMAC of a value from the request.
    Mac {
        selector: Selector,
        encoding: Encoding,
    },
}

impl ResponseTemplate {
    fn parts(&self) -> impl Iterator<Item = &ResponsePiece> {
        self.body
            .iter()
            .chain(self.headers.iter().flat_map(|(_, parts)| parts))
    }

    /// The values whose HMAC is in the response.
    pub(crate) fn signed_values(&self) -> impl Iterator<Item = &Selector> {
        self.parts().filter_map(|part| match part {
            ResponsePiece::Mac { selector, .. } => Some(selector),
            _ => None,
        })
    }

    pub(crate) fn echoes(&self) -> bool {
        self.parts()
            .any(|part| matches!(part, ResponsePiece::Echo { .. }))
    }

    /// Builds the headers and the body of the response to a request.
    ///
    /// A body always gets a content type, and sniffing is forbidden. A template may choose a type
    /// such as HTML, so whoever sends the response must keep browsers from running it.
    pub(crate) fn fill(
        &self,
        view: &RequestView<'_>,
        key: Option<&MacKey>,
    ) -> Result<(Vec<ResponseHeader>, Vec<u8>), Rejection> {
        let mut headers = Vec::new();
        for (name, parts) in &self.headers {
            headers.push((name.clone(), fill(parts, view, key, Escaping::None)?));
        }
        if !self.body.is_empty() {
            add_if_missing(&mut headers, "content-type", "text/plain");
            add_if_missing(&mut headers, "x-content-type-options", "nosniff");
        }

        let is_json = headers.iter().any(|(name, value)| {
            name.eq_ignore_ascii_case("content-type") && value.contains("json")
        });
        let escaping = if is_json {
            Escaping::JsonString
        } else {
            Escaping::None
        };

        let body = fill(&self.body, view, key, escaping)?;
        Ok((headers, body.into_bytes()))
    }
}

fn add_if_missing(headers: &mut Vec<ResponseHeader>, name: &str, value: &str) {
    let is_present = headers
        .iter()
        .any(|(header, _)| header.eq_ignore_ascii_case(name));
    if !is_present {
        headers.push((name.to_owned(), value.to_owned()));
    }
}

fn fill(
    parts: &[ResponsePiece],
    view: &RequestView<'_>,
    key: Option<&MacKey>,
    escaping: Escaping,
) -> Result<String, Rejection> {
    let mut out = String::new();
    for part in parts {
        match part {
            ResponsePiece::Text(text) => out.push_str(text),
            ResponsePiece::Echo {
                selector,
                otherwise: Some(text),
            } if selector.get(view)?.is_none() => out.push_str(text),
            ResponsePiece::Echo { selector, .. } if escaping == Escaping::JsonString => {
                out.push_str(&json::escape_string(&echo(selector, view)?))
            }
            ResponsePiece::Echo { selector, .. } => out.push_str(&echo(selector, view)?),
            ResponsePiece::Mac { selector, encoding } => {
                let Some(key) = key else {
                    return Err(Rejection::bad_signature(
                        "the handshake needs a secret, and none is configured",
                    ));
                };

                let digest = key.digest(echo(selector, view)?.as_bytes());
                out.push_str(&encoding.encode(&digest));
            }
        }
    }
    Ok(out)
}

/// Reads a value that is safe to send back: present, short, UTF-8 and without control characters.
pub(crate) fn echo(selector: &Selector, view: &RequestView<'_>) -> Result<String, Rejection> {
    let value = selector.get(view)?.unwrap_or_default().into_owned();
    match String::from_utf8(value) {
        Ok(text) if is_safe_to_echo(&text) => Ok(text),
        _ => Err(Rejection::malformed(format!(
            "{selector} has a value that this handshake does not accept"
        ))),
    }
}

/// Whether a handshake may echo or sign this text, whatever its `accept` says.
pub(super) fn is_safe_to_echo(text: &str) -> bool {
    !text.is_empty() && text.len() <= MAX_ECHO_BYTES && !text.chars().any(char::is_control)
}

/// Parses the template of a body or a header.
pub(super) fn parse_template(text: &str) -> Result<Vec<ResponsePiece>, SettingsError> {
    let mut parts = Vec::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('{') {
        parts.push(ResponsePiece::Text(before.to_owned()));
        rest = after;

        match after.split_once('}') {
            Some((name, after)) if PLACEHOLDERS.iter().any(|start| name.starts_with(start)) => {
                parts.push(placeholder(name)?);
                rest = after;
            }
            _ => parts.push(ResponsePiece::Text("{".into())),
        }
    }

    if !rest.is_empty() {
        parts.push(ResponsePiece::Text(rest.to_owned()));
    }
    Ok(parts)
}

/// Parses the text between two braces, such as `query:a|default` or `hmac_hex:query:a`.
fn placeholder(text: &str) -> Result<ResponsePiece, SettingsError> {
    for (prefix, encoding) in [
        ("hmac_hex:", Encoding::Hex),
        ("hmac_base64:", Encoding::Base64),
    ] {
        if let Some(selector) = text.strip_prefix(prefix) {
            let selector = Selector::parse(selector)?;
            return Ok(ResponsePiece::Mac { selector, encoding });
        }
    }

    match text.split_once('|') {
        Some((selector, default)) => Ok(ResponsePiece::Echo {
            selector: Selector::parse(selector)?,
            otherwise: Some(default.to_owned()),
        }),
        None => Ok(ResponsePiece::Echo {
            selector: Selector::parse(text)?,
            otherwise: None,
        }),
    }
}
