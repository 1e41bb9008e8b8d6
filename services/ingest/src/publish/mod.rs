//! Events that your own applications publish to sources with `verifier: publish`.

mod event;
mod route;

pub use route::publish;
