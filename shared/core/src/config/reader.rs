//! Reads the top-level keys of the configuration file.

use super::table::{ConfigTable, ErrorCollector};
use super::{
    Config, DedupeWindow, ListenSetting, Retention, RetentionSetting, Service, Source, source,
};
use crate::Secret;
use hooks_input::url::absolute_url;
use ipnet::IpNet;
use std::collections::BTreeMap;
use std::path::PathBuf;

pub(super) struct TopLevelReader<'a> {
    pub service: Service,
    /// The folder against which relative paths are resolved.
    pub folder: PathBuf,
    pub errors: &'a ErrorCollector,
}

impl TopLevelReader<'_> {
    pub fn read(&self, root: &ConfigTable<'_>) -> Config {
        root.reject_unquoted_secrets("sources");

        let database_url = self.database_url(root);
        let listen = listen(root);
        let read_database_url = self.read_database_url(root);
        let retention =
            RetentionSetting::read(root, Retention::KEY, Retention::SHORTEST).unwrap_or_default();
        let defaults = source::SourceDefaults {
            body_size_limit: root.size("body_size_limit"),
            dedupe_window: root.parsed("dedupe_window", DedupeWindow::parse),
            skew_window: root.duration("skew_window").filter(|skew| !skew.is_zero()),
            retention: retention.value(),
        };
        let public_url = root.parsed("public_url", absolute_url);
        let ingest_url = root.parsed("ingest_url", absolute_url);
        let trusted_proxies = networks(root, "trusted_proxies");
        let sources = self.sources(root, &defaults);
        let managed_sources = root.flag("managed_sources").unwrap_or(true);

        let warnings = warnings(&sources);
        Config {
            database_url,
            listen,
            read_database_url,
            ingest_url: ingest_url.or_else(|| public_url.clone()),
            public_url,
            trusted_proxies,
            sources,
            managed_sources,
            retention,
            hash: String::new(),
            warnings,
            service: self.service,
            source_defaults: defaults,
        }
    }

    /// The primary's URL. In order of precedence: the service's own variable, the key in the file,
    /// `HOOKS_DATABASE_URL`.
    fn database_url(&self, root: &ConfigTable<'_>) -> Secret {
        root.skip(&["database_url"]);

        let service_variable = self.service.database_variable();
        if let Some(name) = service_variable
            && let Some(url) = non_empty_variable(root, name)
        {
            return url.into();
        }
        if root.has("database_url") && self.service != Service::HooksctlWithoutSecrets {
            return root.text("database_url").unwrap_or_default().into();
        }
        if let Some(url) = non_empty_variable(root, "HOOKS_DATABASE_URL") {
            return url.into();
        }

        // Only hooksctl has no variable of its own, and it can work without a database.
        if let Some(name) = service_variable {
            let message = format!(
                "is missing: set it, or set the environment variable {name} or HOOKS_DATABASE_URL"
            );
            root.reject("database_url", message);
        }
        Secret::default()
    }

    /// The standby's URL. In order of precedence: the service's own variable, the key in the file.
    fn read_database_url(&self, root: &ConfigTable<'_>) -> Option<Secret> {
        root.skip(&["read_database_url"]);

        let service_variable = self.service.read_database_variable()?;
        non_empty_variable(root, service_variable)
            .or_else(|| root.text("read_database_url"))
            .filter(|url| !url.is_empty())
            .map(Secret::from)
    }

    fn sources(
        &self,
        root: &ConfigTable<'_>,
        defaults: &source::SourceDefaults,
    ) -> BTreeMap<String, Source> {
        let Some(value) = root.raw("sources") else {
            return BTreeMap::new();
        };
        let Some(entries) = value.as_object() else {
            let message = format!(
                "must be a mapping from source names to their settings, not {}",
                hooks_input::type_name(value)
            );
            root.reject("sources", message);
            return BTreeMap::new();
        };

        let mut sources = BTreeMap::new();
        for (name, settings) in entries {
            let path = format!("sources.{name}");
            if let Err(message) = source::check_name(name) {
                self.errors.add(path, message);
                continue;
            }

            let table = ConfigTable::new(path, Some(settings), root.env(), self.errors);
            let reader = source::SourceReader {
                name,
                defaults,
                folder: &self.folder,
                with_secrets: self.service.needs_secrets(),
                with_recovery_credential: self.service == Service::Ingest,
            };
            sources.insert(name.clone(), reader.read(table));
        }
        sources
    }
}

fn non_empty_variable(root: &ConfigTable<'_>, name: &str) -> Option<String> {
    let env = root.env();
    env(name).filter(|value| !value.is_empty())
}

fn listen(root: &ConfigTable<'_>) -> ListenSetting {
    match root.text("listen_database_url").as_deref() {
        None | Some("") => ListenSetting::Same,
        Some("off") => ListenSetting::Off,
        Some(url) => ListenSetting::Url(Secret::from(url)),
    }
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

/// Reads a list of IP addresses and ranges.
fn networks(table: &ConfigTable<'_>, key: &'static str) -> Vec<IpNet> {
    let mut networks = Vec::new();
    for (index, text) in table.texts(key).unwrap_or_default().into_iter().enumerate() {
        let parsed = text
            .parse::<IpNet>()
            .or_else(|_| text.parse::<std::net::IpAddr>().map(IpNet::from));
        match parsed {
            Ok(net) => networks.push(net),
            Err(_) => table.reject(
                &format!("{key}[{index}]"),
                format!("`{text}` is not an IP address or range: use one such as 10.0.0.0/8"),
            ),
        }
    }
    networks
}
