//! Explains why a receiver's URL can't be used.

use hooks_http1::destination::{BlockReason, ResolveError};

/// The message of `error`, followed by the setting that helps, if there is one.
pub fn explain_destination(error: &ResolveError) -> String {
    match error {
        ResolveError::Blocked(BlockReason::UserInfo) => {
            format!("{error}; remove it and set basic_auth (--basic-auth USER:PASSWORD)")
        }
        ResolveError::Blocked(BlockReason::Address { .. }) => format!(
            "{error}; to allow it, add it to push.allow_destinations (in the all-in-one image, to \
             HOOKS_ALLOW_DESTINATIONS)"
        ),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_http1::destination::Policy;

    #[test]
    fn messages_name_the_setting_that_helps() {
        let explain = |url| {
            let reason = Policy::default().check_url(url).unwrap_err();
            explain_destination(&reason.into())
        };

        assert_eq!(
            explain("https://user:secret@example.com"),
            "the URL contains a user name or password; remove it and set basic_auth (--basic-auth \
             USER:PASSWORD)"
        );
        assert_eq!(
            explain("http://127.0.0.1"),
            "127.0.0.1 is a loopback address; to allow it, add it to push.allow_destinations (in \
             the all-in-one image, to HOOKS_ALLOW_DESTINATIONS)"
        );
    }
}
