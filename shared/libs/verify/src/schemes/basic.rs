//! Type `basic`: HTTP basic authentication (RFC 7617). The secret is `user:password`.

use super::check::{Check, CompileContext, Coverage};
use super::token::after_prefix;
use crate::SignError;
use crate::keys::algorithm::any_equal;
use crate::keys::encoding::Encoding;
use crate::keys::spec::KeySpec;
use crate::message::{Message, SigningChanges, signing_key};
use crate::request::RequestView;
use crate::verdict::Rejection;
use time::{Duration, OffsetDateTime};
use zeroize::Zeroizing;

const HEADER: &str = "Authorization";
/// The text before the credentials. It is case-insensitive (RFC 9110 section 11.1).
const PREFIX: &str = "basic ";

#[derive(Debug)]
struct BasicAuthCheck {
    /// The accepted credentials, each as `user:password`.
    pairs: Vec<Zeroizing<Vec<u8>>>,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let pairs = context.keys(&KeySpec::TEXT, |pair| {
        if !pair.contains(&b':') {
            return Err("must be user:password".into());
        }
        Ok(pair)
    });
    Some(Box::new(BasicAuthCheck { pairs }))
}

impl Check for BasicAuthCheck {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(view.header(HEADER)?.is_some())
    }

    fn credential_name(&self) -> String {
        format!("header {HEADER}")
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let value = view.required_header(HEADER)?;
        let Some(offered) = credentials(&value) else {
            return Err(Rejection::bad_signature(format!(
                "{} is not basic authentication",
                self.credential_name()
            )));
        };

        let is_match = any_equal(&self.pairs, &offered);
        Rejection::check(is_match.into(), "wrong user or password")?;
        Ok(None)
    }

    fn sign(&self, _message: &Message<'_>, changes: &mut SigningChanges) -> Result<(), SignError> {
        let credentials = Encoding::Base64.encode(signing_key(&self.pairs)?);
        changes.set_header(HEADER, format!("Basic {credentials}"));
        Ok(())
    }

    fn www_authenticate(&self) -> Option<&'static str> {
        Some(r#"Basic realm="hooks""#)
    }

    fn coverage(&self) -> Coverage {
        let body_warning = Some("basic authentication does not protect the body");
        Coverage {
            what: "user and password".into(),
            body_warning,
            covers_time: false,
        }
    }
}

/// Decodes `user:password` from the header's value.
fn credentials(value: &[u8]) -> Option<Vec<u8>> {
    Encoding::Base64.decode(after_prefix(PREFIX, value)?)
}
