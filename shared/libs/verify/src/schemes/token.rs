//! Type `token`: a shared secret that the provider sends in plain text.

use super::check::{Check, CompileContext, Coverage};
use crate::SignError;
use crate::keys::algorithm::any_equal;
use crate::message::{Message, SigningChanges, signing_key};
use crate::request::RequestView;
use crate::request::selector::{self, Selector};
use crate::verdict::Rejection;
use time::{Duration, OffsetDateTime};
use zeroize::Zeroizing;

#[derive(Debug)]
struct TokenCheck {
    from: Vec<Selector>,
    /// Text before the token in a header, such as `Bearer `.
    prefix: Option<String>,
    secrets: Vec<Zeroizing<Vec<u8>>>,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let from = context.scheme.from.clone();
    if from.is_empty() {
        context.error("from", "must name at least one selector for the token");
    }

    let prefix = context.scheme.prefix.clone();
    let secrets = context.keys(&context.scheme.key, Ok);
    Some(Box::new(TokenCheck {
        from,
        prefix,
        secrets,
    }))
}

/// The token after a prefix such as `Bearer `, ignoring case. `None` if the value lacks the prefix.
pub(super) fn after_prefix<'v>(prefix: &str, value: &'v [u8]) -> Option<&'v [u8]> {
    let (start, token) = value.split_at_checked(prefix.len())?;
    if !start.eq_ignore_ascii_case(prefix.as_bytes()) {
        return None;
    }
    Some(token.trim_ascii())
}

/// The value of `WWW-Authenticate` for tokens with this prefix, if HTTP defines one.
pub(super) fn www_authenticate(prefix: &str) -> Option<&'static str> {
    if !prefix.trim().eq_ignore_ascii_case("bearer") {
        return None;
    }
    Some(r#"Bearer realm="hooks""#)
}

/// The result of comparing a request's tokens with the secrets.
#[derive(PartialEq, Eq)]
enum TokenStatus {
    Missing,
    Right,
    Wrong,
}

impl TokenCheck {
    /// Compares the secrets with the token at the first location in `from` that has a value.
    ///
    /// If the location is a JSON list, every item must have the right token.
    fn status(&self, view: &RequestView<'_>) -> Result<TokenStatus, Rejection> {
        for from in &self.from {
            let status = self.status_at(from, view)?;
            if status != TokenStatus::Missing {
                return Ok(status);
            }
        }
        Ok(TokenStatus::Missing)
    }

    fn status_at(&self, from: &Selector, view: &RequestView<'_>) -> Result<TokenStatus, Rejection> {
        let mut is_present = false;
        let mut is_right = true;

        if let Selector::Json(pointer) = from
            && pointer.is_list()
        {
            pointer.for_each_in(view.json(), &mut |item| {
                let value = item
                    .and_then(|item| item.scalar().ok()?)
                    .filter(|value| !value.is_empty());
                is_present |= value.is_some();
                is_right &= value.is_some_and(|value| self.matches(from, &value));
            });
        } else if let Some(value) = from.get(view)? {
            is_present = true;
            is_right = self.matches(from, &value);
        }

        if !is_present {
            return Ok(TokenStatus::Missing);
        }
        if !is_right {
            return Ok(TokenStatus::Wrong);
        }
        Ok(TokenStatus::Right)
    }

    /// Whether a value is the prefix followed by a secret. Compares secrets in constant time.
    fn matches(&self, from: &Selector, value: &[u8]) -> bool {
        let Some(token) = self.strip_prefix(from, value) else {
            return false;
        };
        any_equal(&self.secrets, token).into()
    }

    /// The token in a value. `None` if the value lacks the required prefix.
    fn strip_prefix<'v>(&self, from: &Selector, value: &'v [u8]) -> Option<&'v [u8]> {
        match self.prefix_at(from) {
            Some(prefix) => after_prefix(prefix, value),
            None => Some(value),
        }
    }

    /// The prefix that a token has at this location. Only tokens in headers have a prefix.
    fn prefix_at(&self, from: &Selector) -> Option<&str> {
        match from {
            Selector::Header(_) => self.prefix.as_deref(),
            _ => None,
        }
    }
}

impl Check for TokenCheck {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(self.status(view)? != TokenStatus::Missing)
    }

    fn credential_name(&self) -> String {
        selector::describe(&self.from)
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        match self.status(view)? {
            TokenStatus::Missing => Err(Rejection::missing(self.credential_name())),
            TokenStatus::Right => Ok(None),
            TokenStatus::Wrong => Err(Rejection::bad_signature(format!(
                "the token in {} is wrong",
                self.credential_name()
            ))),
        }
    }

    fn sign(&self, message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        let view = message.view();
        let used = self.from.iter().find(|from| from.is_in(&view));
        let from = used.or(self.from.first()).ok_or(SignError::NoSecret)?;

        let prefix = self.prefix_at(from).unwrap_or_default();
        let secret = std::str::from_utf8(signing_key(&self.secrets)?)
            .map_err(|_| SignError::UnsupportedScheme("the token is not a text"))?;

        changes.put(from, &format!("{prefix}{secret}"), message)
    }

    fn www_authenticate(&self) -> Option<&'static str> {
        www_authenticate(self.prefix.as_ref()?)
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("token in {}", self.credential_name()),
            body_warning: Some(
                "a token does not protect the body: anyone who sees one request can forge others",
            ),
            covers_time: false,
        }
    }
}
