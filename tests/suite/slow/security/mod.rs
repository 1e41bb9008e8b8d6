//! Who may do and see what, and where credentials must not appear.

mod credential_leaks;
mod reusable_credentials;
mod token_rights;
