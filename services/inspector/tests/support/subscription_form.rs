//! The receiver's URL in the tests of the subscription form.

pub const URL: &str = "http://127.0.0.1:9/";
