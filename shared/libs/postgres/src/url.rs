//! Parses a connection string into a [`DatabaseTarget`].

use super::hosts::{DatabaseServer, Hosts};
use super::parameters::{self, Parameters};
use super::probes::Probes;
use super::tls::{self, Trust};
use hooks_input::FieldError;
use secrecy::{ExposeSecret as _, SecretString};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use tokio_postgres::config::{Host, LoadBalanceHosts, SslMode, SslNegotiation};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The default of `connect_timeout`. libpq has no default, so it waits for a silent host as long as
/// the operating system does.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// PostgreSQL's standard port.
const DEFAULT_PORT: u16 = 5432;

// With these defaults, TCP notices within 30 s that a host is gone.
const TCP_USER_TIMEOUT: Duration = Duration::from_secs(15);
const KEEPALIVES_IDLE: Duration = Duration::from_secs(15);
const KEEPALIVES_INTERVAL: Duration = Duration::from_secs(5);
const KEEPALIVES_COUNT: u32 = 3;

/// The address of a database and how to connect to it. Clones share what they learn about its
/// hosts. `Debug` does not show the password.
#[derive(Clone, derive_more::Debug)]
#[debug("DatabaseTarget({:?})", hosts.entries)]
pub struct DatabaseTarget {
    /// All connection settings except the hosts.
    base: Arc<tokio_postgres::Config>,
    pub(super) tls: MakeRustlsConnect,
    password_file: Option<PathBuf>,
    pub(super) role: ServerRole,
    /// The time limit for resolving each name, and for connecting to each address.
    pub(super) connect_timeout: Duration,
    pub(super) hosts: Arc<Hosts>,
    pub(super) probes: Arc<Probes>,
}

/// Which server to connect to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerRole {
    /// A server that accepts writes.
    Primary,
    /// A server that should accept writes, but may be read-only. A URL with a single host gets this
    /// role.
    PreferPrimary,
    /// A read-only server.
    Standby,
}

impl DatabaseTarget {
    /// Parses `postgres://…` or `key=value …`. With several hosts, connections go to the host that
    /// accepts writes. Errors never quote the text, because it can contain a password.
    ///
    /// # Errors
    /// If the URL is invalid or has no host, has a parameter that cannot be honoured, or names a
    /// file that cannot be read.
    pub fn parse(text: &SecretString) -> Result<Self, FieldError> {
        Self::parse_for(ServerRole::Primary, text)
    }

    /// As [`Self::parse`], but connections go only to a server that is read-only.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn parse_standby(text: &SecretString) -> Result<Self, FieldError> {
        Self::parse_for(ServerRole::Standby, text)
    }

    fn parse_for(role: ServerRole, text: &SecretString) -> Result<Self, FieldError> {
        let (rest, parameters) = parameters::split(text.expose_secret())?;
        let parsed = tokio_postgres::Config::from_str(&rest).map_err(|error| {
            format!(
                "the database URL is invalid: {}",
                explain_rejection(&rest, &error)
            )
        })?;
        let servers = servers(&parsed)?;
        let role =
            role.apply_session_attributes(parameters.session_attributes.as_deref(), servers.len())?;

        let (mode, trust) = tls_policy(&parameters)?;
        let root_cert = parameters
            .root_cert
            .as_ref()
            .filter(|name| *name != "system")
            .map(PathBuf::from);
        let mut tls = tls::config(trust, root_cert)?;
        tls.enable_sni = parameters.sends_server_name.unwrap_or(true);
        if parsed.get_ssl_negotiation() == SslNegotiation::Direct {
            tls.alpn_protocols = vec![b"postgresql".to_vec()];
        }

        if let Some(path) = &parameters.password_file {
            if parsed.get_password().is_some() {
                return Err(
                    "the database URL has both a password and password_file: remove one".into(),
                );
            }
            read_password(path)
                .map_err(|why| format!("password_file `{}`: {why}", path.display()))?;
        }

        let is_shuffled = parsed.get_load_balance_hosts() == LoadBalanceHosts::Random;
        Ok(Self {
            base: Arc::new(without_hosts(&parsed, mode, &parameters)),
            tls: MakeRustlsConnect::new(tls),
            password_file: parameters.password_file,
            role,
            connect_timeout: parameters.connect_timeout.unwrap_or(CONNECT_TIMEOUT),
            hosts: Arc::new(Hosts::new(servers, is_shuffled)),
            probes: Arc::default(),
        })
    }

    /// Whether every host is a Unix socket, a loopback address or `localhost`.
    pub fn is_local(&self) -> bool {
        self.hosts.entries.iter().all(is_local)
    }

    /// The hosts and the database as `a:5432,b:5432/hooks`, for messages. Contains no user or
    /// password.
    pub fn describe(&self) -> String {
        let hosts: Vec<String> = self
            .hosts
            .entries
            .iter()
            .map(DatabaseServer::to_string)
            .collect();
        format!(
            "{}/{}",
            hosts.join(","),
            self.base.get_dbname().unwrap_or_default()
        )
    }

    /// The settings for connecting to one server.
    pub(super) fn config(
        &self,
        server: &DatabaseServer,
        application_name: &str,
    ) -> tokio_postgres::Config {
        let mut config = tokio_postgres::Config::clone(&self.base);
        match &server.host {
            Host::Tcp(name) => config.host(name),
            #[cfg(unix)]
            Host::Unix(path) => config.host_path(path),
        };
        config.port(server.port);
        if let Some(address) = server.address {
            config.hostaddr(address);
        }

        if let Some(password) = self.password() {
            config.password(password.expose_secret());
        }
        if config.get_application_name().is_none() {
            config.application_name(application_name);
        }
        config
    }

    /// Reads the password file. This happens for every new connection, so that a rotated password
    /// needs no restart. Returns None if there is no password file or if it cannot be read.
    fn password(&self) -> Option<SecretString> {
        let path = self.password_file.as_deref()?;
        match read_password(path) {
            Ok(password) => Some(password),
            Err(reason) => {
                log::warn!(
                    path:% = path.display(), reason:%;
                    "cannot read the password file of the database"
                );
                None
            }
        }
    }

    /// The role with which connections log in, if the URL names one.
    pub fn user(&self) -> Option<&str> {
        self.base.get_user()
    }
}

fn is_local(server: &DatabaseServer) -> bool {
    if let Some(address) = server.address {
        return address.is_loopback();
    }

    match &server.host {
        #[cfg(unix)]
        Host::Unix(_) => true,
        Host::Tcp(name) => match name.parse::<IpAddr>() {
            Ok(address) => address.is_loopback(),
            Err(_) => name == "localhost",
        },
    }
}

fn read_password(path: &Path) -> Result<SecretString, FieldError> {
    let password = hooks_input::secret_file::read(path).map_err(|error| error.to_string())?;
    if password.expose_secret().is_empty() {
        Err("is empty".into())
    } else {
        Ok(password)
    }
}

/// Explains why the client library rejects `url`.
///
/// The library's message quotes unknown options, and an unescaped `&` or space turns the rest of a
/// password into such an option. If that may have happened, this returns general advice instead.
fn explain_rejection(url: &str, error: &tokio_postgres::Error) -> String {
    use std::error::Error as _;

    if let Some((_, after)) = url.split_once("password=")
        && after.contains(['&', ' '])
    {
        return "check its options. In a password, write & as %26, or put it in quotes if it has a \
                space".to_owned();
    }

    error.source().unwrap_or(error).to_string()
}

impl ServerRole {
    /// Checks that `target_session_attrs` agrees with this role, and returns the role to connect
    /// with. If the primary's URL has only one host, that host may be read-only, unless the
    /// attributes forbid that.
    fn apply_session_attributes(
        self,
        attributes: Option<&str>,
        host_count: usize,
    ) -> Result<Self, FieldError> {
        if self == Self::Standby {
            return match attributes {
                None | Some("read-only" | "standby" | "prefer-standby") => Ok(self),
                _ => Err(wrong_session_attributes(
                    "read-only, because this URL is for a standby",
                )),
            };
        }

        match attributes {
            None | Some("any") if host_count == 1 => Ok(Self::PreferPrimary),
            None | Some("read-write" | "primary") => Ok(self),
            _ => Err(wrong_session_attributes(
                "read-write, because hooks needs the primary",
            )),
        }
    }
}

fn wrong_session_attributes(expected: &str) -> FieldError {
    format!("the parameter target_session_attrs of the database URL must be {expected}").into()
}

/// The entries of `host`, `hostaddr` and `port`.
fn servers(parsed: &tokio_postgres::Config) -> Result<Vec<DatabaseServer>, FieldError> {
    let addresses = parsed.get_hostaddrs();
    let ports = parsed.get_ports();
    let hosts = match parsed.get_hosts() {
        [] => addresses
            .iter()
            .map(|address| Host::Tcp(address.to_string()))
            .collect(),
        hosts => hosts.to_vec(),
    };
    if hosts.is_empty() {
        return Err("the database URL has no host".into());
    }

    let addresses_fit = addresses.is_empty() || addresses.len() == hosts.len();
    let ports_fit = ports.len() <= 1 || ports.len() == hosts.len();
    if !addresses_fit || !ports_fit {
        return Err(
            "the database URL must have as many values for hostaddr and for port as it has hosts"
                .into(),
        );
    }

    let shared_port = ports.first().copied().unwrap_or(DEFAULT_PORT);
    let servers = hosts
        .into_iter()
        .enumerate()
        .map(|(index, host)| DatabaseServer {
            host,
            address: addresses.get(index).copied(),
            port: ports.get(index).copied().unwrap_or(shared_port),
        });
    Ok(servers.collect())
}

/// Copies all settings except the hosts, because the client library has no way to remove hosts.
fn without_hosts(
    parsed: &tokio_postgres::Config,
    mode: SslMode,
    parameters: &Parameters,
) -> tokio_postgres::Config {
    let mut config = tokio_postgres::Config::new();
    config
        .ssl_mode(mode)
        .ssl_negotiation(parsed.get_ssl_negotiation())
        .channel_binding(parsed.get_channel_binding())
        .keepalives(parsed.get_keepalives());

    if let Some(user) = parsed.get_user() {
        config.user(user);
    }
    if let Some(password) = parsed.get_password() {
        config.password(password);
    }
    if let Some(name) = parsed.get_dbname() {
        config.dbname(name);
    }
    if let Some(options) = parsed.get_options() {
        config.options(options);
    }
    let fallback_name = parameters.fallback_name.as_deref();
    if let Some(name) = parsed.get_application_name().or(fallback_name) {
        config.application_name(name);
    }

    set_tcp_limits(&mut config, parameters);
    config
}

/// Sets how soon TCP gives up a host. Zero keeps the default of the operating system.
fn set_tcp_limits(config: &mut tokio_postgres::Config, parameters: &Parameters) {
    let user_timeout = parameters.user_timeout.unwrap_or(TCP_USER_TIMEOUT);
    if !user_timeout.is_zero() {
        config.tcp_user_timeout(user_timeout);
    }

    let idle = parameters.keepalives_idle.unwrap_or(KEEPALIVES_IDLE);
    if !idle.is_zero() {
        config.keepalives_idle(idle);
    }

    let interval = parameters
        .keepalives_interval
        .unwrap_or(KEEPALIVES_INTERVAL);
    if !interval.is_zero() {
        config.keepalives_interval(interval);
    }

    let count = parameters.keepalives_count.unwrap_or(KEEPALIVES_COUNT);
    if count > 0 {
        config.keepalives_retries(count);
    }
}

/// Decides from `sslmode` and `sslrootcert` whether to use TLS, and what to check.
///
/// As in libpq, a CA file in `sslrootcert` turns on the check of the certificate chain, and
/// `sslrootcert=system`, the system's trust store, makes `verify-full` the default.
fn tls_policy(parameters: &Parameters) -> Result<(SslMode, Trust), FieldError> {
    let root_cert = parameters.root_cert.as_deref();
    let default_mode = match root_cert {
        Some("system") => "verify-full",
        _ => "prefer",
    };

    match parameters.ssl_mode.as_deref().unwrap_or(default_mode) {
        "disable" => {
            if root_cert.is_some() {
                return Err(
                    "sslrootcert has no effect with sslmode=disable: remove one of them".into(),
                );
            }
            Ok((SslMode::Disable, Trust::Anything))
        }
        "allow" | "prefer" => Ok((SslMode::Prefer, trust_without_name_check(root_cert)?)),
        "require" => Ok((SslMode::Require, trust_without_name_check(root_cert)?)),
        "verify-ca" => {
            // Without a CA file, this mode would need the system's trust store, which is rejected.
            let root_cert = root_cert.unwrap_or("system");
            Ok((SslMode::Require, trust_without_name_check(Some(root_cert))?))
        }
        "verify-full" => Ok((SslMode::Require, Trust::ChainAndName)),
        other => Err(FieldError::from(format!(
            "the sslmode `{other}` is invalid: use disable, prefer, require, verify-ca or \
             verify-full"
        ))),
    }
}

/// Decides what to check in an `sslmode` that ignores the server's name.
fn trust_without_name_check(root_cert: Option<&str>) -> Result<Trust, FieldError> {
    match root_cert {
        None => Ok(Trust::Anything),
        // Anybody can get a certificate for their own domain from a public CA.
        Some("system") => Err(FieldError::from(
            "this sslmode does not check the server's name, so the machine's authorities prove \
             nothing: use sslmode=verify-full, or name your authority's file in sslrootcert",
        )),
        Some(_ca_file) => Ok(Trust::Chain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<DatabaseTarget, FieldError> {
        DatabaseTarget::parse(&SecretString::from(text))
    }

    #[test]
    fn only_verify_ca_needs_an_authority() {
        for mode in ["disable", "prefer", "allow", "require", "verify-full"] {
            let target = parse(&format!("postgres://u:p@db:5433/x?sslmode={mode}")).expect(mode);
            assert_eq!(target.describe(), "db:5433/x");
        }
        assert!(parse("postgres://u:p@db/x?sslmode=sometimes").is_err());
        assert!(parse("host=db user=u dbname=x sslmode=verify-full").is_ok());
    }

    #[test]
    fn errors_do_not_contain_the_password() {
        for text in [
            "postgres://u:hunter2@db:port/x",
            "hunter2",
            "postgres://u:p@hunter2@db/x",
            "postgres://u:p@a/hunter2@db/x",
            "postgres://u:p@a?hunter2@db/x?sslmode=require",
            "postgres://u:p@a?hunter2=b@db/x",
            "postgres://db/x?password=p@hunter2",
            "postgres://db/x?user=a@b&password=hunter2",
            "postgres://db/x?password=a&hunter2=b",
            "postgresql+psycopg://u:hunter2@db/x?sslmode=require",
            "postgres://u:hunter2@db/x?nonsense=hunter2",
        ] {
            let error = parse(text).expect_err(text).to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }

        let target =
            parse("postgres://u:p%40hunter2@db/x?application_name=a@b").expect("a good one");
        assert!(!format!("{target:?} {}", target.describe()).contains("hunter2"));
    }

    #[test]
    fn missing_root_certificate_is_reported_with_its_path() {
        let error = parse("postgres://u@db/x?sslmode=verify-full&sslrootcert=/nowhere/ca.pem")
            .expect_err("missing");
        assert!(error.to_string().contains("/nowhere/ca.pem"), "{error}");
    }

    #[test]
    fn password_file_is_read_for_each_connection() {
        let file = std::env::temp_dir().join(format!("hooks-password-{}", std::process::id()));
        let url = format!("postgres://u@db/x?password_file={}", file.display());
        assert!(parse(&url).is_err(), "a missing file is an error");

        for password in ["first", "second\n"] {
            std::fs::write(&file, password).expect("written");
            let target = parse(&url).expect("readable");
            assert_eq!(
                target.password().expect("one").expose_secret(),
                password.trim_end()
            );

            std::fs::write(&file, "third\n").expect("written");
            assert_eq!(target.password().expect("one").expose_secret(), "third");
        }

        std::fs::remove_file(&file).expect("removed");
    }

    #[test]
    fn several_hosts_are_accepted() {
        assert_eq!(
            parse("postgres://u@a:1,b:2/x").expect("valid").describe(),
            "a:1,b:2/x"
        );
        assert_eq!(
            parse("hostaddr=::1,192.0.2.1 port=1")
                .expect("valid")
                .describe(),
            "[::1]:1,192.0.2.1:1/"
        );
    }

    #[test]
    fn parameters_have_the_meaning_that_libpq_gives_them() {
        for text in [
            "postgres://u:a%20%20b@db/x?connect_timeout=2&tcp_user_timeout=1500&keepalives_idle=7\
             &keepalives_interval=0&keepalives_count=9&application_name=mine\
             &options=-c%20work_mem%3D8MB",
            "host=db password='a  b' connect_timeout = 2 tcp_user_timeout='1500' \
             keepalives_idle=7 keepalives_interval=0 keepalives_count=9 \
             fallback_application_name=mine options='-c work_mem=8MB'",
        ] {
            let target = parse(text).expect(text);
            let config = target.config(&target.hosts.entries[0], "ours");

            assert_eq!(target.connect_timeout, Duration::from_secs(2));
            assert_eq!(
                config.get_tcp_user_timeout(),
                Some(&Duration::from_millis(1500))
            );
            assert_eq!(config.get_keepalives_idle(), Duration::from_secs(7));
            assert_eq!(config.get_keepalives_interval(), None);
            assert_eq!(config.get_keepalives_retries(), Some(9));
            assert_eq!(config.get_application_name(), Some("mine"));
            assert_eq!(config.get_options(), Some("-c work_mem=8MB"));
            assert_eq!(config.get_password(), Some(&b"a  b"[..]));
        }

        assert!(
            !parse("postgres://db?keepalives=0")
                .expect("valid")
                .base
                .get_keepalives()
        );
    }

    #[test]
    fn parameter_that_cannot_be_honoured_is_rejected_by_name() {
        for parameter in [
            "connect_timeout=0",
            "connect_timeout=soon",
            "target_session_attrs=any",
            "target_session_attrs=read-only",
            "gssencmode=require",
            "sslcompression=1",
            "sslsni=no",
            "sslmode=verify-ca",
            "sslrootcert=system&sslmode=require",
            "sslcert=me.pem",
            "sslrootcert=ca.pem&sslmode=disable",
            "options=-c%20statement_timeout%3D1min",
            "options=--search-path%3Dpublic",
            "password_file=/run/password",
            "hostaddr=192.0.2.1",
        ] {
            let error = parse(&format!("postgres://u:p@a,b/x?{parameter}"))
                .expect_err(parameter)
                .to_string();
            assert!(
                error.contains(parameter.split('=').next().expect("a key")),
                "{parameter}: {error}"
            );
        }

        let for_standby = |text: &str| DatabaseTarget::parse_standby(&SecretString::from(text));
        assert!(for_standby("postgres://a/x?target_session_attrs=read-write").is_err());
        assert!(for_standby("postgres://a/x?target_session_attrs=standby").is_ok());
    }

    #[test]
    fn named_authority_is_checked_in_every_mode() {
        for (mode, expected) in [
            ("prefer", Trust::Chain),
            ("require", Trust::Chain),
            ("verify-full", Trust::ChainAndName),
        ] {
            let (_, parameters) =
                parameters::split(&format!("sslmode={mode} sslrootcert=ca.pem")).expect(mode);
            assert_eq!(tls_policy(&parameters).expect(mode).1, expected);
        }
    }
}
