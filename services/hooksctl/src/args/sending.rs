//! The options that `forward`, `replay`, `send` and `mcp` share.

use super::{Global, sign_with, value};
use crate::client::Endpoint;
use crate::client::definition::Definition;
use crate::client::receiver::{TargetClient, TargetUrl, Trust};
use crate::client::signing;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::forwarding::suggestion::{ReplayOptions, SignWith};
use crate::forwarding::{
    AttemptPrinter, CheckedScript, Forwarder, Renewal, RetryRule, RetryingSender, unchanged_plan,
};
use crate::output::{Screen, printable, quoted, stdout_is_terminal};
use anyhow::Result;
use hooks_core::{FieldError, Secret};
use hooks_filter::Filter;
use hooks_input::duration;
use hooks_outgoing::script::Runner;
use hooks_outgoing::{RequestPlan, Signing};
use hooks_push_api::settings::NewSubscription;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The default of `--attempt-timeout`, which a suggested command need not repeat.
const DEFAULT_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(30);
const MIN_ATTEMPT_TIMEOUT: Duration = Duration::from_millis(10);

/// How to send: the same for `forward`, `replay`, `send` and `mcp`.
#[derive(clap::Args, derive_more::Debug)]
pub struct SendOptions {
    /// Sign again: auto, or SCHEME:SECRET
    ///
    /// `auto` takes scheme and secret from the hooks.yaml in this folder, or for a managed source
    /// from the database of `hooksctl dev`. Otherwise give a preset such as stripe and a secret:
    /// SCHEME:@FILE, SCHEME:env:NAME, or SCHEME:SECRET, which others on this machine can see.
    #[arg(long, value_name = "HOW", requires = "to")]
    #[debug(skip)]
    sign_with: Option<String>,
    /// Add a header: 'Name: VALUE'
    ///
    /// VALUE is @FILE, env:NAME, or a text, which others on this machine can see. Repeat the option
    /// for more headers.
    #[arg(long, value_name = "HEADER", requires = "to")]
    #[debug(skip)]
    header: Vec<String>,
    /// Append the event's path and query to the URL
    #[arg(long, requires = "to", hide_short_help = true)]
    preserve_path: bool,
    /// Change each request with this JavaScript
    ///
    /// The rules are those of a subscription. If the script fails, nothing is sent. Its output
    /// is never signed with the source's secret, so `--sign-with auto` is an error.
    #[arg(long, value_name = "FILE", requires = "to")]
    transform: Option<PathBuf>,
    /// Also send X-Forwarded-For and other headers of the relay's proxies
    #[arg(long, hide_short_help = true)]
    keep_proxy_headers: bool,
    /// Skip an event after this many failed attempts
    ///
    /// By default, an event is skipped after three attempts within 10 seconds; 0 retries forever.
    /// `send` and `replay --file` make one attempt by default. This only applies to 5xx responses
    /// and closed connections.
    #[arg(long, value_name = "N", requires = "to")]
    max_attempts: Option<u32>,
    /// Time limit for a response
    #[arg(
        long,
        value_parser = parse_attempt_timeout,
        default_value = "30s",
        value_name = "DURATION",
        requires = "to",
        hide_short_help = true
    )]
    attempt_timeout: Duration,
    /// Trust the certificates in this PEM file
    ///
    /// Self-signed certificates are accepted, too.
    #[arg(long, value_name = "FILE", requires = "to")]
    cacert: Option<PathBuf>,
    /// Trust any certificate of a local address
    ///
    /// Works only for loopback and private addresses.
    #[arg(
        long,
        conflicts_with = "cacert",
        requires = "to",
        hide_short_help = true
    )]
    insecure: bool,
}

impl SendOptions {
    /// Builds the forwarder. Doing so validates all options before the first request is sent.
    /// `endpoint` is the service from which the events come.
    pub async fn forwarder(
        &self,
        endpoint: &Endpoint,
        to: &str,
        source: &str,
    ) -> Result<Forwarder> {
        let target = TargetUrl::parse(to)?;
        let script = match &self.transform {
            Some(file) => {
                self.check_secret_for_script(source).await?;
                Some(read_script(file).await?)
            }
            None => None,
        };
        let signing = match &self.sign_with {
            Some(text) => Some(sign_with::parse(text, source).await?),
            None => None,
        };

        let mut forwarder = self.assemble(target, script, signing)?;
        if self.keeps_provider_signature() {
            forwarder.renewal = Renewal::new(endpoint, source);
        }
        Ok(forwarder)
    }

    /// Whether requests keep the provider's signature. `--sign-with` replaces that signature, and
    /// `--transform` can change the signed content.
    fn keeps_provider_signature(&self) -> bool {
        self.sign_with.is_none() && self.transform.is_none()
    }

    /// Returns the secrets of `--sign-with`. The option must already have been validated.
    pub async fn signing_secrets(&self, source: &str) -> Vec<Secret> {
        match &self.sign_with {
            Some(text) => sign_with::secrets(text, source).await,
            None => Vec::new(),
        }
    }

    /// Reads `--sign-with` for events that do not come from a relay.
    ///
    /// `auto` is an error, because an untrusted file could then choose which source's secret signs
    /// its events.
    pub fn explicit_signing(&self) -> Result<Option<Signing>> {
        match self.sign_with.as_deref() {
            None => Ok(None),
            Some(sign_with::AUTO) => Err(CommandError::usage(
                "--sign-with auto works only for events in a relay. Name the scheme and the \
                 secret, such as --sign-with stripe:env:NAME",
            )
            .into()),
            Some(text) => sign_with::parse_scheme_and_secret(text).map(Some),
        }
    }

    /// Builds a sender that uses no server, database or `hooks.yaml`.
    pub async fn standalone_sender(
        &self,
        global: &Global,
        to: &str,
        signing: Option<Signing>,
    ) -> Result<RetryingSender> {
        let target = TargetUrl::parse(to)?;
        let script = match &self.transform {
            Some(file) => Some(read_script(file).await?),
            None => None,
        };

        Ok(RetryingSender {
            forwarder: self.assemble(target, script, signing)?,
            report: AttemptPrinter::without_source(Screen::plain(global.json)),
            // Don't retry by default, because a retry would hide that the handler failed once.
            rule: match self.max_attempts {
                Some(_) => self.rule(),
                None => RetryRule::ONCE,
            },
        })
    }

    fn assemble(
        &self,
        target: TargetUrl,
        script: Option<CheckedScript>,
        signing: Option<Signing>,
    ) -> Result<Forwarder> {
        let headers = self.headers(&target)?;
        let trust = match &self.cacert {
            Some(file) => Trust::File(file.clone()),
            None if self.insecure => Trust::AnyLocal,
            None => Trust::System,
        };

        let plan = RequestPlan {
            preserve_path: self.preserve_path,
            keep_proxy_headers: self.keep_proxy_headers,
            headers,
            signing,
            ..unchanged_plan(&target)
        };
        let client = TargetClient::new(target, self.attempt_timeout, &trust)?;
        Ok(Forwarder::new(client, plan, script))
    }

    /// Reads `--header`, and validates the headers by the same rules as a subscription's.
    fn headers(&self, target: &TargetUrl) -> Result<Vec<(String, Secret)>, CommandError> {
        let headers = value::headers(&self.header)?;

        let mut settings = NewSubscription::new("forward", "", target.url().as_str()).settings;
        settings.headers = Some(headers.clone());
        if let Some(error) = settings.errors().first() {
            return Err(CommandError::usage(format!("--header: {error}")));
        }

        Ok(headers
            .into_iter()
            .map(|(name, value)| (name, value.expose().into()))
            .collect())
    }

    /// Fails if a script's output would be signed with the source's secret.
    async fn check_secret_for_script(&self, source: &str) -> Result<()> {
        // Without a local hooks.yaml or the database, the source's secret is unknown.
        let definition = match Definition::find(&signing::config_file(), source).await {
            // An outage must not switch off the check below.
            Err(error) if error.is_exit(Exit::Unreachable) => return Err(error),
            result => result.ok().flatten(),
        };
        let source_config = definition.as_ref().map(|definition| &definition.source);
        if let Some(option) = &self.sign_with {
            sign_with::check_for_script(option, source_config)?;
        }
        Ok(())
    }

    /// Returns the rule for when to retry an event and when to skip it.
    pub fn rule(&self) -> RetryRule {
        RetryRule {
            max_attempts: self.max_attempts,
        }
    }

    /// Returns the options that a suggested `replay` command needs to send events the same way.
    pub async fn replay_options(
        &self,
        global: &Global,
        source: &str,
        target: &TargetUrl,
        filter: Option<&Filter>,
    ) -> ReplayOptions {
        // The query may contain a credential, so it is printed only to a terminal, where the
        // command that the user typed already shows it.
        let to = match target.url().query() {
            Some(_) if !stdout_is_terminal() => format!("{}?QUERY", target.display_url()),
            _ => target.url().to_string(),
        };
        let mut options = vec!["--to".to_owned(), quoted(&to)];
        let mut add = |name: &str, value: &str| options.extend([name.to_owned(), quoted(value)]);

        if let Some(filter) = filter {
            add("--where", filter.as_str());
        }

        if let Some(text) = &self.sign_with {
            add("--sign-with", &sign_with::suggested_value(text));
        }

        for header in &self.header {
            add("--header", &value::suggested_header(header));
        }
        if let Some(file) = &self.transform {
            add("--transform", &file.display().to_string());
        }
        if let Some(file) = &self.cacert {
            add("--cacert", &file.display().to_string());
        }
        if self.attempt_timeout != DEFAULT_ATTEMPT_TIMEOUT {
            let timeout = format!("{}ms", self.attempt_timeout.as_millis());
            add("--attempt-timeout", &timeout);
        }
        if let Some(server) = &global.server
            && !is_in_environment(server)
        {
            add("--server", server);
        }

        if self.preserve_path {
            options.push("--preserve-path".to_owned());
        }
        if self.insecure {
            options.push("--insecure".to_owned());
        }

        ReplayOptions {
            text: options.join(" "),
            sign_with: self.suggested_signing(source).await,
        }
    }

    /// Returns the `--sign-with` that a suggested command can add, or `None` if these options
    /// already sign or transform the events.
    async fn suggested_signing(&self, source: &str) -> Option<SignWith> {
        if !self.keeps_provider_signature() {
            return None;
        }

        match sign_with::parse(sign_with::AUTO, source).await {
            Ok(_) => Some(SignWith::Auto),
            Err(_) => Some(SignWith::Variable),
        }
    }
}

/// Reads and checks the script of `--transform`.
async fn read_script(file: &Path) -> Result<CheckedScript> {
    let runner = Runner::new();
    let text = value::file("--transform", file)?;
    runner.check(&text).await.map_err(|error| {
        CommandError::usage(printable(&format!(
            "--transform {}: {error}",
            file.display()
        )))
    })?;

    Ok(CheckedScript { runner, text })
}

fn is_in_environment(server: &str) -> bool {
    std::env::var("HOOKS_SERVER").is_ok_and(|value| value == server)
}

fn parse_attempt_timeout(text: &str) -> Result<Duration, FieldError> {
    let timeout = duration::parse(text)?;
    if timeout < MIN_ATTEMPT_TIMEOUT {
        return Err("must be at least 10ms".into());
    }
    Ok(timeout)
}
