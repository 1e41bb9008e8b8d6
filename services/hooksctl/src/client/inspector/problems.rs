//! The list of problems.

use super::Inspector;
use anyhow::Result;
use hooks_inspector_api::problems::{Problem, ProblemQuery};

impl Inspector {
    /// The problems that the caller may see, the most urgent first.
    pub async fn problems(&self, query: &ProblemQuery) -> Result<Vec<Problem>> {
        let pages = self.pages(&["api", "problems"], query, "problems")?;
        pages.all().await
    }
}
