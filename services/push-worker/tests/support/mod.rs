//! What the quick and the slow tests share.

pub mod again;
pub mod claims;
pub mod compaction;
pub mod credentials;
pub mod debounce;
pub mod erasure;
pub mod fencing;
pub mod filters;
pub mod handler_errors;
pub mod kept_events;
pub mod keyed;
pub mod lag;
pub mod maintenance;
pub mod model;
pub mod outages;
pub mod overlap;
pub mod probes;
pub mod processes;
pub mod readiness;
pub mod reload;
pub mod rig;
pub mod scripts;
pub mod stopping;
pub mod window;
