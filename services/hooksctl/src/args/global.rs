//! Global options: which services to use, and with which token.

use crate::client::{Endpoint, Inspector, ServiceKind, not_running};
use crate::discovery::DevFolder;
use crate::error::CommandError;
use anyhow::Result;
use hooks_core::ExposeSecret as _;
use hooks_core::Secret;
use hooks_core::remote::is_loopback;
use url::Url;

/// Global options. Each has a variable, so that scripts and shells set it once. `hooksctl help options` explains them,
/// so that they do not fill the help of every command.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Global {
    #[arg(long, global = true, env = "HOOKS_SERVER", value_name = "URL", hide = true)]
    pub server: Option<String>,
    #[arg(long, global = true, env = "HOOKS_INSPECTOR", value_name = "URL", hide = true)]
    pub inspector: Option<String>,
    #[arg(long, global = true, env = "HOOKS_INGEST", value_name = "URL", hide = true)]
    pub ingest: Option<String>,
    #[arg(
        long,
        global = true,
        env = "HOOKS_TOKEN",
        value_name = "TOKEN",
        hide = true,
        hide_env_values = true
    )]
    pub token: Option<Secret>,
    /// Print one JSON object per line
    #[arg(long, global = true, display_order = 900)]
    pub json: bool,
}

impl Global {
    /// The subscribe service with a token for it.
    pub fn subscribe(&self) -> Result<Endpoint> {
        self.endpoint(ServiceKind::Subscribe)
    }

    /// The inspector with an administrator's token.
    pub fn inspector(&self) -> Result<Inspector> {
        self.endpoint(ServiceKind::Inspector).map(Inspector::from)
    }

    /// Ingest, with a token for publishing.
    pub fn ingest(&self) -> Result<Endpoint> {
        self.endpoint(ServiceKind::Ingest)
    }

    fn endpoint(&self, service: ServiceKind) -> Result<Endpoint> {
        let given = match service {
            ServiceKind::Subscribe => &self.server,
            ServiceKind::Inspector => &self.inspector,
            ServiceKind::Ingest => &self.ingest,
        };
        let token = self.token.clone().filter(|token| !token.expose_secret().is_empty());
        let folder = DevFolder::find();
        let base = match (given.as_deref().filter(|text| !text.is_empty()), &folder) {
            (Some(text), _) => base_url(service, text)?,
            (None, Some(folder)) => return in_folder(service, folder, token.is_some()),
            (None, None) => base_url(service, service.default_url())?,
        };
        // A token from a file is sent only to the server that it is for.
        let login = || crate::client::logins::find(&base).filter(|_| service != ServiceKind::Ingest);
        let from_folder = || folder.filter(|_| is_loopback(&base))?.token(service.token_name());
        let from_inspector = || {
            let inspector = self.endpoint(ServiceKind::Inspector).ok().map(|inspector| inspector.base);
            crate::client::logins::find_on_host(&base, inspector.as_ref())
        };
        let token = token
            .or_else(login)
            .or_else(from_folder)
            .or_else(|| {
                crate::compose::token(service.name(), &base).filter(|_| service != ServiceKind::Ingest)
            })
            .or_else(|| (service == ServiceKind::Subscribe).then(from_inspector)?);
        Endpoint::new(service, base, token)
    }
}

/// The service that a `.hooks` folder names. Whoever wrote the folder chose the address, so only the folder's own token
/// goes there. That token does not replace one that the user has given, which may allow less.
fn in_folder(service: ServiceKind, folder: &DevFolder, has_other_token: bool) -> Result<Endpoint> {
    let base = base_url(service, &folder.url(service.name()).ok_or_else(|| not_running(service))?)?;
    let token = if has_other_token { None } else { folder.token(service.token_name()) };
    let mut endpoint = Endpoint::new(service, base, token)?;
    endpoint.is_from_folder = true;
    Ok(endpoint)
}

fn base_url(service: ServiceKind, text: &str) -> Result<Url> {
    let bad = |why: &str| {
        CommandError::usage(format!(
            "{} ({}) is `{text}`, {why}; write one such as {}",
            service.flag(),
            service.variable(),
            service.default_url()
        ))
    };
    let url = Url::parse(text).map_err(|_| bad("which is not a URL"))?;
    if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none() {
        return Err(bad("which is not an http or https URL").into());
    }
    if !url.username().is_empty() || url.password().is_some() {
        return Err(CommandError::usage(format!(
            "{} ({}) must not hold a user or password; the token goes into HOOKS_TOKEN",
            service.flag(),
            service.variable()
        ))
        .into());
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_for_a_bad_url_names_option_and_variable() {
        for text in ["localhost:8081", "ftp://x", "nonsense", "http://u:hunter2@x"] {
            let error = base_url(ServiceKind::Subscribe, text).expect_err(text).to_string();
            assert!(error.contains("--server") && error.contains("HOOKS_SERVER"), "{error}");
        }
        let error = base_url(ServiceKind::Ingest, "http://u:hunter2@x").expect_err("a password").to_string();
        assert!(!error.contains("hunter2"), "{error}");
    }
}
