//! The pages. A page reads what it needs from the features first, and renders afterwards. Only
//! `routes` imports this module, so no rule and no API can depend on a page.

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
