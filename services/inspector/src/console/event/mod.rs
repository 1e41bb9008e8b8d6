//! The page of one event, which opens beside the list.

pub mod compare;
mod curl;
mod decoded;
pub mod detail;
mod detail_data;
pub mod erase;
mod erased;
mod event_tab;
mod forward_results;
pub mod forwarder;
pub mod lone_delivery;
mod pane;
mod payload;
pub mod replay;
mod result;
mod timeline;
