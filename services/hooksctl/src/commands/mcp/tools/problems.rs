//! The tool that shows the inspector's list of problems.

use super::Tool;
use crate::commands::mcp::Context;
use crate::commands::mcp::arguments::{Limit, Source};
use crate::commands::mcp::summary::{short, shortened};
use anyhow::Result;
use hooks_inspector_api::problems::{Problem, ProblemQuery};
use rmcp::schemars::{self, JsonSchema};
use serde::Deserialize;
use serde_json::{Value, json};

/// The maximum length of a problem's advice. It is enough for advice that names several causes,
/// with their commands.
const MAX_ADVICE_BYTES: usize = 1024;

/// Lists what is wrong now with sources, subscriptions and the relay, the most urgent first.
/// A problem with the severity `notice` needs no attention.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListProblems {
    source: Option<Source>,
    limit: Option<Limit>,
}

impl Tool for ListProblems {
    const NAME: &str = "list_problems";

    async fn call(self, context: &Context) -> Result<Value> {
        let inspector = context.global.inspector()?;
        let Limit(limit) = self.limit.unwrap_or_default();

        // An unknown source must not look healthy.
        if let Some(source) = &self.source {
            inspector.source(source).await?;
        }

        let query = ProblemQuery {
            source: self.source.as_deref().cloned(),
            subscription: None,
        };
        let all = inspector.problems(&query).await?;

        let problems: Vec<Value> = all.iter().take(limit.into()).map(describe).collect();
        Ok(json!({"has_more": all.len() > problems.len(), "problems": problems}))
    }
}

fn describe(problem: &Problem) -> Value {
    let errors = problem.errors.iter().map(
        |error| json!({"count": error.count, "cause": error.cause, "text": short(&error.text)}),
    );

    json!({
        "kind": problem.kind,
        "subject": problem.subject,
        "severity": problem.severity,
        "since": problem.since,
        // These can quote the errors of receivers.
        "untrusted": {
            "message": short(&problem.message),
            "errors": Vec::from_iter(errors),
            "advice": shortened(&problem.next_step.advice, MAX_ADVICE_BYTES),
        },
    })
}
