//! The tests of `tests/kit`.

mod cluster;
mod database;
mod process;
