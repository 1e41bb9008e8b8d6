//! Creating sources, and what operators learn about their requests.

mod connection_status;
mod created_by_the_api;
mod delivery_of_managed_sources;
mod rejected_requests;
