//! Roles and kinds of tokens. Check constraints in the schema list the same spellings.

use hooks_core::text_enum;

text_enum! {
    /// The role of a user.
    Role {
        /// May do everything.
        Admin = "admin",
        /// A member who may also retry, replay and cancel deliveries, and pause, resume and test
        /// subscriptions.
        Operator = "operator",
        /// May read and replay the events of the sources that the user was given.
        Member = "member",
    }
}

text_enum! {
    /// The purpose of a token. A token of one kind cannot be used in place of another kind. The
    /// view `token_rights` says what a token may do now.
    TokenKind {
        /// Streams the events of the sources in its scopes.
        Listener = "listener",
        /// A personal access token, for the inspector's API.
        Pat = "pat",
        /// Publishes events to the sources in its scopes.
        Publish = "publish",
    }
}
