//! Type `basic`: HTTP basic authentication (RFC 7617). The secret is `user:password`.

use super::check::{Check, Context, Coverage};
use crate::SignError;
use crate::keys::algorithm::equal;
use crate::keys::encoding::Encoding;
use crate::keys::spec::KeySpec;
use crate::message::{Message, Signed, first};
use crate::request::View;
use crate::verdict::Rejection;
use time::{Duration, OffsetDateTime};
use zeroize::Zeroizing;

const HEADER: &str = "Authorization";

#[derive(Debug)]
struct Basic {
    pairs: Vec<Zeroizing<Vec<u8>>>,
}

pub(crate) fn compile(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let pairs = context.keys(&KeySpec::TEXT, |pair| match pair.contains(&b':') {
        true => Ok(pair),
        false => Err("must be user:password".into()),
    });
    Some(Box::new(Basic { pairs }))
}

impl Check for Basic {
    fn present(&self, view: &View<'_>) -> Result<bool, Rejection> {
        Ok(view.header(HEADER)?.is_some())
    }

    fn credential_name(&self) -> String {
        format!("header {HEADER}")
    }

    fn prove(&self, view: &View<'_>, _now: OffsetDateTime) -> Result<Option<Duration>, Rejection> {
        let value = view.required_header(HEADER)?;
        let Some(offered) = credentials(&value) else {
            return Err(Rejection::bad_signature(format!(
                "{} is not basic authentication",
                self.credential_name()
            )));
        };
        Rejection::check(
            equal(&self.pairs, &offered).into(),
            "wrong user or password",
        )?;
        Ok(None)
    }

    fn sign(&self, _message: &Message<'_>, changes: &mut Signed) -> Result<(), SignError> {
        changes.set_header(
            HEADER,
            format!("Basic {}", Encoding::Base64.encode(first(&self.pairs)?)),
        );
        Ok(())
    }

    fn www_authenticate(&self) -> Option<&'static str> {
        Some(r#"Basic realm="hooks""#)
    }

    fn coverage(&self) -> Coverage {
        let exposed = Some("basic authentication does not protect the body");
        Coverage {
            what: "user and password".into(),
            exposed,
            time: false,
        }
    }
}

/// The decoded `user:password`. The word `Basic` may be in any case (RFC 9110 section 11.1).
fn credentials(value: &[u8]) -> Option<Vec<u8>> {
    let (word, rest) = value.split_at_checked(6)?;
    if !word.eq_ignore_ascii_case(b"basic ") {
        return None;
    }
    Encoding::Base64.decode(rest.trim_ascii())
}
