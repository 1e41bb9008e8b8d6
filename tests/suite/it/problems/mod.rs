//! The problems that the console and hooksctl show.

mod severity;
