//! `hooksctl sources check`: shows what each source checks and what it does not protect.

use crate::args::{ConfigFile, Global};
use crate::client::definition::{Definition, DefinitionOrigin};
use crate::client::signing;
use crate::database::sources::{
    default_config, needs_secret, recorded_retentions, verification, with_secrets,
};
use crate::discovery::ingest_url;
use crate::error::CommandError;
use crate::output::{
    Colour, Paint, counted, hooksctl, indented_prose, labelled, line, note, printable,
};
use crate::whole_config::WholeConfig;
use anyhow::Result;
use hooks_core::config::{self, Config, ConfigError, DedupeWindow, Retention, Service, Source};
use hooks_core::sources::{RecordedRetentions, SourceEntry};
use hooks_input::duration::ExactDuration;
use hooks_verify::{
    Ack, DuplicatePolicy, Reason, SchemeSummary, Setup, Verifier, VerifierSettings, credentials,
    preset, public_address, stale_after,
};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The width of the longest label, which is the preset setting `service_account`.
const LABEL_WIDTH: usize = 15;

/// Check hooks.yaml and show how each source is verified
///
/// Lists the errors. For each valid source, shows what verification covers, how duplicates are
/// recognised, the response to the provider, the URL for the provider, and where to enter it.
///
/// Managed sources are included if hooksctl has the database and its keys, as in the folder of
/// `hooksctl dev`. Elsewhere, name one: the inspector then supplies its settings, but not its
/// secret.
#[derive(Debug, clap::Args)]
pub struct CheckArgs {
    #[command(flatten)]
    config: ConfigFile,
    /// Show only this source
    ///
    /// The path of a file is the same as --config.
    #[arg(value_name = "SOURCE")]
    source: Option<PathBuf>,
}

impl CheckArgs {
    /// Returns the argument if it is the name of a source, and not the path of a file.
    fn source_name(&self) -> Option<&str> {
        let argument = self.source.as_ref()?;
        let text = argument.to_str()?;

        // Names of sources contain neither dots nor slashes.
        if argument.is_file() || text.contains(['.', '/']) {
            return None;
        }
        Some(text)
    }
}

pub(crate) async fn run(global: &Global, args: &CheckArgs) -> Result<()> {
    let name = args.source_name();
    let path = match &args.source {
        Some(file) if name.is_none() => file,
        _ => &args.config.path,
    };

    let config = match name {
        Some(_) if !path.exists() => default_config(Service::Hooksctl)?,
        _ => {
            load(path).map_err(|error| CommandError::failed(indented_prose(&error.to_string())))?
        }
    };
    for warning in &config.warnings {
        note(&format!("warning: {warning}"));
    }

    // A file given as the argument may belong to another relay. Without the database, the file
    // alone is checked.
    let recorded = match &args.source {
        Some(_) if name.is_none() => RecordedRetentions::default(),
        _ => recorded_retentions().await.unwrap_or_default(),
    };

    if let Some(name) = name
        && !config.file_sources().contains_key(name)
    {
        return check_one_managed(global, path, name, &recorded).await;
    }

    for source in config.file_sources().values() {
        if name.is_some_and(|name| name != source.name) {
            continue;
        }

        // Skip an invalid verifier, because `signing::check` below reports its errors.
        let Ok(compiled) = Verifier::compile(&verification(source, &config)) else {
            continue;
        };
        for warning in &compiled.warnings {
            note(&format!("warning: sources.{}: {warning}", source.name));
        }
        let retention = recorded.updated(&config, source).retention;
        show(global, &config, source, &compiled.verifier, retention)?;
    }
    signing::check(path, &config)?;

    // Check the managed sources only without an argument, because a file given as the argument may
    // belong to another relay.
    if args.source.is_none() {
        check_all_managed(global, &config, &recorded).await?;
    }

    let sources = counted(config.file_sources().len() as i64, "source");
    note(&format!("{} is valid ({sources})", path.display()));
    Ok(())
}

/// Reads the file. Unlike a service, this fails on an ambiguous period.
fn load(path: &Path) -> Result<WholeConfig, ConfigError> {
    let config: WholeConfig = config::load(path, Service::Hooksctl)?;

    let errors = config.ambiguous_periods();
    if !errors.is_empty() {
        return Err(ConfigError::in_file(path, errors));
    }
    Ok(config)
}

async fn check_one_managed(
    global: &Global,
    path: &Path,
    name: &str,
    recorded: &RecordedRetentions,
) -> Result<()> {
    let missing = || CommandError::not_found(format!("{} has no source `{name}`", path.display()));
    let definition = Definition::find_or_ask(path, name, global.inspector().ok())
        .await?
        .ok_or_else(missing)?;

    let mut retention = recorded
        .updated(&definition.config, &definition.source)
        .retention;
    if definition.origin == DefinitionOrigin::Inspector
        && let Some(text) = global.inspector()?.source(name).await?.retention
    {
        retention = Retention::parse(&text)?;
    }

    show_managed(
        global,
        &definition.config,
        &definition.source,
        &definition.settings(),
        retention,
    )?;
    if definition.origin == DefinitionOrigin::Inspector {
        note(&format!(
            "The secret was not checked. To compare one with the source's, run `{}`.",
            hooksctl!("send {name} --secret-file FILE")
        ));
    }
    Ok(())
}

/// Shows every managed source.
///
/// Problems are only warnings, because the exit code says whether the file can be deployed.
async fn check_all_managed(
    global: &Global,
    config: &Config,
    recorded: &RecordedRetentions,
) -> Result<()> {
    let snapshot = with_secrets(config).await.unwrap_or_else(|error| {
        note(&format!(
            "warning: managed sources were not checked: {error}"
        ));
        None
    });

    for (name, entry) in snapshot.iter().flat_map(|snapshot| snapshot.entries()) {
        match entry {
            SourceEntry::Defined(source) if source.managed.is_some() => {
                let settings = verification(source, config);
                let retention = recorded.updated(config, source).retention;
                match show_managed(global, config, source, &settings, retention) {
                    Err(error) if !crate::error::is_silent(&error) => {
                        note(&format!("warning: {error}"))
                    }
                    result => result?,
                }
            }
            SourceEntry::Invalid { reason, .. } => note(&format!(
                "warning: `{name}` is invalid: {}",
                printable(reason)
            )),
            SourceEntry::Defined(_) | SourceEntry::Deleted(_) => {}
        }
    }
    Ok(())
}

fn show_managed(
    global: &Global,
    config: &Config,
    source: &Source,
    settings: &VerifierSettings,
    retention: Retention,
) -> Result<()> {
    let name = &source.name;
    if let Some(error) = source.ambiguous_retention() {
        return Err(CommandError::failed(printable(&format!("{name}: {error}"))).into());
    }

    let compiled = Verifier::compile(settings)
        .map_err(|errors| signing::invalid_source(&DefinitionOrigin::Database, name, &errors))?;

    for warning in &compiled.warnings {
        note(&format!("warning: {name}: {warning}"));
    }
    if needs_secret(source, config) {
        note(&format!(
            "warning: {name} has no secret; run `{}`",
            hooksctl!("sources set-secret {name} --secret-file -")
        ));
    }

    show(global, config, source, &compiled.verifier, retention)
}

fn show(
    global: &Global,
    config: &Config,
    source: &Source,
    verifier: &Verifier,
    retention: Retention,
) -> Result<()> {
    let methods: Vec<VerificationMethod> = verifier
        .summary()
        .into_iter()
        .map(|method| VerificationMethod::new(method, source))
        .collect();
    let facts = SourceFacts::new(config, source, verifier, retention)?;
    if global.json {
        return line(&as_json(source, verifier, &methods, &facts).to_string());
    }

    let paused = if source.paused {
        " (paused: events are stored and held)"
    } else {
        ""
    };
    line(&format!(
        "{}{paused}",
        Paint::stdout().paint(Colour::Name, &source.name)
    ))?;

    let address = facts
        .address
        .clone()
        .unwrap_or_else(|| local_address(source));
    if source.is_published() {
        row(
            "published by",
            "your application, with a publish token or a database role",
        )?;
        row("retention", &facts.retention)?;
        return row("address", &address);
    }

    row(
        "preset",
        verifier.preset().unwrap_or("none, a scheme of its own"),
    )?;
    if let Some(rule) = verifier.rule() {
        row("rule", &rule)?;
    }
    for method in &methods {
        row("checked", &method.checked)?;
        row("not protected", &join_or(&method.unprotected, "nothing"))?;
        row("duplicates", &method.duplicates)?;
        row("handshakes", &join_or(&method.handshakes, "none"))?;
    }

    row("masked", &join_or(&facts.masked, "nothing"))?;
    row("response", &facts.response)?;
    row("rejected with", &facts.reject_status.to_string())?;
    match facts.skew {
        Some(seconds) => row(
            "skew window",
            &describe_duration(Duration::from_secs(seconds)),
        )?,
        None => row("skew window", "no limit")?,
    }
    row("retention", &facts.retention)?;
    if let Some(setup) = setup(verifier) {
        show_setup(setup, &source.name)?;
    }
    row("address", &address)
}

/// Describes the address of a source whose public address is unknown.
fn local_address(source: &Source) -> String {
    let path = source.path();
    match ingest_url() {
        Some(ingest) => format!("{ingest}{path}"),
        None => format!("{path} of ingest; set ingest_url to see the whole address"),
    }
}

fn setup(verifier: &Verifier) -> Option<&'static Setup> {
    preset(verifier.preset()?)?.setup
}

fn show_setup(setup: &Setup, source: &str) -> Result<()> {
    row("setup", &setup.url)?;
    if let Some(secret) = &setup.secret {
        row("secret", &secret.text)?;
    }
    if let Some(commands) = super::report::handshake_commands(setup, source) {
        row("handshake", &commands)?;
    }
    for key in &setup.keys {
        row(&key.name, &key.text)?;
    }
    if let Some(retries) = &setup.retries {
        row("retries", retries)?;
    }
    row("documentation", &setup.docs)
}

fn setup_as_json(setup: &Setup) -> Value {
    let keys: BTreeMap<_, _> = setup
        .keys
        .iter()
        .map(|key| (&key.name, &key.text))
        .collect();
    let secret = setup.secret.as_ref().map(|secret| &secret.text);
    json!({
        "url": setup.url,
        "secret": secret,
        "keys": keys,
        "retries": setup.retries,
        "docs": setup.docs,
    })
}

fn row(name: &str, value: &str) -> Result<()> {
    labelled(&format!("  {name:<LABEL_WIDTH$} "), value)
}

fn join_or(items: &[String], none: &str) -> String {
    if items.is_empty() {
        none.to_owned()
    } else {
        items.join("; ")
    }
}

fn as_json(
    source: &Source,
    verifier: &Verifier,
    methods: &[VerificationMethod],
    facts: &SourceFacts,
) -> Value {
    json!({
        "name": source.name,
        "preset": verifier.preset(),
        "rule": verifier.rule(),
        "verification": methods,
        "masked": facts.masked,
        "response": facts.response,
        "reject_status": facts.reject_status,
        "url": facts.address,
        "skew_seconds": facts.skew,
        "retention": facts.retention,
        "paused": source.paused,
        "setup": setup(verifier).map(setup_as_json),
    })
}

/// Describes for the user one of the methods by which a source verifies requests.
#[derive(Serialize)]
struct VerificationMethod {
    checked: String,
    unprotected: Vec<String>,
    dedupe_id: Vec<String>,
    dedupe_event_type: Vec<String>,
    duplicates: String,
    handshakes: Vec<String>,
}

impl VerificationMethod {
    fn new(method: SchemeSummary, source: &Source) -> Self {
        Self {
            unprotected: unprotected_parts(&method),
            duplicates: describe_duplicates(&method, source),
            checked: match method.max_age {
                Some(age) => {
                    format!(
                        "{}, at most {} old",
                        method.description,
                        describe_duration(Duration::from_secs(age.unsigned_abs()))
                    )
                }
                None => method.description,
            },
            dedupe_id: method.id,
            dedupe_event_type: method.id_event_type,
            handshakes: method.handshakes.into_iter().map(str::to_owned).collect(),
        }
    }
}

/// Lists what a verification method does not protect.
fn unprotected_parts(method: &SchemeSummary) -> Vec<String> {
    let mut gaps = Vec::new();
    if !method.body_protected {
        gaps.push("the body (it could be changed on the way)".to_owned());
    }
    if !method.time_protected {
        gaps.push(
            "the time (no timestamp is signed: a copy works while its secret or token does)"
                .to_owned(),
        );
    } else if !method.age_protected {
        gaps.push("the age (a signed copy can be sent again at any time)".to_owned());
    }
    gaps
}

/// Says how duplicates are recognised.
fn describe_duplicates(method: &SchemeSummary, source: &Source) -> String {
    if method.has_one_time_token {
        return format!(
            "the same signed token while its signature is valid, read from {}",
            method.id.join(", ")
        );
    }
    if method.duplicate_policy == DuplicatePolicy::SignedBody {
        return "the same body apart from its signed time, at least while its signature is valid"
            .to_owned();
    }

    let window = match source.dedupe_window {
        _ if method.accepts_late_retries => "at least while its signature is valid".to_owned(),
        DedupeWindow::Off => {
            return "only the same Idempotency-Key and body within 1 day (dedupe_window: off)"
                .to_owned();
        }
        DedupeWindow::For(window) => format!("within {}", describe_duration(window)),
    };

    if !method.id.is_empty() {
        describe_duplicates_by_id(method, &window)
    } else if method.unique_bodies {
        format!("no id: the same body {window} (unique_bodies)")
    } else if method.time_protected && !method.is_reusable {
        format!("no id: the same signed content, its timestamp included, {window}")
    } else {
        let window = describe_duration(source.idempotency_key_window);
        format!("no id: only the same Idempotency-Key and body within {window}")
    }
}

fn describe_duplicates_by_id(method: &SchemeSummary, window: &str) -> String {
    let mut text = "the same id".to_owned();
    if !method.id_event_type.is_empty() {
        text += ", event type";
    }
    if !method.version.is_empty() {
        text += " and version";
    }
    if method.duplicate_policy != DuplicatePolicy::AnyBody {
        text += " and body";
    }

    let fields = [method.id.as_slice(), &method.id_event_type, &method.version].concat();
    text += &format!(" {window}, read from {}", fields.join(", "));

    if method.compares_url {
        text += "; only at the same URL";
    }
    if method.duplicate_policy == DuplicatePolicy::Redelivery {
        text += "; a late one is delivered again";
    }
    text
}

/// The properties of a source that are the same for all its verification methods.
struct SourceFacts {
    masked: Vec<String>,
    response: String,
    reject_status: u16,
    /// The age in seconds at which an event becomes stale, or `None` if there is no limit.
    skew: Option<u64>,
    retention: String,
    address: Option<String>,
}

impl SourceFacts {
    fn new(
        config: &Config,
        source: &Source,
        verifier: &Verifier,
        retention: Retention,
    ) -> Result<Self> {
        let settings = source.verification(config);
        let skew =
            stale_after(&settings).map_err(|error| CommandError::usage(error.to_string()))?;
        let mut masked = credentials(&source.verifier);
        masked.sort();
        masked.dedup();

        Ok(Self {
            masked,
            response: describe_response(verifier.ack()),
            reject_status: verifier.reject_status(Reason::BadSignature),
            skew: skew.map(|skew| skew.as_secs()),
            retention: match retention {
                Retention::Forever => "forever".to_owned(),
                Retention::For(time) => describe_duration(time),
            },
            address: public_address(&settings, &source.path()),
        })
    }
}

/// Writes a duration with its unit spelled out: `30 days`.
fn describe_duration(duration: Duration) -> String {
    let exact = ExactDuration::from(duration);
    counted(exact.count as i64, exact.unit.name)
}

fn describe_response(ack: &Ack) -> String {
    let Some(body) = ack.body.as_deref().filter(|body| !body.is_empty()) else {
        return format!("{}, empty", ack.status);
    };
    let kind = ack.content_type.as_deref().unwrap_or("no content type");
    format!("{} {} ({kind})", ack.status, String::from_utf8_lossy(body))
}

#[cfg(test)]
mod tests {
    use super::LABEL_WIDTH;

    #[test]
    fn keys_of_all_presets_fit_the_column_of_labels() {
        for setup in hooks_verify::presets().filter_map(|preset| preset.setup) {
            for key in &setup.keys {
                assert!(key.name.len() <= LABEL_WIDTH, "{}", key.name);
            }
        }
    }
}
