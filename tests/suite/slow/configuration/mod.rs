//! How the services read and reload `hooks.yaml`.

mod reload;
mod unknown_keys;
mod unwise_settings;
