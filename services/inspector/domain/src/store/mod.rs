//! Database actions that the inspector shares with hooksctl, which performs them itself when it is
//! not using an inspector.

pub mod audit;
pub mod captured;
pub mod recovery;
pub mod restore;
pub mod store_problems;
