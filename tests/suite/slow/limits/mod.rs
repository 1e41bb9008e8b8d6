//! What one client can cost the others.

mod authenticated_clients;
mod large_bodies;
mod unauthenticated_clients;
