//! `hooksctl sources explain`: explains why a request verifies or does not.

mod rejected;

use crate::args::BODY_LIMIT;
use crate::args::{ConfigFile, Global, value};
use crate::error::{CommandError, Exit};
use crate::output::{Colour, Paint, line, note, prose};
use anyhow::Result;
use hooks_core::Secret;
use hooks_verify::doctor::{self, Case, Diagnosis};
use hooks_verify::{ChallengeResponse, RecordedRequest, VerifierSettings};
use serde_json::{Map, Value, json};
use std::path::PathBuf;
use time::OffsetDateTime;

/// Explain why a request was rejected
///
/// With the name of a source, explains a request that ingest rejected within the last day: the
/// newest, or the one with this id. This needs an administrator's token. Also says whether the
/// request verifies with the current secret, from hooks.yaml, the database of `hooksctl dev`, or
/// --secret-file.
///
/// With a file, checks a recorded request: {"method", "url", "headers": [[name, value] …],
/// "body_base64"}. It can also contain what the options set: `provider` or `config`, `secret` or
/// `secrets`, `now`, and `tolerance`, `max_future`, `public_key`, `verify_token`, `cert_pem`,
/// `cloudevents_origins`, `allow` and `remote_addr`.
///
/// The exit code is 0 if the request verifies, and 1 if it does not.
///
/// Talks to: the inspector; with a file to nothing.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Source, or a file such as ./request.json; - for standard input
    #[arg(value_name = "SOURCE|FILE")]
    file: PathBuf,
    /// Id of the rejected request [default: the newest]
    #[arg(value_name = "ID", conflicts_with_all = ["verifier", "secrets", "now"])]
    id: Option<i64>,
    #[command(flatten)]
    config: ConfigFile,
    /// For a source: verify with the secret in this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["verifier", "secrets", "now"])]
    secret_file: Option<PathBuf>,
    /// For a file: preset, or @FILE with a verifier
    #[arg(long, value_name = "PRESET")]
    verifier: Option<String>,
    /// For a file: @FILE, env:NAME or the secret itself
    ///
    /// Others on this machine can see a secret on the command line. Repeat the option for several
    /// secrets.
    #[arg(long = "secret", value_name = "SECRET")]
    secrets: Vec<String>,
    /// For a file: when it arrived, in Unix seconds
    #[arg(long, value_name = "UNIX")]
    now: Option<i64>,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    match source_name(&args) {
        Some(source) => explain_rejected(global, &args, source).await,
        None if args.secret_file.is_some() => Err(CommandError::usage(
            "--secret-file is for a source; for a file, use --secret @FILE",
        )
        .into()),
        None => explain_file(global, &args),
    }
}

async fn explain_rejected(global: &Global, args: &Args, source: &str) -> Result<()> {
    let secret = args
        .secret_file
        .as_deref()
        .map(value::secret_file)
        .transpose()?;

    let result = rejected::explain(global, source, args.id, &args.config.path, secret).await;
    if let Err(error) = &result
        && !crate::error::is_silent(error)
        && args.file.is_file()
    {
        note(&format!(
            "To explain the file of that name, write ./{source}"
        ));
    }
    result
}

/// Returns the source's name, or `None` if the argument is a file. Names of sources contain neither
/// dots nor slashes. With options that only apply to files, every name means a file.
fn source_name(args: &Args) -> Option<&str> {
    let text = args.file.to_str()?;
    if args.id.is_some() {
        return Some(text);
    }

    let is_name = text
        .bytes()
        .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_'))
        && text != "-";
    let has_file_option = args.verifier.is_some() || !args.secrets.is_empty() || args.now.is_some();
    if is_name && !has_file_option {
        Some(text)
    } else {
        None
    }
}

fn explain_file(global: &Global, args: &Args) -> Result<()> {
    let mut recorded = read_recorded_request(args)?;
    if let Some(verifier) = &args.verifier {
        recorded.config = Some(value::verifier(verifier)?);
    }
    if recorded.config.is_none() && recorded.provider.is_none() {
        return Err(CommandError::usage(
            "which scheme? Add --verifier, or `provider` or `config` in the record",
        )
        .into());
    }

    let mut settings = recorded.settings();
    if !args.secrets.is_empty() {
        settings.secrets = args
            .secrets
            .iter()
            .map(|text| value::read("--secret", text).map(Secret::from))
            .collect::<Result<_, _>>()?;
    }

    let diagnosis = diagnose(&recorded, &settings, verification_time(args, &recorded)?)?;
    if global.json {
        line(&as_json(&diagnosis).to_string())?
    } else {
        show(&diagnosis)?
    }

    if diagnosis.is_accepted() {
        Ok(())
    } else {
        Err(CommandError::silent(Exit::Failure).into())
    }
}

fn diagnose(
    recorded: &RecordedRequest,
    settings: &VerifierSettings,
    now: OffsetDateTime,
) -> Result<Diagnosis> {
    let request = recorded
        .request()
        .map_err(|error| CommandError::usage(error.to_string()))?;

    Ok(doctor::examine(&Case {
        settings,
        request: &request,
        now,
        others: &[],
    }))
}

fn read_recorded_request(args: &Args) -> Result<RecordedRequest> {
    let name = args.file.display();
    let result = if args.file.as_os_str() == "-" {
        BODY_LIMIT.read(std::io::stdin())
    } else {
        BODY_LIMIT.read_file(&args.file)
    };
    let text =
        result.map_err(|error| CommandError::usage(format!("{name} cannot be read: {error}")))?;

    RecordedRequest::read(&text).map_err(|error| {
        CommandError::usage(format!("{name} is not a recorded request: {error}")).into()
    })
}

fn verification_time(args: &Args, recorded: &RecordedRequest) -> Result<OffsetDateTime> {
    match args.now {
        Some(now) => OffsetDateTime::from_unix_timestamp(now)
            .map_err(|_| CommandError::usage("--now is out of range").into()),
        None => Ok(recorded.timestamp().unwrap_or_else(OffsetDateTime::now_utc)),
    }
}

fn show(diagnosis: &Diagnosis) -> Result<()> {
    let colour = if diagnosis.is_accepted() {
        Colour::Good
    } else {
        Colour::Bad
    };
    line(&Paint::stdout().paint(colour, diagnosis.verdict))?;
    for reason in &diagnosis.reasons {
        prose(reason)?;
    }

    let Some(response) = &diagnosis.response else {
        return Ok(());
    };
    line(&format!("Response: {}", response.status))?;
    for (name, value) in &response.headers {
        line(&format!("  {name}: {value}"))?;
    }
    if response.body.is_empty() {
        return Ok(());
    }
    line(&format!("  {}", String::from_utf8_lossy(&response.body)))
}

fn as_json(diagnosis: &Diagnosis) -> Value {
    let mut object = json!({"verdict": diagnosis.verdict, "reasons": diagnosis.reasons});
    if let Some(response) = &diagnosis.response {
        object["response"] = response_json(response);
    }
    object
}

fn response_json(response: &ChallengeResponse) -> Value {
    let headers: Map<String, Value> = response
        .headers
        .iter()
        .map(|(name, value)| (name.clone(), Value::from(value.as_str())))
        .collect();
    json!({
        "status": response.status,
        "headers": headers,
        "body": String::from_utf8_lossy(&response.body),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const VECTORS: [&str; 2] = [
        include_str!("../../../../../../tests/vectors/signatures.json"),
        include_str!("../../../../../../tests/vectors/relay.json"),
    ];

    #[test]
    fn recorded_requests_get_their_verdicts() {
        // The tests of `hooks-verify` try every request in each run.
        let step = hooks_testkit::small_or_full(11, 1);

        for file in VECTORS {
            let vectors: Vec<Value> = serde_json::from_str(file).unwrap();
            vectors.iter().step_by(step).for_each(assert_verdict);
        }
    }

    fn assert_verdict(vector: &Value) {
        let recorded = RecordedRequest::read(vector.to_string().as_bytes()).unwrap();
        let now = recorded.timestamp().unwrap_or_else(OffsetDateTime::now_utc);
        let diagnosis = diagnose(&recorded, &recorded.settings(), now).unwrap();

        let output = as_json(&diagnosis);
        let verdict = &output["verdict"];
        let alternatives = vector["also_ok"].as_array().cloned().unwrap_or_default();
        assert!(
            *verdict == vector["expect"] || alternatives.contains(verdict),
            "{vector}: {output}"
        );

        let is_challenge = *verdict == "challenge";
        assert_eq!(
            diagnosis.is_accepted(),
            *verdict == "ok" || is_challenge,
            "{vector}"
        );
        if is_challenge {
            for part in ["status", "body"] {
                assert_eq!(
                    output["response"][part], vector["response"][part],
                    "{vector}"
                );
            }
        }
    }
}
