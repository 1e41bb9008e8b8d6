//! When incidents open and end, and how they are announced.

mod alertmanager;
mod chat_services;
mod clock_jumps;
mod ending_incidents;
mod given_up;
mod growing_incidents;
mod heartbeat;
mod incidents;
