//! The top-level keys of hooks.yaml.

use super::source::SourceDefaults;
use super::source_keys::{SourceKeys, SourceReader};
use super::{
    Config, DedupeWindow, ListenSetting, RetentionSetting, Sections, Service, Source, check_name,
};
use crate::{FieldError, Secret};
use hooks_input::settings::{HttpUrl, Reader, Size, Span, Written, default};
use ipnet::IpNet;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// # Top level
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-read-by" = ["ingest", "subscribe", "push-worker", "inspector"]))]
pub struct TopLevelKeys {
    /// One entry for each provider or application that sends events. It overrides a managed source
    /// of the same name.
    #[serde(default)]
    #[schemars(extend("x-reload" = true))]
    #[schemars(extend("propertyNames" = {"pattern": "^[a-z0-9][a-z0-9_-]{0,62}$"}))]
    sources: Written<BTreeMap<String, SourceKeys>>,

    /// Whether administrators can create [managed sources](../guides/connect-a-provider.md), which
    /// the database stores. With `false`, the existing ones get 404 and keep their events.
    #[serde(default = "default::yes")]
    #[schemars(extend("x-reload" = true))]
    managed_sources: bool,

    /// The address at which you open the console, such as `https://hooks.example.com`. Invitations
    /// and alerts link to it, and the inspector accepts its host.
    #[serde(with = "HttpUrl", default)]
    #[schemars(extend("x-reload" = true, "x-read-by" = ["ingest", "push-worker", "inspector"]))]
    public_url: Option<String>,

    /// The address at which providers reach ingest, if it has its own, such as a tunnel's. The
    /// addresses of sources begin with it, and some schemes sign it.
    #[serde(with = "HttpUrl", default)]
    #[schemars(extend("x-otherwise" = "`public_url`"))]
    #[schemars(extend("x-reload" = true, "x-read-by" = ["ingest", "inspector"]))]
    ingest_url: Option<String>,

    /// How long events are [stored](../operate/retention.md), at least `60s`. It applies to
    /// `hooks.system` and to every source without its own.
    #[serde(default)]
    #[schemars(extend("x-reload" = true, "x-read-by" = ["ingest", "push-worker"]))]
    retention: RetentionSetting,

    /// How long a repeated request counts as a
    /// [duplicate](../concepts/guarantees.md#providers-retries), from `1s` to `72h`.
    #[schemars(extend("x-otherwise" = "`72h`, or `24h` for an `Idempotency-Key`"))]
    #[schemars(extend("x-reload" = true, "x-read-by" = ["ingest"]))]
    dedupe_window: Option<DedupeWindow>,

    /// How far a signed timestamp may differ from the clock, unless the scheme has its own limit.
    /// `0` selects the default; it does not disable the check.
    #[serde(with = "Span::<0>", default)]
    #[schemars(extend("default" = "5m"))]
    #[schemars(extend("x-reload" = true, "x-read-by" = ["ingest", "subscribe"]))]
    skew_window: Option<Duration>,

    /// Larger requests get 413. If a preset has a limit, too, the larger one applies.
    #[serde(with = "Size::<0>", default)]
    #[schemars(extend("default" = "25MiB", "x-reload" = true, "x-read-by" = ["ingest"]))]
    body_size_limit: Option<u64>,

    /// The addresses or ranges of your proxies, such as `10.0.0.0/8`. `X-Forwarded-For` counts only
    /// from them.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    #[schemars(extend("default" = [], "x-read-by" = ["ingest", "subscribe", "inspector"]))]
    trusted_proxies: Vec<Network>,

    /// The URL of PostgreSQL. A service's own variable, such as `HOOKS_INGEST_DATABASE_URL`,
    /// overrides it.
    #[serde(default)]
    #[schemars(extend("x-otherwise" = "`HOOKS_DATABASE_URL`", "x-reload" = false))]
    database_url: Written<String>,

    /// A direct connection for `LISTEN` and session locks, if `database_url` leads to a transaction
    /// pooler. With `off`, the services poll instead of listening.
    #[serde(default)]
    #[schemars(extend("x-otherwise" = "`database_url`", "x-level" = "advanced"))]
    #[schemars(extend("x-reload" = false))]
    listen_database_url: ListenSetting,

    /// A streaming standby that serves stored events. `HOOKS_SUBSCRIBE_READ_DATABASE_URL` and
    /// `HOOKS_INSPECTOR_READ_DATABASE_URL` override it.
    #[serde(default)]
    #[schemars(extend("x-level" = "advanced", "x-read-by" = ["subscribe", "inspector"]))]
    read_database_url: Written<String>,

    // The services read their sections themselves, with `Sections::read`.
    /// Delivery to your URLs.
    #[serde(default)]
    #[schemars(with = "Value", extend("x-read-by" = ["push-worker", "inspector"]))]
    pub push: IgnoredAny,

    /// Tuning of ingest.
    #[serde(default)]
    #[schemars(with = "Value", extend("x-level" = "advanced", "x-read-by" = ["ingest"]))]
    pub ingest: IgnoredAny,

    /// Event streams.
    #[serde(default)]
    #[schemars(with = "Value", extend("x-read-by" = ["subscribe"]))]
    pub subscribe: IgnoredAny,

    /// The console and the API.
    #[serde(default)]
    #[schemars(with = "Value", extend("x-read-by" = ["inspector"]))]
    pub inspector: IgnoredAny,
}

/// Reads the top-level keys and the sources. A relative `secret_file` starts in `folder`.
pub(super) fn read(file: &mut Sections<'_>, folder: &Path, hash: String) -> Config {
    let (keys, errors) = file.reader.read_all::<TopLevelKeys>(file.written);
    file.errors.extend(errors);

    let database_url = keys.database_url(file.service, file.reader);
    let read_database_url = keys.read_database_url(file.service, file.reader);
    file.report("database_url", database_url.clone().err());
    file.report("read_database_url", read_database_url.clone().err());

    let defaults = SourceDefaults {
        body_size_limit: keys.body_size_limit,
        dedupe_window: keys.dedupe_window,
        skew_window: keys.skew_window.filter(|skew| !skew.is_zero()),
        retention: keys.retention.value(),
    };
    let source_reader = SourceReader {
        reader: file.reader,
        defaults: &defaults,
        folder,
        with_secrets: file.service.needs_secrets(),
        with_recovery_credential: file.service == Service::Ingest,
    };
    let sources = read_sources(file, &source_reader, &keys.sources.value);

    Config {
        database_url: database_url.unwrap_or_default(),
        listen: keys.listen_database_url,
        read_database_url: read_database_url.unwrap_or_default(),
        ingest_url: keys.ingest_url.or_else(|| keys.public_url.clone()),
        public_url: keys.public_url,
        trusted_proxies: keys.trusted_proxies.iter().map(|net| net.0).collect(),
        warnings: warnings(&sources),
        sources,
        managed_sources: keys.managed_sources,
        retention: keys.retention,
        hash,
        service: file.service,
        source_defaults: defaults,
    }
}

impl TopLevelKeys {
    /// The primary's URL. In order of precedence: the service's own variable, the key in the file,
    /// `HOOKS_DATABASE_URL`.
    fn database_url(&self, service: Service, reader: Reader<'_>) -> Result<Secret, FieldError> {
        let own_variable = service.database_variable();
        if let Some(url) = own_variable.and_then(|name| reader.variable(name)) {
            return Ok(url.into());
        }
        if service != Service::HooksctlWithoutSecrets
            && let Some(url) = self.database_url.read(reader, "")?
        {
            return Ok(url.into());
        }
        if let Some(url) = reader.variable("HOOKS_DATABASE_URL") {
            return Ok(url.into());
        }

        // Only hooksctl has no variable of its own, and it can work without a database.
        let Some(name) = own_variable else {
            return Ok(Secret::default());
        };
        let message = format!(
            "is missing: set it, or set the environment variable {name} or HOOKS_DATABASE_URL"
        );
        Err(message.into())
    }

    /// The standby's URL. In order of precedence: the service's own variable, the key in the file.
    fn read_database_url(
        &self,
        service: Service,
        reader: Reader<'_>,
    ) -> Result<Option<Secret>, FieldError> {
        let Some(own_variable) = service.read_database_variable() else {
            return Ok(None);
        };
        if let Some(url) = reader.variable(own_variable) {
            return Ok(Some(url.into()));
        }

        let url = self.read_database_url.read(reader, "")?;
        Ok(url.filter(|url| !url.is_empty()).map(Secret::from))
    }
}

fn read_sources(
    file: &mut Sections<'_>,
    reader: &SourceReader<'_>,
    written: &Value,
) -> BTreeMap<String, Source> {
    file.report_unquoted_secrets("sources", written);
    if !written.is_null() && !written.is_object() {
        let message = format!(
            "must be a mapping from source names to their settings, not {}",
            hooks_input::type_name(written)
        );
        file.report("sources", [message.into()]);
    }

    let mut sources = BTreeMap::new();
    for (name, settings) in written.as_object().into_iter().flatten() {
        let source = check_name(name)
            .map_err(|error| vec![error])
            .and_then(|()| reader.read(name, settings));
        match source {
            Ok(source) => {
                sources.insert(name.clone(), source);
            }
            Err(errors) => file.report(&format!("sources.{name}"), errors),
        }
    }
    sources
}

fn warnings(sources: &BTreeMap<String, Source>) -> Vec<String> {
    sources
        .values()
        .filter(|source| source.skew_window_is_zero)
        .map(|source| {
            format!(
                "sources.{}.skew_window: 0 does not disable the check, so the default applies",
                source.name
            )
        })
        .collect()
}

/// An IP address or a range.
#[derive(Debug, Deserialize)]
#[serde(try_from = "String")]
struct Network(IpNet);

impl TryFrom<String> for Network {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
            .or_else(|_| text.parse::<IpAddr>().map(IpNet::from))
            .map(Self)
            .map_err(|_| {
                format!("`{text}` is not an IP address or range: use one such as 10.0.0.0/8")
            })
    }
}
