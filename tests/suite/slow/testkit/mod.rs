//! The tests of `tests/kit`.

mod cluster;
