//! This crate has no code. Its `Cargo.toml` selects features of other crates, and says why.
