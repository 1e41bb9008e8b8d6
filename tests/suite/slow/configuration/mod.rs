//! How the services read and reload `hooks.yaml`.

mod unknown_keys;
