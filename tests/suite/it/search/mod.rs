//! Searching and showing the bodies of events.

mod decoded_bodies;
