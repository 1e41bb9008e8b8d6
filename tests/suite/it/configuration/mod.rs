//! How the services read and reload `hooks.yaml`.

mod reload;
