//! Single sign-on with a provider that lies or fails. `tests/e2e/sso` uses a real provider and a
//! real browser.

mod accounts;
mod deviations;
mod protocol;
