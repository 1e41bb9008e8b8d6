//! Tests of the whole command line: its reference, and the commands that other texts suggest.

mod reference;
mod suggestions;
