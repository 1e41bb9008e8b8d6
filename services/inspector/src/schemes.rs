//! How each source verifies requests, without its secrets, and which parts of its requests are credentials. Credentials
//! are masked wherever people see them.

use hooks_core::Config;
use hooks_core::Secret;
use hooks_core::config::Source;
use hooks_core::event::Header;
use hooks_verify::{
    Settings, Signer, Verifier, credential_headers, credential_parameters, is_sensitive_header,
    is_sensitive_parameter, preset,
};
use std::collections::BTreeMap;

/// A placeholder that is valid hex, Base64 and text, so that every scheme compiles. It never verifies anything.
const NO_SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

pub const MASK: &str = "••••••••";

/// The verification scheme of a source.
#[derive(Debug, Clone, Default)]
pub struct Scheme {
    /// The preset's name, or `custom`.
    pub verifier: String,
    /// One line per check.
    pub what: Vec<String>,
    pub body_protected: bool,
    pub time_protected: bool,
    pub handshakes: Vec<&'static str>,
    /// The preset whose scheme can sign pushes anew. Set if the provider signs the time, so that late events need it.
    pub resigned_as: Option<String>,
    headers: Vec<String>,
    parameters: Vec<String>,
}

impl Scheme {
    /// The provider's name, such as GitHub.
    pub fn title(&self) -> &str {
        preset(&self.verifier).map_or(&self.verifier, |preset| preset.title)
    }
}

/// The schemes of all configured sources.
#[derive(Debug, Clone, Default)]
pub struct Schemes(BTreeMap<String, Scheme>);

impl Schemes {
    pub fn of(config: &Config) -> Self {
        Self(config.sources.values().map(|source| (source.name.clone(), scheme(source, config))).collect())
    }

    pub fn get(&self, source: &str) -> Option<&Scheme> {
        self.0.get(source)
    }

    /// The schemes that may have applied to a source's requests: its own, or all if the source was renamed or removed.
    fn possible(&self, source: &str) -> impl Iterator<Item = &Scheme> {
        let own = self.get(source);
        own.into_iter().chain(self.0.values().filter(move |_| own.is_none()))
    }

    /// Whether a header's value must be masked.
    pub fn hides_header(&self, source: &str, name: &str) -> bool {
        let mut credentials = self.possible(source).flat_map(|scheme| &scheme.headers);
        is_sensitive_header(name) || credentials.any(|header| header.eq_ignore_ascii_case(name))
    }

    /// Whether a query parameter's value must be masked.
    pub fn hides_parameter(&self, source: &str, name: &str) -> bool {
        let mut credentials = self.possible(source).flat_map(|scheme| &scheme.parameters);
        is_sensitive_parameter(name) || credentials.any(|parameter| parameter.eq_ignore_ascii_case(name))
    }

    /// A header with its value masked if necessary.
    pub fn shown(&self, source: &str, (name, value): &Header) -> (String, String) {
        let name = String::from_utf8_lossy(name).into_owned();
        let value = match self.hides_header(source, &name) {
            true => MASK.to_owned(),
            // Proxies repeat the URL in headers such as X-Original-Uri.
            false => self.shown_target(source, value),
        };
        (name, value)
    }

    /// Path and query with credentials masked.
    pub fn shown_target(&self, source: &str, target: &[u8]) -> String {
        let text = String::from_utf8_lossy(target).into_owned();
        let Some((path, query)) = text.split_once('?') else { return text };
        let pairs = query.split('&').map(|pair| match pair.split_once('=') {
            Some((name, _)) if self.hides_parameter(source, &decoded(name)) => format!("{name}={MASK}"),
            _ => pair.to_owned(),
        });
        format!("{path}?{}", pairs.collect::<Vec<_>>().join("&"))
    }
}

/// Decodes a parameter's name as receivers do, because `access%5Ftoken` is a credential, too.
fn decoded(name: &str) -> String {
    let spaced = name.replace('+', " ");
    percent_encoding::percent_decode_str(&spaced).decode_utf8_lossy().into_owned()
}

fn scheme(source: &Source, config: &Config) -> Scheme {
    let verifier = source.verifier.as_str().unwrap_or("custom").to_owned();
    let mut settings = Settings::read(&source.verification(config));
    settings.secrets = vec![Secret::from(NO_SECRET)];
    settings.verify_token = Some(Secret::from(NO_SECRET));
    let credentials = Scheme {
        headers: credential_headers(&source.verifier),
        parameters: credential_parameters(&source.verifier),
        ..Scheme::default()
    };
    let Ok(compiled) = Verifier::compile(&settings) else { return Scheme { verifier, ..credentials } };
    let compiled = compiled.verifier;
    let summary = compiled.summary();
    let verifier = compiled.preset().map_or(verifier, str::to_owned);
    let time_protected = summary.iter().all(|one| one.time_protected);
    let can_sign = || Signer::new(&verifier.as_str().into(), &Secret::from(NO_SECRET)).is_ok();
    Scheme {
        resigned_as: (time_protected && can_sign()).then(|| verifier.clone()),
        verifier,
        what: summary.iter().map(|one| one.what.clone()).collect(),
        body_protected: summary.iter().all(|one| one.body_protected),
        time_protected,
        handshakes: summary.iter().flat_map(|one| one.handshakes.iter().copied()).collect(),
        ..credentials
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_stay_masked_after_their_source_was_renamed() {
        let mut schemes = Schemes::default();
        schemes.0.insert("new".into(), Scheme { headers: vec!["X-Passphrase".into()], ..Scheme::default() });
        schemes.0.insert("other".into(), Scheme::default());
        assert!(schemes.hides_header("new", "x-passphrase"));
        assert!(schemes.hides_header("old", "x-passphrase"));
        assert!(!schemes.hides_header("other", "x-passphrase"));
    }

    #[test]
    fn key_is_masked_in_a_header_that_repeats_the_url() {
        let header = (b"X-Original-Uri".to_vec(), b"/ingest/try?key=abc&a=1".to_vec());
        assert_eq!(Schemes::default().shown("try", &header).1, format!("/ingest/try?key={MASK}&a=1"));
    }

    #[test]
    fn credentials_are_masked_in_headers_and_queries() {
        let schemes = Schemes::default();
        let shown = |name: &str| schemes.shown("s", &(name.as_bytes().to_vec(), b"value".to_vec())).1;
        for name in ["Authorization", "COOKIE", "X-Gitlab-Token", "x-api-key", "Client-Secret"] {
            assert_eq!(shown(name), MASK, "{name}");
        }
        assert_eq!(shown("X-Event"), "value");
        let target = schemes.shown_target("s", b"/ingest/s?token=abc&a=1&KEY=x");
        assert_eq!(target, format!("/ingest/s?token={MASK}&a=1&KEY={MASK}"));
        let target = schemes.shown_target("s", b"/ingest/s?access%5Ftoken=abc&%6Bey=x&a%20b=%41&%zz=1");
        assert_eq!(target, format!("/ingest/s?access%5Ftoken={MASK}&%6Bey={MASK}&a%20b=%41&%zz=1"));
    }
}
