//! Starts the relay, keeps it running, and stops it.

use super::config::ConfigFile;
use super::console::Console;
use super::feed::Feed;
use super::folder::Folder;
use super::orphans::ProcessRegistry;
use super::postgres::{Cluster, Consent};
use super::rejections::COUNT_INTERVAL;
use super::secrets::{Passwords, SUPERUSER, Tokens};
use super::services::{CommonSettings, Services};
use super::welcome::{Urls, Welcome};
use super::{database, lines, orphans, ports, secrets, services, welcome};
use crate::client::{Endpoint, ServiceKind};
use crate::discovery::{RENEWAL, URLS, sign_in_link};
use crate::forwarding::RenewalSecrets;
use crate::output::Hint;
use crate::platform::non_empty_variable;
use anyhow::{Context, Result};
use hooks_core::Secret;
use hooks_core::secrets::sealed::Keyring;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use url::Url;

/// How long to wait for the services. Each is ready only after it has connected to the database.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for the inspector's stream of new events to open.
const FEED_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to check `hooks.yaml` for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The relay that `dev` runs. Each part is stored here as soon as it exists, so that [`Dev::stop`]
/// can stop it at any time.
pub struct Dev {
    console: Console,
    config: PathBuf,
    base_port: u16,
    download: Consent,
    programs: PathBuf,
    folder: Arc<Folder>,
    cluster: Option<Cluster>,
    services: Option<Services>,
    /// Prints events as they arrive.
    feed: Option<JoinHandle<()>>,
    started: Instant,
}

impl Dev {
    /// Checks everything that can be checked before anything starts.
    pub fn prepare(
        config: PathBuf,
        base_port: u16,
        download: Consent,
        verbose: bool,
    ) -> Result<Self> {
        let started = Instant::now();
        let programs = services::program_folder()?;

        let parent = config.parent().unwrap_or(Path::new("/"));
        let folder = Arc::new(Folder::open(parent)?);
        // A killed `dev` leaves these files behind. Removing `urls` makes other commands wait for
        // the new addresses.
        folder.remove(URLS);
        folder.remove(RENEWAL);

        Ok(Self {
            console: Console::new(verbose),
            config,
            base_port,
            download,
            programs,
            folder,
            cluster: None,
            services: None,
            feed: None,
            started,
        })
    }

    /// Starts everything and keeps it running. Returns only with an error.
    pub async fn work(&mut self) -> Result<()> {
        orphans::stop(&self.folder, self.console).await;

        let mut file = ConfigFile::open(&self.config, &self.folder)?;
        if file.is_new {
            self.console
                .show_step(&format!("created {}", file.path().display()));
        }
        ports::check(self.base_port)?;

        for source in file.sources() {
            self.console.lines.lock().fit_source(&source);
        }

        let tokens = Tokens::load_or_create(&self.folder)?;
        let admin_url = self.start_database().await?;
        database::store_tokens(&admin_url, &tokens, &file.sources()).await?;

        self.share_renewal_secrets(&file);
        self.start_services(&admin_url, &file)?;
        self.welcome(&file, &tokens, &admin_url).await?;
        self.warn_about_secrets(&file);

        let mut connection = None;
        loop {
            self.wait_for_next_check().await?;
            lines::print_rejection_counts(self.console, Instant::now().into_std());
            self.apply_changes(&mut file, &admin_url, &tokens).await;
            if let Err(error) = database::follow_sources(&mut connection, &admin_url, &tokens).await
            {
                log::debug!("the tokens keep their scopes until the next check: {error:#}");
            }
        }
    }

    /// Starts the database, or uses `HOOKS_DATABASE_URL`, and migrates the schema. Returns the
    /// database URL with which it has migrated.
    async fn start_database(&mut self) -> Result<Secret> {
        if let Some(url) = non_empty_variable("HOOKS_DATABASE_URL") {
            self.console
                .show_step("using the database of HOOKS_DATABASE_URL");
            let url = Secret::from(url);
            database::migrate(&url, None, self.console)
                .await
                .context("HOOKS_DATABASE_URL")?;
            return Ok(url);
        }

        let passwords = Passwords::load_or_create(&self.folder)?;
        let cluster = Cluster::new(
            self.folder.path(),
            passwords.clone(),
            self.download,
            self.console,
        )?;
        let cluster = self.cluster.insert(cluster);
        cluster.start().await?;

        let url = cluster.url(SUPERUSER)?;
        database::migrate(&url, Some(&passwords), self.console).await?;
        Ok(url)
    }

    /// Returns a role's database URL. With `HOOKS_DATABASE_URL`, all roles use that one URL.
    fn database_url(&self, role: &str, admin_url: &Secret) -> Result<Secret> {
        match &self.cluster {
            Some(cluster) => cluster.url(role),
            None => Ok(admin_url.clone()),
        }
    }

    fn start_services(&mut self, admin_url: &Secret, file: &ConfigFile) -> Result<()> {
        let url_for = |role: &str| self.database_url(role, admin_url);
        let secret_keys = self.secret_keys()?;
        let common = CommonSettings {
            config: self.config.clone(),
            folder: self.config.parent().unwrap_or(Path::new("/")).to_owned(),
            hooks_folder_path: self.folder.path().display().to_string(),
            base_port: self.base_port,
            secret_keys,
            maintenance_url: url_for("maintenance")?,
            drain: file.config.push.drain,
            verbose: self.console.is_verbose(),
        };

        let registry = ProcessRegistry::new(self.folder.clone());
        let services = Services::start(&self.programs, &common, url_for, &registry, self.console)?;
        self.services = Some(services);
        Ok(())
    }

    /// Waits until all services are ready, then prints the addresses.
    async fn welcome(
        &mut self,
        file: &ConfigFile,
        tokens: &Tokens,
        admin_url: &Secret,
    ) -> Result<()> {
        let Some(services) = &self.services else {
            return Ok(());
        };

        self.console.show_step("waiting for the services");
        let late_services = services.until_ready(READY_TIMEOUT).await;
        let urls = Urls::new(services, self.cluster.as_ref().map(Cluster::port));
        let postgresql = database::major_version(admin_url).await?;

        // Connect before anybody knows the addresses, so that the first event appears, too.
        let feed = self.open_feed(&urls.inspector, tokens).await;
        self.folder.write(URLS, &urls.to_file(admin_url))?;

        let browser_url = sign_in_link(self.folder.path(), &urls.inspector)?
            .unwrap_or_else(|| urls.inspector.clone());
        let welcome = Welcome {
            urls: &urls,
            file,
            took: self.started.elapsed(),
            late_services: &late_services,
            postgresql,
            browser_url: &browser_url,
        };

        welcome::show(self.console, &welcome);
        self.feed = feed.map(|feed| tokio::spawn(feed.run(self.console)));
        Ok(())
    }

    async fn open_feed(&self, inspector_url: &str, tokens: &Tokens) -> Option<Feed> {
        if self.console.is_verbose() {
            return None;
        }

        let base = Url::parse(inspector_url).ok()?;
        let inspector =
            Endpoint::new(ServiceKind::Inspector, base, Some(tokens.admin.clone())).ok()?;

        match timeout(FEED_TIMEOUT, Feed::open(inspector.into())).await {
            Ok(Ok(feed)) => Some(feed),
            failure => {
                log::debug!("events are not shown: {failure:?}");
                self.console
                    .warn("events are not shown here, because the inspector does not respond");
                None
            }
        }
    }

    /// Returns when it is time to check the configuration. Restarts the database if it has ended.
    async fn wait_for_next_check(&mut self) -> Result<()> {
        let Some(cluster) = &mut self.cluster else {
            sleep(POLL_INTERVAL).await;
            return Ok(());
        };

        tokio::select! {
            () = sleep(POLL_INTERVAL) => return Ok(()),
            () = cluster.wait_for_exit() => {}
        }

        self.console.warn("PostgreSQL ended; starting it again");
        cluster.restart().await
    }

    /// Applies a changed `hooks.yaml`. If it is invalid, prints the error and changes nothing.
    async fn apply_changes(&self, file: &mut ConfigFile, admin_url: &Secret, tokens: &Tokens) {
        let change = match file.reload_if_changed() {
            Ok(Some(change)) => change,
            Ok(None) => return,
            Err(error) => {
                let warning = format!("{error:#}\nThe services keep their configuration.");
                self.console.warn(&warning);
                return;
            }
        };

        self.share_renewal_secrets(file);
        if let Err(error) = database::store_tokens(admin_url, tokens, &file.sources()).await {
            self.console
                .warn(&format!("the listener token keeps its scopes: {error:#}"));
        }

        self.console
            .info("the configuration has changed and applies now");
        self.warn_about_secrets(file);

        if let Some(services) = &self.services {
            services.reload(change, file.config.push.drain).await;
        }
    }

    /// Saves the sources' secrets in `.hooks`, so that other commands can renew signatures.
    fn share_renewal_secrets(&self, file: &ConfigFile) {
        if let Err(error) = self.write_renewal_secrets(file) {
            // The earlier secrets may no longer be valid.
            self.folder.remove(RENEWAL);
            self.console
                .warn(&format!("replays keep their old signatures: {error:#}"));
        }
    }

    fn write_renewal_secrets(&self, file: &ConfigFile) -> Result<()> {
        let keys = Keyring::parse(&self.secret_keys()?).map_err(anyhow::Error::msg)?;
        let renewal_secrets = serde_json::to_string(&RenewalSecrets::new(&file.config, &keys))?;
        self.folder.write(RENEWAL, &renewal_secrets)
    }

    fn secret_keys(&self) -> Result<Secret> {
        match non_empty_variable("HOOKS_SECRET_KEYS") {
            Some(keys) => Ok(Secret::from(keys)),
            None => secrets::secret_keys(&self.folder),
        }
    }

    fn warn_about_secrets(&self, file: &ConfigFile) {
        for warning in file.mistaken_secrets() {
            self.console.warn(&warning);
        }
    }

    /// Stops the services first, then the database. The data stays.
    pub async fn stop(&mut self) {
        self.folder.remove(URLS);
        self.folder.remove(RENEWAL);
        if let Some(feed) = self.feed.take() {
            feed.abort();
        }

        // These are the last counts, so they can't wait until they are due.
        lines::print_rejection_counts(self.console, Instant::now().into_std() + COUNT_INTERVAL);

        if let Some(services) = self.services.take() {
            if !self.console.is_verbose() {
                self.console.line("");
            }
            self.console
                .info("stopping; press Ctrl-C again to leave at once");
            services.stop().await;
        }

        if let Some(cluster) = &mut self.cluster {
            cluster.stop().await;
            self.console.show_step("stopped");
        }
        self.cluster = None;
        self.console.clear();
    }

    /// Warns that `dev` exits without stopping anything, and that the next `dev` will clean up.
    pub fn abandon(&self) {
        let dev = Hint::dev("");
        self.console.warn(&format!(
            "left at once; the next `{dev}` in this folder stops what still runs"
        ));
    }
}
