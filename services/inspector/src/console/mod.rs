//! The pages of the web console. Each page first reads its data from the feature modules, such as
//! `events` and `push`, and then renders it. Only `routes` imports this module, so business rules
//! and the API can't depend on a page.

pub mod accounts;
pub mod audit;
pub mod deliveries;
pub mod event;
pub mod help;
pub mod jump;
pub mod list;
pub mod overview;
mod parts;
pub mod replay;
pub mod sources;
pub mod subscriptions;
mod typed_times;
