//! The page of one event, which opens beside the list.

pub mod compare;
pub mod curl;
pub mod detail;
pub mod detail_data;
pub mod erase;
pub mod erased;
mod event_tab;
pub mod laptop;
mod laptop_data;
pub mod lone_delivery;
pub mod pane;
pub mod payload;
mod replay_menu;
pub mod result;
pub mod timeline;
