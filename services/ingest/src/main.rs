//! The `hooks-ingest` program.

use hooks_core::config::Service;
use hooks_core::service;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> std::process::ExitCode {
    let about = "Receives webhooks from providers, verifies them and commits them before it answers";
    service::run(Service::Ingest, about, hooks_ingest::app::start).await
}
