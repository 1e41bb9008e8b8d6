//! The configuration for the tests of settings.

pub const LOOPBACK: &str = "push: {allow_destinations: [loopback]}";
