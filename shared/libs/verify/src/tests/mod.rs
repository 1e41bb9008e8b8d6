//! Tests of the whole crate: recorded requests, handshakes, signing, and presets.

mod app_store;
mod combine;
mod doctor;
mod expiry;
mod handshakes;
mod key_sets;
mod late_retries;
mod locations;
mod mutation;
mod partial;
mod presets;
mod properties;
mod released;
mod renewal;
mod settings;
mod signed_parts;
mod signing;
mod signing_again;
mod table;
mod token_lifetime;
mod vectors;
