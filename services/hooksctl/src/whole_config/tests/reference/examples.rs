//! Collects example configurations, and reads them as the services do.

use crate::whole_config::WholeConfig;
use hooks_core::FieldError;
use hooks_core::config::{self, DEFAULT_BODY_LIMIT, Service, parse_yaml};
use hooks_push_api::declared;
use hooks_push_api::settings::NewSubscription;
use hooks_verify::Verifier;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

/// Stands in for the variables and files to which examples refer.
const SECRET: &str = "whsec_c2VjcmV0LW9mLWFuLWV4YW1wbGUtZmlsZQ==";
/// Stands in for SendGrid's secret, which is a P-256 public key.
const PUBLIC_KEY: &str = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEEBYELzKByoiy/b3YiaWzotW06Cj7\
                          5kEYRWnrAdf2MV2lmd6Ue116yWHiDzLcr5cDpvB6+sVJoT4Z7JoXbZwswg==";

/// Stands in for Telnyx's, which is an Ed25519 public key.
const ED25519_KEY: &str = "ZlN4eg7dSSqi0moX9hQUk3orrOouK3QVQSlJa248c/g=";

/// The contents of `examples.yaml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Examples {
    pub minimal: Vec<Value>,
    pub valid: Vec<Value>,
    /// Invalid configurations, by the key that is invalid.
    pub invalid: Map<String, Value>,
}

impl Examples {
    pub fn read() -> Self {
        let tree = parse_yaml(include_str!("examples.yaml")).expect("YAML");
        let mut examples: Self = serde_json::from_value(tree).expect("examples");
        for example in examples
            .minimal
            .iter_mut()
            .chain(&mut examples.valid)
            .chain(examples.invalid.values_mut())
        {
            *example = merge_snippet(base(), example.take());
        }
        examples
    }
}

/// The source of a new `hooksctl dev`, which snippets may refer to, and the URL that some schemes
/// sign.
fn base() -> Value {
    let source = json!({"verifier": "standard_webhooks", "secret": SECRET});
    json!({"public_url": "https://hooks.example.com", "sources": {"demo": source}})
}

/// Adds the keys of a snippet to a file. Entries of top-level mappings, such as sources, are added
/// one by one.
fn merge_snippet(mut file: Value, snippet: Value) -> Value {
    let Value::Object(snippet) = snippet else {
        panic!("a configuration is a mapping, not {snippet}")
    };

    for (key, value) in snippet {
        match (&mut file[key], value) {
            (Value::Object(entries), Value::Object(more)) => entries.extend(more),
            (old, new) => *old = new,
        }
    }
    file
}

/// The repository's configuration files, and the snippets in its documents, each with its origin.
pub fn in_repository() -> Vec<(String, Value)> {
    let root = super::repository();
    let mut examples = Vec::new();

    for path in files(&root) {
        // `cargo dev` creates a `hooks.yaml` at the top, which belongs to the developer.
        if path == root.join("hooks.yaml") {
            continue;
        }

        let origin = path
            .strip_prefix(&root)
            .expect("a path in the repository")
            .display()
            .to_string();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let text = || std::fs::read_to_string(&path).expect("a readable file");

        if name.starts_with("hooks") && name.ends_with(".yaml") {
            let file = parse_yaml(&text()).unwrap_or_else(|error| panic!("{origin}: {error}"));
            examples.push((origin, file));
        } else if name.ends_with(".md") {
            examples.extend(snippets(&origin, &text()));
        }
    }
    examples
}

/// Lists the files below a folder, without hidden folders and build output.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(folder)
        .expect("a readable folder")
        .flatten()
    {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_hidden = name.starts_with('.') && name != ".github";
        let is_generated = name == "target" || name == "node_modules";

        if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            paths.push(entry.path());
        } else if !is_hidden && !is_generated {
            paths.extend(files(&entry.path()));
        }
    }
    paths
}

/// The YAML blocks that begin with `# hooks.yaml` or `# hooks.yaml, under KEY:`. Each is added to
/// those before it.
fn snippets(origin: &str, markdown: &str) -> Vec<(String, Value)> {
    let mut file = base();
    let mut examples = Vec::new();
    let mut lines = markdown.lines().zip(1..);

    while let Some((_, number)) = lines.find(|(line, _)| line.trim() == "```yaml") {
        let block: Vec<&str> = lines
            .by_ref()
            .map(|(line, _)| line)
            .take_while(|line| line.trim() != "```")
            .collect();
        let Some(place) = block
            .first()
            .and_then(|line| line.trim().strip_prefix("# hooks.yaml"))
        else {
            continue;
        };

        let origin = format!("{origin}:{number}");
        let mut snippet =
            parse_yaml(&block.join("\n")).unwrap_or_else(|error| panic!("{origin}: {error}"));
        let parent = place
            .strip_prefix(", under ")
            .and_then(|rest| rest.split(':').next());
        if let Some(key) = parent {
            snippet = json!({key: snippet});
        }

        file = merge_snippet(file, snippet);
        examples.push((origin, file.clone()));
    }
    examples
}

/// Reads a configuration with its verifiers and subscriptions. Returns a text that differs between
/// two configurations only if they have different effects.
pub fn effect(file: &Value) -> Result<String, Vec<FieldError>> {
    let mut config = parse(file)?;
    let subscriptions = subscriptions(file, &mut config)?;

    let mut verifiers = Vec::new();
    for (name, source) in config.file_sources() {
        let compiled = Verifier::compile(&source.verification(&config)).map_err(|errors| {
            let within = |key| format!("sources.{name}.{key}");
            errors
                .into_iter()
                .map(|error| FieldError::new(within(error.key), error.message))
                .collect::<Vec<_>>()
        })?;
        verifiers.push(compiled.verifier);
    }

    // Remove what is stored as written. The verifiers and subscriptions show its effect.
    config.push.subscriptions = None;
    for setting in [
        &mut config.common.retention,
        &mut config.push.history,
        &mut config.push.backlog_limit,
        &mut config.inspector.audit_retention,
    ] {
        *setting = setting.value().into();
    }
    let mut sources = config.file_sources().clone();
    for source in sources.values_mut() {
        source.verifier = Value::Null;
        source.own_retention = None;
        source.ack = None;
        source.reject = None;
        source.default_skew = None;
        source.default_body_limit.get_or_insert(DEFAULT_BODY_LIMIT);
    }

    let parts: &[&dyn std::fmt::Debug] = &[
        &config.listen,
        &config.read_database_url,
        &config.public_url,
        &config.ingest_url,
        &config.trusted_proxies,
        &config.managed_sources,
        &config.retention,
        &config.warnings,
        &config.ingest,
        &config.subscribe,
        &config.inspector,
        &config.push,
        &sources,
        &verifiers,
        &subscriptions,
    ];
    Ok(format!("{parts:?}"))
}

/// Reads the subscriptions without the certificates and scripts, whose files do not exist.
fn subscriptions(
    file: &Value,
    config: &mut WholeConfig,
) -> Result<Vec<NewSubscription>, Vec<FieldError>> {
    declared::check(config, &config.push)?;

    let entries = config
        .push
        .subscriptions
        .iter_mut()
        .filter_map(Value::as_object_mut)
        .flat_map(Map::values_mut);
    for entry in entries.filter_map(Value::as_object_mut) {
        entry.retain(|key, _| key != "tls" && key != "transform_file");
    }

    declared::read(config, &config.push, Path::new(""), &|name| {
        variable(&file.to_string(), name)
    })
}

/// A value for every variable that has no default in `text`.
fn variable(text: &str, name: &str) -> Option<String> {
    if text.contains(&format!("${{{name}:-")) {
        None
    } else if name.ends_with("URL") {
        Some("https://example.com".to_owned())
    } else {
        Some(SECRET.to_owned())
    }
}

/// Parses a configuration, with stand-ins for its variables and secret files.
fn parse(file: &Value) -> Result<WholeConfig, Vec<FieldError>> {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in [
        ("secret", SECRET),
        ("public-key", PUBLIC_KEY),
        ("ed25519-key", ED25519_KEY),
        ("base64", SECRET.trim_start_matches("whsec_")),
        ("login", "user:password-of-an-example"),
    ] {
        std::fs::write(folder.path().join(name), text).expect("write a stand-in");
    }

    let mut file = file.clone();
    for source in file["sources"]
        .as_object_mut()
        .into_iter()
        .flat_map(Map::values_mut)
    {
        let stand_in = match source["verifier"].as_str() {
            Some("sendgrid") => "public-key",
            Some("telnyx") => "ed25519-key",
            Some("airtable") => "base64",
            Some("chargebee") => "login",
            _ => "secret",
        };
        if let Some(Value::String(path)) = source.get_mut("secret_file") {
            stand_in.clone_into(path);
        }
    }

    let text = file.to_string();
    config::parse(
        "hooks.yaml",
        &text,
        folder.path(),
        Service::Hooksctl,
        &|name| variable(&text, name),
    )
    .map_err(|error| error.errors.into_iter().map(|(_, error)| error).collect())
}
