//! The `hooks-inspector` program.

mod embedded;

use hooks_core::config::Service;
use hooks_core::service::{self, Addresses};
use hooks_inspector::app;

fn main() -> std::process::ExitCode {
    // Scripts run in child processes of this same binary. In a child, this call does not return.
    hooks_outgoing::script::run_if_child();
    run_parent()
}

#[tokio::main]
async fn run_parent() -> std::process::ExitCode {
    let about = "Serves the console and the JSON API";
    // `app::start` is not async, so that compiling the unit tests skips the code that it calls.
    let start =
        async |config, addresses: &Addresses| app::start(config, addresses, &embedded::MANUAL);
    service::run(Service::Inspector, about, start).await
}
