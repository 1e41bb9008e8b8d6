//! Following what a message suggests solves the problem.

mod delivers_the_event;
mod first_hour;
mod names_the_remedy;
