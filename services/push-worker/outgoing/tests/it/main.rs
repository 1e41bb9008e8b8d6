//! Runs real scripts in real child processes, and reads handlers' errors.

#![allow(clippy::unwrap_used)]

mod fairness;
mod fixture;
mod handler_errors;
mod hookdeck;
#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
mod isolation;
mod limits;
mod other_runtimes;
mod payloads;
mod recorded_errors;
mod requests;
