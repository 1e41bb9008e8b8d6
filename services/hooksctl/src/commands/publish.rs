//! `hooksctl publish`: publishes an event of your own application.

use crate::args::{Global, read_data};
use crate::client::Endpoint;
use crate::error::CommandError;
use crate::output::fields::json_line;
use crate::output::{line, note};
use anyhow::Result;
use hooks_ingest_api::publish::PublishRequest;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// Publish an event of your own
///
/// The source must have `verifier: publish`. The event is stored when the command succeeds.
///
/// Talks to: ingest.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Source of the event
    source: String,
    /// Event type, such as invoice.paid
    #[arg(value_name = "TYPE")]
    event_type: String,
    /// Body in JSON: a text, @FILE, or - for standard input
    #[arg(value_name = "DATA")]
    data: String,
    /// Key that makes a repeated event a duplicate
    #[arg(long, value_name = "KEY")]
    key: Option<String>,
    /// Header of the event, such as 'X-Region: eu'
    #[arg(long = "header", short = 'H', value_name = "HEADER")]
    headers: Vec<String>,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let text = String::from_utf8(read_data("DATA", &args.data)?)
        .map_err(|_| CommandError::usage("DATA is not UTF-8"))?;
    let data = RawValue::from_string(text.trim().to_owned())
        .map_err(|error| CommandError::usage(format!("DATA is not JSON: {error}")))?;
    let event = PublishRequest {
        event_type: args.event_type,
        data: &data,
        key: args.key,
        headers: parse_headers(&args.headers)?,
    };

    let ingest = ingest_with_token(global, &args.source).await?;
    let receipt = ingest.publish(&args.source, &event).await?;
    if global.json {
        return json_line(&receipt);
    }

    if receipt.duplicate {
        note("The event was already there: a duplicate is not stored again.");
    }
    line(&format!("{}/{}", args.source, receipt.sequence))
}

fn parse_headers(options: &[String]) -> Result<Map<String, Value>> {
    let mut headers = Map::new();
    for header in options {
        let (name, value) = header.split_once(':').ok_or_else(|| {
            CommandError::usage(format!(
                "--header `{header}` has no colon: write it as 'Name: value'"
            ))
        })?;
        headers.insert(name.trim().to_owned(), value.trim().into());
    }
    Ok(headers)
}

/// Returns a client of ingest. Under Docker Compose or `dev`, first makes sure that the client has
/// a token that may publish to the source.
#[cfg(unix)]
async fn ingest_with_token(global: &Global, source: &str) -> Result<Endpoint> {
    use crate::discovery::DevFolder;

    let mut ingest = global.ingest()?;
    let service = ingest.service.name();

    if let Some(admin_token) = crate::compose::token(service, &ingest.base)
        && !ingest.has_token()
    {
        let token = crate::dev::publish_token(&admin_token, source).await?;
        ingest = ingest.with_token(token);
    }

    if let Some(folder) = DevFolder::find()
        && folder.runs(service, &ingest.base)
    {
        crate::dev::update_publish_token(&folder).await?;
    }

    Ok(ingest)
}

/// Returns a client of ingest. hooksctl for Windows runs neither in Compose nor next to `dev`.
#[cfg(windows)]
async fn ingest_with_token(global: &Global, _source: &str) -> Result<Endpoint> {
    global.ingest()
}
