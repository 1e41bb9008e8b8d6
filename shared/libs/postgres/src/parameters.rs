//! Reads the parameters of a connection string, with the meaning that libpq gives them. Every
//! parameter is either honoured or rejected, never ignored.
//!
//! This module handles a parameter if the client library does not know it, reads it differently
//! from libpq, or if our own settings would overwrite it. The library gets all the others.

use hooks_input::FieldError;
use percent_encoding::percent_decode_str;
use std::path::PathBuf;
use std::time::Duration;

/// The parameters that this module handles. `None` means that our default applies.
#[derive(Debug, Default)]
pub(super) struct Parameters {
    pub ssl_mode: Option<String>,
    /// The value of `sslrootcert`: the path of a CA file, or `system`.
    pub root_cert: Option<String>,
    pub sends_server_name: Option<bool>,
    pub password_file: Option<PathBuf>,
    pub connect_timeout: Option<Duration>,
    pub session_attributes: Option<String>,
    pub fallback_name: Option<String>,
    /// For this field and the next three, zero means the default of the operating system.
    pub user_timeout: Option<Duration>,
    pub keepalives_idle: Option<Duration>,
    pub keepalives_interval: Option<Duration>,
    pub keepalives_count: Option<u32>,
}

/// Splits a connection string into the part for the client library, and the parameters that this
/// module handles.
pub(super) fn split(text: &str) -> Result<(String, Parameters), FieldError> {
    let is_url = text.starts_with("postgres://") || text.starts_with("postgresql://");

    let mut parameters = Parameters::default();
    let rest = if is_url {
        take_from_url(text, &mut parameters)?
    } else {
        take_from_pairs(text, &mut parameters)?
    };
    Ok((rest, parameters))
}

/// Fills `parameters` from a URL's query, and returns the URL without them.
fn take_from_url(url: &str, parameters: &mut Parameters) -> Result<String, FieldError> {
    if has_ambiguous_at_sign(url) {
        return Err(
            "the database URL has an @ that does not come before the host: write @ as %40".into(),
        );
    }
    let Some((base, query)) = url.split_once('?') else {
        return Ok(url.to_owned());
    };

    let mut library_pairs = Vec::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        let key = percent_decode_str(key).decode_utf8_lossy();
        let value = percent_decode_str(value).decode_utf8_lossy();
        if !parameters.take(&key, &value)? {
            library_pairs.push(pair);
        }
    }

    if library_pairs.is_empty() {
        return Ok(base.to_owned());
    }
    Ok(format!("{base}?{}", library_pairs.join("&")))
}

/// Fills `parameters` from `key=value …`, and returns the other pairs.
fn take_from_pairs(text: &str, parameters: &mut Parameters) -> Result<String, FieldError> {
    let mut library_pairs = Vec::new();
    let mut rest = text.trim();

    while !rest.is_empty() {
        let pair = first_pair(rest)
            .ok_or("the database URL must look like postgres://user:password@host:5432/database")?;
        if !parameters.take(pair.key, &pair.value)? {
            library_pairs.push(&rest[..pair.length]);
        }
        rest = rest[pair.length..].trim_start();
    }

    Ok(library_pairs.join(" "))
}

/// Whether an unescaped `@` could make a part of the password count as the host, the database or a
/// parameter. Messages show those parts, so they would leak the password.
///
/// The client library ends the password at the first `@`, wherever that is.
fn has_ambiguous_at_sign(url: &str) -> bool {
    let Some((before, after)) = url.split_once('@') else {
        return false;
    };
    if let Some((_, query)) = before.split_once('?')
        && query.contains('=')
    {
        return true;
    }

    // A second `@` is allowed only in the value of a parameter, as in
    // `ada@host/database?application_name=a@b`.
    let Some((between, _)) = after.split_once('@') else {
        return false;
    };
    let Some((host_and_path, query)) = between.split_once('?') else {
        return true;
    };
    !host_and_path.contains('/') || !query.contains('=')
}

/// One `key=value` or `key = 'a \'quoted\' value'`.
struct Pair<'a> {
    key: &'a str,
    /// The value without quotes and escapes.
    value: String,
    /// How many bytes of the connection string the pair takes.
    length: usize,
}

fn first_pair(text: &str) -> Option<Pair<'_>> {
    let (key, after) = text.split_once('=')?;
    // A key with `:` or `@` is really the start of a URL with a wrong scheme, and may contain a
    // password. Reject it here, because the error for an unknown key would quote it.
    if key.contains([':', '@']) {
        return None;
    }

    let after = after.trim_start();
    let quoted = after.strip_prefix('\'');
    let mut characters = quoted.unwrap_or(after).chars();
    let mut value = String::new();
    loop {
        match characters.next() {
            Some('\\') => value.extend(characters.next()),
            Some('\'') if quoted.is_some() => break,
            Some(space) if space.is_whitespace() && quoted.is_none() => break,
            Some(other) => value.push(other),
            None if quoted.is_some() => return None,
            None => break,
        }
    }

    Some(Pair {
        key: key.trim_end(),
        value,
        length: text.len() - characters.as_str().len(),
    })
}

impl Parameters {
    /// Reads a parameter if this module handles it. Returns false if it is left to the client
    /// library.
    fn take(&mut self, key: &str, value: &str) -> Result<bool, FieldError> {
        let invalid = |advice: &str| invalid_parameter(key, advice);

        match (key, value) {
            ("sslmode", _) => self.ssl_mode = Some(value.to_owned()),
            ("sslrootcert", _) => self.root_cert = Some(value.to_owned()),
            ("sslsni", "0" | "1") => self.sends_server_name = Some(value == "1"),
            ("sslsni", _) => return Err(invalid("must be 0 or 1")),
            ("password_file", _) => self.password_file = Some(PathBuf::from(value)),
            ("connect_timeout", _) => {
                let limit = parse_seconds(key, value)?;
                if limit.is_zero() {
                    return Err(invalid(
                        "must be at least 1: without a limit, a silent host would block the \
                         others for ever",
                    ));
                }
                self.connect_timeout = Some(limit);
            }
            ("target_session_attrs", _) => self.session_attributes = Some(value.to_owned()),
            ("fallback_application_name", _) => self.fallback_name = Some(value.to_owned()),
            ("tcp_user_timeout", _) => {
                let millis = parse_number(key, value, " of milliseconds")?;
                self.user_timeout = Some(Duration::from_millis(millis.into()));
            }
            ("keepalives_idle", _) => self.keepalives_idle = Some(parse_seconds(key, value)?),
            ("keepalives_interval", _) => {
                self.keepalives_interval = Some(parse_seconds(key, value)?)
            }
            ("keepalives_count" | "keepalives_retries", _) => {
                self.keepalives_count = Some(parse_number(key, value, "")?);
            }
            // These values are accepted, because they require neither GSSAPI nor compression.
            ("gssencmode", "disable" | "prefer") | ("sslcompression", "0") => {}
            ("gssencmode", _) => {
                return Err(invalid("must be disable or prefer: use sslmode to encrypt"));
            }
            ("sslcompression", _) => {
                return Err(invalid("must be 0: TLS compression is not supported"));
            }
            ("sslcrl" | "sslcrldir", _) => {
                return Err(invalid(
                    "is not supported: revocation lists are not checked",
                ));
            }
            ("sslcert" | "sslkey" | "sslpassword", _) => {
                return Err(invalid("is not supported: authenticate with a password"));
            }
            ("options", _) => {
                reject_fixed_settings(value)?;
                return Ok(false);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// Rejects a parameter `options` that sets something which every session overwrites.
fn reject_fixed_settings(options: &str) -> Result<(), FieldError> {
    let options = options.to_ascii_lowercase().replace('-', "_");
    for name in super::options::FIXED_SETTINGS {
        if options.contains(&format!("{name}=")) {
            let advice = format!("sets {name}, which hooks sets itself: remove it");
            return Err(invalid_parameter("options", &advice));
        }
    }
    Ok(())
}

fn parse_seconds(key: &str, value: &str) -> Result<Duration, FieldError> {
    let seconds = parse_number(key, value, " of seconds")?;
    Ok(Duration::from_secs(seconds.into()))
}

fn parse_number(key: &str, value: &str, unit: &str) -> Result<u32, FieldError> {
    value
        .parse()
        .map_err(|_| invalid_parameter(key, &format!("must be a whole number{unit}, such as 5")))
}

fn invalid_parameter(key: &str, advice: &str) -> FieldError {
    format!("the parameter {key} of the database URL {advice}").into()
}
