//! The options for credentials, certificates and the script.

use crate::args::value;
use crate::error::CommandError;
use hooks_inspector_api::push::SettingsChange;
use hooks_push_api::encrypted::{BasicAuth, OAuth2, Tls};
use std::path::{Path, PathBuf};

/// How to reach the receiver. The values are parsed here, because clap's errors would repeat them.
#[derive(Default, clap::Args, derive_more::Debug)]
#[debug("Destination")]
pub struct DestinationOptions {
    /// Add a header: 'Name: VALUE'
    ///
    /// VALUE is @FILE, env:NAME, or a text, which others on this machine can see. Repeat the option
    /// for more headers. `subscriptions update` keeps the headers with other names.
    #[arg(long, value_name = "HEADER")]
    header: Vec<String>,
    /// Send a username and a password
    ///
    /// VALUE is the password, as for --header.
    #[arg(long, value_name = "USER:VALUE")]
    basic_auth: Option<String>,
    /// Send an OAuth2 token, from client credentials in JSON
    ///
    /// The JSON has token_url, client_id and client_secret, and optionally scopes, params and
    /// client_auth (basic or body). It can also come from env:NAME.
    #[arg(long, value_name = "@FILE", hide_short_help = true)]
    oauth2: Option<String>,
    /// Trust only the certificates in this PEM file
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    cacert: Option<PathBuf>,
    /// Client certificate, as a PEM file that may also hold its key
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    cert: Option<PathBuf>,
    /// Private key of --cert, as a PEM file
    #[arg(
        long,
        value_name = "FILE",
        allow_hyphen_values = true,
        hide_short_help = true
    )]
    key: Option<PathBuf>,
    /// Change each request with this JavaScript
    ///
    /// `hooksctl subscriptions preview` shows what a script does with stored events.
    #[arg(long, value_name = "FILE")]
    transform: Option<PathBuf>,
}

impl DestinationOptions {
    /// Turns these options into a change, reading any files and variables that they name.
    pub fn read(&self) -> Result<SettingsChange, CommandError> {
        let key = read_file("--key", self.key.as_deref())?;
        let ca = read_file("--cacert", self.cacert.as_deref())?;
        let cert = read_file("--cert", self.cert.as_deref())?;
        let tls = Tls::new(ca, cert, key.map(Into::into));
        let headers = value::headers(&self.header)?;

        let mut change = SettingsChange::default();
        if tls != Tls::default() {
            change.tls = Some(Some(tls));
        }
        if !headers.is_empty() {
            change.headers = Some(Some(headers));
        }
        if let Some(text) = &self.basic_auth {
            change.basic_auth = Some(Some(basic_auth(text)?));
        }
        if let Some(text) = &self.oauth2 {
            change.oauth2 = Some(Some(oauth2(text)?));
        }
        if let Some(path) = &self.transform {
            change.transform = Some(Some(value::file("--transform", path)?));
        }
        Ok(change)
    }
}

fn read_file(option: &str, path: Option<&Path>) -> Result<Option<String>, CommandError> {
    path.map(|path| value::file(option, path)).transpose()
}

fn basic_auth(text: &str) -> Result<BasicAuth, CommandError> {
    let (username, password) = text.split_once(':').ok_or_else(|| {
        CommandError::usage(
            "--basic-auth needs a username and a password, such as relay:env:PASSWORD",
        )
    })?;

    Ok(BasicAuth {
        username: username.to_owned(),
        password: value::read("--basic-auth", password)?.into(),
    })
}

fn oauth2(text: &str) -> Result<OAuth2, CommandError> {
    // Serde's own message is left out, because it can quote a secret.
    serde_json::from_str(&value::read("--oauth2", text)?).map_err(|error| {
        CommandError::usage(format!(
            "--oauth2 needs @FILE with a JSON object of the strings token_url, client_id and \
             client_secret, and optionally scopes (a list), params (an object) and client_auth \
             (basic or body); see line {}, column {}",
            error.line(),
            error.column()
        ))
    })
}
