//! The list of problems.

use super::Inspector;
use crate::client::request::NoParameters;
use anyhow::Result;
use hooks_inspector_api::problems::{Problem, ProblemQuery};
use uuid::Uuid;

impl Inspector {
    /// The problems that the caller may see, the most urgent first.
    pub async fn problems(&self, query: &ProblemQuery) -> Result<Vec<Problem>> {
        let pages = self.pages(&["api", "problems"], query, "problems")?;
        pages.all().await
    }

    pub async fn dismiss_problem(&self, id: Uuid) -> Result<()> {
        let url = self.url(&["api", "problems", &id.to_string(), "dismiss"]);
        self.post_expecting_no_content(url, &NoParameters {}, &format!("problem {id}"))
            .await
    }
}
