//! Permissions of routes.

use super::caller::Caller;
use super::error::Error;
use hooks_inspector_api::accounts::User;
use hooks_inspector_domain::push::rights::NEEDS_OPERATOR;

/// Who may use a route. There is no default: every row of the table in `routes.rs` must choose a
/// variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Public,
    /// A user who is signed in in a browser.
    Browser,
    /// A user in a browser, or with one of their tokens that has the scope `account`.
    User,
    /// Anyone who may see sources. The handler limits what they see.
    Reader,
    /// An operator or an administrator. The handler limits operators to their sources.
    Operator,
    /// An administrator in a browser, or a token with the scope `admin`.
    Admin,
}

impl Access {
    /// The error to respond with if the caller lacks this permission, or None if they may proceed.
    pub fn rejection(self, caller: &Caller) -> Option<Error> {
        if self == Access::Public {
            return None;
        }
        if caller.is_anonymous() {
            return Some(Error::Unauthorized);
        }

        let is_allowed = match self {
            Access::Public => true,
            Access::Browser => caller.browser.is_some(),
            Access::User => caller.acts_as_user(),
            Access::Reader => caller.may_read(),
            Access::Operator => caller.is_operator(),
            Access::Admin => caller.is_admin(),
        };
        if is_allowed {
            return None;
        }

        // An administrator gets here only with a token that lacks the scope.
        let is_privileged = matches!(self, Access::Operator | Access::Admin);
        if is_privileged && caller.user.as_ref().is_some_and(User::is_admin) {
            return Some(Error::NeedsAdminScope);
        }
        Some(Error::Forbidden(self.reason()))
    }

    fn reason(self) -> &'static str {
        match self {
            Access::Public => "",
            Access::Browser => "this requires a signed-in browser session, not a token",
            Access::User => {
                "this requires a user: sign in, or use a personal token with the scope `account`"
            }
            Access::Reader => {
                "this token cannot read events: use a personal token whose scopes include a source \
                 or `account`"
            }
            Access::Operator => NEEDS_OPERATOR,
            Access::Admin => "this requires an administrator",
        }
    }
}
