//! When incidents open and end, and how they are announced.

mod chat_services;
mod heartbeat;
mod incidents;
