//! The model of delivery (docs/design/delivery.md#the-model). `driver.rs` plays a story
//! (`story.rs`) on PostgreSQL, and `reference.rs` says whether the promises of the documents hold.

pub mod books;
pub mod driver;
pub mod operator;
pub mod reference;
pub mod story;
