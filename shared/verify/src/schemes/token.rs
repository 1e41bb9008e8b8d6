//! Type `token`: a shared secret that the provider sends in plain text.

use super::check::{Check, Context, Coverage};
use crate::SignError;
use crate::keys::algorithm::equal;
use crate::keys::spec::KeySpec;
use crate::message::{Message, Signed, first};
use crate::request::View;
use crate::request::selector::{self, Selector};
use crate::verdict::Rejection;
use std::borrow::Cow;
use time::{Duration, OffsetDateTime};
use zeroize::Zeroizing;

#[derive(Debug)]
struct Token {
    from: Vec<Selector>,
    /// Text before the token in a header, such as `Bearer `.
    prefix: Option<String>,
    secrets: Vec<Zeroizing<Vec<u8>>>,
}

pub(crate) fn compile(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let from = fields.parsed("from", Selector::parse);
    if from.is_empty() {
        fields.error("from", "must name at least one selector for the token");
    }
    let prefix = fields.text("prefix").map(str::to_owned);
    let secrets = context.keys(&KeySpec::read(fields), Ok);
    Some(Box::new(Token {
        from,
        prefix,
        secrets,
    }))
}

impl Token {
    /// Whether all tokens in the first selector that the request has are right. A list item without a token is wrong.
    /// `None` if the request has no token.
    fn is_right(&self, view: &View<'_>) -> Result<Option<bool>, Rejection> {
        for from in &self.from {
            let (mut is_present, mut is_right) = (false, true);
            let mut check = |value: Option<Cow<'_, [u8]>>| {
                is_present |= value.is_some();
                let token =
                    value.and_then(|value| self.strip_prefix(value, from.header().is_some()));
                is_right &= token.is_some_and(|token| self.matches(&token));
            };
            match from {
                Selector::Json(pointer) if pointer.is_list() => {
                    pointer.for_each_in(view.json(), &mut |item| {
                        check(
                            item.and_then(|item| item.scalar().ok()?)
                                .filter(|value| !value.is_empty()),
                        );
                    })
                }
                other => check(other.get(view)?),
            }
            if is_present {
                return Ok(Some(is_right));
            }
        }
        Ok(None)
    }

    fn strip_prefix<'v>(&self, value: Cow<'v, [u8]>, in_header: bool) -> Option<Cow<'v, [u8]>> {
        match &self.prefix {
            Some(prefix) if in_header => {
                let (word, rest) = value.split_at_checked(prefix.len())?;
                word.eq_ignore_ascii_case(prefix.as_bytes())
                    .then(|| Cow::Owned(rest.trim_ascii().to_vec()))
            }
            _ => Some(value),
        }
    }

    fn matches(&self, token: &[u8]) -> bool {
        equal(&self.secrets, token).into()
    }
}

impl Check for Token {
    fn present(&self, view: &View<'_>) -> Result<bool, Rejection> {
        Ok(self.is_right(view)?.is_some())
    }

    fn credential_name(&self) -> String {
        selector::describe(&self.from)
    }

    fn prove(&self, view: &View<'_>, _now: OffsetDateTime) -> Result<Option<Duration>, Rejection> {
        match self.is_right(view)? {
            None => Err(Rejection::missing(self.credential_name())),
            Some(true) => Ok(None),
            Some(false) => Err(Rejection::bad_signature(format!(
                "the token in {} is wrong",
                self.credential_name()
            ))),
        }
    }

    fn sign(&self, message: &Message<'_>, changes: &mut Signed) -> Result<(), SignError> {
        let from = first(&self.from)?;
        let prefix = self
            .prefix
            .as_deref()
            .filter(|_| matches!(from, Selector::Header(_)))
            .unwrap_or_default();
        let secret = std::str::from_utf8(first(&self.secrets)?)
            .map_err(|_| SignError::UnsupportedScheme("the token is not a text"))?;
        changes.put(from, &format!("{prefix}{secret}"), message)
    }

    fn www_authenticate(&self) -> Option<&'static str> {
        let is_bearer = self.prefix.as_ref()?.trim().eq_ignore_ascii_case("bearer");
        is_bearer.then_some(r#"Bearer realm="hooks""#)
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("token in {}", self.credential_name()),
            exposed: Some(
                "a token does not protect the body: anyone who sees one request can forge others",
            ),
            time: false,
        }
    }
}
