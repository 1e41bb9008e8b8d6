//! The pages that send stored events again.

pub mod all;
pub mod chosen;
mod results;
pub(super) mod targets;
