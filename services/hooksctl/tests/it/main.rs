//! Runs hooksctl as a process, with real services, a real database, and a receiver that records
//! every byte.

mod support;

mod accounts;
mod bytes;
mod captured_secrets;
mod database;
mod debounce_example;
mod deliveries;
mod destinations;
mod dev;
mod doctor;
mod explain_file;
mod explain_rejected;
mod export;
mod filters_test;
mod first_minutes;
mod foreign_folder;
mod forward;
mod forward_reports;
mod grammar;
mod managed_sources;
mod mcp;
mod migrate;
mod misuse;
mod personal_data;
mod profiles;
mod publish;
mod push;
mod receive;
mod renewal;
mod replay;
mod responses;
mod screen;
mod send;
mod silent_connections;
mod sources;
mod summaries;
mod tail;
mod terminal_output;
mod time_ranges;
mod where_option;
mod without_relay;
