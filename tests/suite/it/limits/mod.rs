//! What one client can cost the others.

mod authenticated_clients;
#[cfg(target_os = "linux")]
mod one_container;
mod unauthenticated_clients;
