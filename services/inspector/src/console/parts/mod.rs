//! The rows, cards, charts and diagrams that several pages show.

pub mod chart;
pub mod facts;
pub mod failures;
pub mod group_name;
pub mod guide;
pub mod histogram;
pub mod newest;
pub mod outcome;
pub mod own_forward_results;
pub mod preview_row;
pub mod problem_view;
pub mod queued_results;
pub mod rows;
pub mod source_tile;
pub mod source_wiring;
pub mod status_list;
pub mod tree;
