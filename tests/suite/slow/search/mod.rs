//! Searching and showing the bodies of events.

mod decoded_bodies;
mod filters_and_search_agree;
mod meanings;
