//! The tests of `tests/kit`.

mod database;
mod process;
mod proxy;
mod receiver;
mod relay;
mod sse;
