//! The `hooks-ingest` program.

use hooks_core::config::Service;
use hooks_core::service;
use hooks_server::allocator::SplitAllocator;

#[global_allocator]
static ALLOCATOR: SplitAllocator<mimalloc::MiMalloc> = SplitAllocator(mimalloc::MiMalloc);

// Requests run on the HTTP server's own threads. The writers and their database connections all run
// on the main thread, so that passing work between them never has to wake another thread.
#[tokio::main(flavor = "current_thread")]
async fn main() -> std::process::ExitCode {
    let about =
        "Receives webhooks from providers, verifies them and commits them before it responds";
    service::run(Service::Ingest, about, hooks_ingest::app::start).await
}
