//! Options for long lists: a period and a number of rows.

use super::period::Period;

/// The maximum number of rows to request per page. This matches the inspector's default page size.
const MAX_PAGE_ROWS: u32 = 100;

#[derive(Debug, clap::Args)]
pub struct ListOptions {
    #[command(flatten)]
    pub period: Period,
    /// Maximum number of rows
    #[arg(
        long,
        short = 'n',
        default_value = "50",
        value_parser = clap::value_parser!(u32).range(1..)
    )]
    pub limit: u32,
}

impl ListOptions {
    /// Returns how many rows to request per page, which is the query's `limit`.
    pub fn page_size(&self) -> i64 {
        self.limit.min(MAX_PAGE_ROWS).into()
    }
}
