//! What the quick and the slow tests share.

pub mod again;
pub mod claims;
pub mod compaction;
pub mod credentials;
pub mod debounce;
pub mod filters;
pub mod handler_errors;
pub mod keyed;
pub mod lag;
pub mod maintenance;
pub mod model;
pub mod outages;
pub mod overlap;
pub mod probes;
pub mod processes;
pub mod readiness;
pub mod rig;
pub mod scripts;
pub mod window;
