//! The layer between actix and the handlers: the types of requests and responses, and the checks
//! that every request passes.

pub mod access;
pub mod caller;
mod context;
mod cookie;
pub mod csrf;
pub mod error;
pub mod form_seal;
pub mod form_state;
mod handler;
mod host;
pub mod idempotency;
pub mod invisible;
pub mod openapi;
pub mod paging;
mod pairs;
pub mod prefix;
mod response;
pub mod route;
mod serve;

pub use context::{IncomingRequest, RequestContext};
pub use cookie::{Cookies, set_cookie};
pub use handler::{
    Created, Json, NoContent, OkOrAccepted, OptionalJson, Output, PartialJson, Query, WithHeader,
};
pub use host::{is_allowed_host, is_https, same_host, shares_cookies};
pub use pairs::{Pairs, encode, period_start};
pub use response::{Body, Response, steps};
pub(crate) use serve::configure;
