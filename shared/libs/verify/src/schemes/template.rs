//! A compiled template for the signed text, made of literal text and placeholders. Feeds the pieces
//! to the digest one by one instead of joining them. Placeholders inside filled-in values have no
//! effect.

use super::transform;
use crate::SettingsError;
use crate::keys::mac::Sink;
use crate::request::RequestView;
use crate::request::public_url::{self, PublicUrl};
use crate::request::selector::Selector;
use crate::verdict::Rejection;
use hooks_input::settings::parsed;
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;

/// Literal text or a placeholder. [`placeholder`] shows how each placeholder is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TemplatePiece {
    Literal(Vec<u8>),
    Body,
    BodyEscaped,
    Timestamp,
    Id,
    Url,
    UrlDecoded,
    Path,
    Method,
    Secret,
    Field(Selector),
}

/// The text that a scheme signs, such as `{timestamp}.{body}`.
#[derive(Debug, Clone)]
pub(crate) struct Template(Vec<TemplatePiece>);

/// The values of one request that fill a template's placeholders.
pub(crate) struct TemplateValues<'a, 'r> {
    pub(crate) view: &'a RequestView<'r>,
    /// The timestamp exactly as received.
    pub(crate) timestamp: Option<Cow<'a, [u8]>>,
    pub(crate) id: Option<Cow<'a, [u8]>>,
    pub(crate) address: &'a PublicUrl,
}

impl<'de> Deserialize<'de> for Template {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parsed(from, Self::parse)
    }
}

impl Template {
    pub(crate) fn parse(text: &str) -> Result<Self, SettingsError> {
        let mut pieces = Vec::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('{') {
            let (name, after) = after
                .split_once('}')
                .ok_or_else(|| format!("a {{ is not closed in `{text}`"))?;
            pieces.push(TemplatePiece::Literal(before.into()));
            pieces.push(placeholder(name)?);
            rest = after;
        }

        pieces.push(TemplatePiece::Literal(rest.into()));
        Ok(Self(pieces))
    }

    pub(crate) fn contains(&self, piece: &TemplatePiece) -> bool {
        self.0.contains(piece)
    }

    pub(crate) fn covers_body(&self) -> bool {
        self.0
            .iter()
            .any(|piece| matches!(piece, TemplatePiece::Body | TemplatePiece::BodyEscaped))
    }

    /// Whether the signed text has no part of the body, so that its signature is valid for every
    /// body.
    pub(crate) fn ignores_body(&self) -> bool {
        !self.covers_body() && !self.fields().any(Selector::in_body)
    }

    /// Whether a signature is valid for only one body.
    ///
    /// With a plain hash, the secret must come after the body. Otherwise anybody can append to the
    /// body and compute a matching signature (a length extension attack).
    pub(crate) fn binds_body(&self) -> bool {
        if !self.covers_body() {
            return false;
        }
        let Some(secret_at) = self
            .0
            .iter()
            .rposition(|piece| *piece == TemplatePiece::Secret)
        else {
            return true;
        };

        self.0[..secret_at]
            .iter()
            .any(|piece| matches!(piece, TemplatePiece::Body | TemplatePiece::BodyEscaped))
    }

    /// Whether the form field `payload` is signed. Gitea and Forgejo send their JSON in it.
    pub(crate) fn signs_form_payload(&self) -> bool {
        self.fields()
            .any(|field| matches!(field, Selector::Form(name) if name == "payload"))
    }

    /// Whether the full public URL is signed, so that it must be configured.
    pub(crate) fn needs_url(&self) -> bool {
        self.0
            .iter()
            .any(|piece| matches!(piece, TemplatePiece::Url | TemplatePiece::UrlDecoded))
    }

    /// Whether the URL or its path is signed.
    pub(crate) fn covers_url(&self) -> bool {
        self.needs_url() || self.contains(&TemplatePiece::Path)
    }

    /// The selectors among the placeholders.
    pub(crate) fn fields(&self) -> impl Iterator<Item = &Selector> {
        self.0.iter().filter_map(|piece| match piece {
            TemplatePiece::Field(selector) => Some(selector),
            _ => None,
        })
    }

    /// This template with `{timestamp}` in place of the field that holds the time.
    pub(crate) fn with_timestamp_for(&self, time: &[Selector]) -> Self {
        let pieces = self.0.iter().map(|piece| match (piece, time) {
            (TemplatePiece::Field(field), [time_field]) if field == time_field => {
                TemplatePiece::Timestamp
            }
            _ => piece.clone(),
        });
        Self(pieces.collect())
    }

    /// Writes the signed text to `sink`, piece by piece.
    pub(crate) fn feed(
        &self,
        template_values: &TemplateValues<'_, '_>,
        secret: &[u8],
        sink: &mut Sink<'_>,
    ) -> Result<(), Rejection> {
        let request = &template_values.view.request;
        let url = || template_values.address.url(request.target);

        for piece in &self.0 {
            match piece {
                TemplatePiece::Literal(bytes) => sink(bytes),
                TemplatePiece::Body => sink(request.body),
                TemplatePiece::BodyEscaped => transform::feed_escaped(request.body, sink),
                TemplatePiece::Timestamp => {
                    sink(template_values.timestamp.as_deref().unwrap_or_default())
                }
                TemplatePiece::Id => sink(template_values.id.as_deref().unwrap_or_default()),
                TemplatePiece::Url => sink(url().as_bytes()),
                TemplatePiece::UrlDecoded => sink(transform::hubspot_decode(&url()).as_bytes()),
                TemplatePiece::Path => sink(public_url::path_and_query(&url()).as_bytes()),
                TemplatePiece::Method => sink(request.method.as_bytes()),
                TemplatePiece::Secret => sink(secret),
                TemplatePiece::Field(selector) => {
                    sink(&selector.get(template_values.view)?.unwrap_or_default())
                }
            }
        }
        Ok(())
    }
}

fn placeholder(name: &str) -> Result<TemplatePiece, SettingsError> {
    Ok(match name {
        "body" => TemplatePiece::Body,
        "body|escape_unicode" => TemplatePiece::BodyEscaped,
        "timestamp" => TemplatePiece::Timestamp,
        "id" => TemplatePiece::Id,
        "url" => TemplatePiece::Url,
        "url|hubspot_decode" => TemplatePiece::UrlDecoded,
        "path" => TemplatePiece::Path,
        "method" => TemplatePiece::Method,
        "secret" => TemplatePiece::Secret,
        other => TemplatePiece::Field(
            Selector::parse(other)
                .map_err(|_| format!("`{{{other}}}` is not a known placeholder"))?,
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Request;

    fn filled(template: &str, body: &[u8]) -> Vec<u8> {
        let headers = vec![(b"X-A".to_vec(), b"{body}".to_vec())];
        let request = Request {
            method: "POST",
            target: "/in?q=1",
            headers: &headers,
            body,
            remote_addr: None,
        };
        let view = RequestView::new(request);
        let address = PublicUrl::new(None, Some("https://r.example")).unwrap();
        let template_values = TemplateValues {
            view: &view,
            timestamp: Some(b"1".into()),
            id: Some(b"{timestamp}".into()),
            address: &address,
        };

        let mut out = Vec::new();
        let template = Template::parse(template).unwrap();
        template
            .feed(&template_values, b"s", &mut |bytes| {
                out.extend_from_slice(bytes)
            })
            .unwrap();
        out
    }

    #[test]
    fn placeholders_in_filled_in_values_have_no_effect() {
        assert_eq!(
            filled("{id}.{timestamp}.{body}", b"{id}"),
            b"{timestamp}.1.{id}"
        );
        assert_eq!(filled("v0:{header:x-a}|{query:q}", b""), b"v0:{body}|1");
        assert_eq!(
            filled("{method} {path} {url}{secret}", b""),
            b"POST /in?q=1 https://r.example/in?q=1s"
        );
    }

    #[test]
    fn unknown_placeholders_and_open_braces_are_errors() {
        for bad in ["{bodyy}", "{body", "{}", "{body|upper}", "{json:x}"] {
            assert!(Template::parse(bad).is_err(), "{bad}");
        }
    }
}
