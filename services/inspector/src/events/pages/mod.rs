//! The pages of events.

pub mod compare;
pub mod curl;
pub mod detail;
pub mod detail_data;
pub mod erased;
pub mod export;
pub mod list;
pub mod payload;
pub mod replay;
pub mod replay_all;
mod replay_results;
pub mod result;
pub mod split;
pub mod timeline;
pub mod tree;
