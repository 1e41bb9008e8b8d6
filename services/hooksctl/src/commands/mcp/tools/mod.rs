//! The MCP tools. Each tool is a struct that holds its arguments, and agents read that struct's doc
//! comments as the tool's description.

mod events;
mod explain;
mod problems;
mod replay;
mod report;

use super::{Context, arguments};
use anyhow::Result;
use futures_util::future::BoxFuture;
use rmcp::model::{JsonObject, ToolAnnotations};
use rmcp::schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The arguments of a tool, and what a call with them does.
trait Tool: DeserializeOwned + JsonSchema + Send + 'static {
    const NAME: &str;
    const IS_READ_ONLY: bool = true;

    /// Returns a JSON object. Text from third parties belongs under a member named `untrusted`.
    fn call(self, context: &Context) -> impl Future<Output = Result<Value>> + Send;
}

/// A tool as the server lists and calls it.
#[derive(Debug)]
pub struct RegisteredTool {
    pub definition: rmcp::model::Tool,
    pub is_read_only: bool,
    pub(super) call: fn(&Context, JsonObject) -> BoxFuture<'_, Result<Value>>,
}

/// Returns every tool, in the order in which the server lists them.
pub fn all() -> Vec<RegisteredTool> {
    vec![
        register::<events::ListSources>(),
        register::<events::ListEvents>(),
        register::<events::GetEvent>(),
        register::<events::WaitForEvent>(),
        register::<explain::ListDeliveries>(),
        register::<explain::ExplainEvent>(),
        register::<explain::ExplainRejection>(),
        register::<problems::ListProblems>(),
        register::<report::GetReport>(),
        register::<replay::ReplayEvent>(),
    ]
}

fn register<T: Tool>() -> RegisteredTool {
    let mut schema = arguments::input_schema::<T>();
    let description = schema.remove("description").unwrap_or_default();

    let definition = rmcp::model::Tool::new(
        T::NAME,
        description.as_str().unwrap_or_default().to_owned(),
        schema,
    )
    .annotate(ToolAnnotations::new().read_only(T::IS_READ_ONLY));

    RegisteredTool {
        definition,
        is_read_only: T::IS_READ_ONLY,
        call: call::<T>,
    }
}

fn call<T: Tool>(context: &Context, arguments: JsonObject) -> BoxFuture<'_, Result<Value>> {
    Box::pin(async move {
        let tool: T = arguments::parse_leniently(arguments)?;
        tool.call(context).await
    })
}
