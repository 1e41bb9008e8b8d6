//! Events that your own applications publish to sources with `verifier: publish`.

mod event;
mod route;

pub use event::Published;
pub use route::publish;
