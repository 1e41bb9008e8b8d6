//! The `hooks-push-worker` program.

use hooks_core::config::Service;
use hooks_core::service;
use hooks_server::allocator::SplitAllocator;

#[global_allocator]
static ALLOCATOR: SplitAllocator<mimalloc::MiMalloc> = SplitAllocator(mimalloc::MiMalloc);

fn main() -> std::process::ExitCode {
    // Scripts run in child processes of this same program, which need no async runtime.
    hooks_outgoing::script::run_if_child();
    run_parent()
}

#[tokio::main]
async fn run_parent() -> std::process::ExitCode {
    let about = "Sends stored webhooks to the URLs that subscribe to them";
    service::run(Service::PushWorker, about, hooks_push_worker::app::start).await
}
