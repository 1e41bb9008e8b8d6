//! What the services send to monitoring systems.

mod traces;
