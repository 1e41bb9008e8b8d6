//! Undoes the encodings of HTTP bodies. Signatures, filters, scripts, masks and erasures all decode
//! here, so they read a body in the same way.

mod charset;
pub mod compression;
pub mod escapes;
pub mod fields;
pub mod form;
pub mod mail;

pub use charset::{Charset, utf8_or_latin1};
