//! Who may do and see what, and where credentials must not appear.

mod credential_leaks;
mod credentials_in_bodies;
mod reusable_credentials;
mod token_rights;
mod wrong_key;
