//! What one client can cost the others.

mod authenticated_clients;
mod unauthenticated_clients;
