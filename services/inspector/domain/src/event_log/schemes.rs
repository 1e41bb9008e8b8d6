//! Describes how each source verifies requests (its *scheme*), and where its requests have
//! credentials (its *locations*), so that these can be masked wherever users see them.
//!
//! The inspector doesn't load the sources' secrets, so it compiles verifiers with placeholders.

use hooks_core::config::Source;
use hooks_core::event::Event;
use hooks_core::sources::SourcesSnapshot;
use hooks_core::{Config, Secret};
use hooks_verify::{Header, Locations, NotRenewable, Verifier, VerifierSettings, preset};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A placeholder secret that is valid as hex, Base64 and text, so that it fits any encoding. It is
/// never used to verify a request.
const NO_SECRET: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// The placeholders for a secret. Every scheme accepts at least one of them.
///
/// Some schemes need a valid public key, so the list has the base point of Ed25519 (in hex and in
/// Base64) and the base point of P-256.
const PLACEHOLDERS: [&str; 4] = [
    NO_SECRET,
    "5866666666666666666666666666666666666666666666666666666666666666",
    "WGZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmY=",
    "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEaxfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpZP40Li/hp/m47n\
     60p8D54WK84zV2sxXs7LtkBoN79R9Q==",
];

/// The verification scheme of a source.
#[derive(Debug, Clone, Default)]
pub struct Scheme {
    /// The preset's name, or `custom`.
    pub verifier: String,
    /// One line per check.
    pub checks: Vec<String>,
    /// Whether verification detects a changed body.
    pub body_protected: bool,
    /// Whether verification detects a changed timestamp.
    pub time_protected: bool,
    /// The kinds of handshake that the source responds to.
    pub handshakes: Vec<&'static str>,
    /// Why late events cannot get a new signature, if the provider signs a time.
    pub not_renewable: Option<NotRenewable>,
    /// For how long the provider's SDK accepts a signature, if that is known.
    pub signature_lifetime: Option<Duration>,
    /// Whether a managed source still waits for its secret.
    pub needs_secret: bool,
    /// Where requests have their credentials, according to the source's current settings.
    pub locations: Locations,
}

impl Scheme {
    /// The provider's name, such as GitHub.
    pub fn title(&self) -> &str {
        preset(&self.verifier).map_or(&self.verifier, |preset| preset.title)
    }
}

/// How long the locations from the database are used before they are read again.
const LOCATIONS_MAX_AGE: Duration = Duration::from_secs(5);

/// The schemes of the sources in one [`SourcesSnapshot`], and all locations where each source has
/// ever had credentials. Former locations matter because older events still have credentials there.
#[derive(Debug, Default)]
pub struct Schemes {
    /// The schemes by the name of their source.
    compiled: BTreeMap<String, CompiledScheme>,
    /// The locations of all sources in hooks.yaml.
    in_file: Locations,
    /// Shared with the `Schemes` that [`Self::updated`] returns, so that a stream which still holds
    /// this older value also masks the credentials of sources that were added since.
    history: Arc<RwLock<LocationHistory>>,
}

/// A scheme with the settings from which it was compiled.
#[derive(Debug)]
struct CompiledScheme {
    source: Arc<Source>,
    scheme: Arc<Scheme>,
}

/// Where each source has ever had its credentials.
#[derive(Debug, Default)]
struct LocationHistory {
    /// When the locations were last read from the database.
    read_at: Option<Instant>,
    locations: BTreeMap<String, Locations>,
}

impl LocationHistory {
    fn add(&mut self, source: &str, locations: &Locations) {
        merge(
            self.locations.entry(source.to_owned()).or_default(),
            locations,
        );
    }
}

/// Adds the locations that are not known yet.
fn merge(known: &mut Locations, more: &Locations) {
    known.extend(more);
    for list in [&mut known.credentials, &mut known.scheme_headers] {
        list.sort();
        list.dedup();
    }
}

impl Schemes {
    /// Returns the schemes of a newer snapshot. Compiles only the sources that have changed.
    pub fn updated(&self, sources: &SourcesSnapshot) -> Self {
        let mut next = Self {
            history: self.history.clone(),
            ..Self::default()
        };

        for source in sources.iter() {
            let scheme = match self.compiled.get(&source.name) {
                Some(compiled) if Arc::ptr_eq(&compiled.source, source) => compiled.scheme.clone(),
                _ => {
                    let scheme = compile_scheme(source, sources.config());
                    self.history.write().add(&source.name, &scheme.locations);
                    Arc::new(scheme)
                }
            };

            if source.managed.is_none() {
                merge(&mut next.in_file, &scheme.locations);
            }

            let compiled = CompiledScheme {
                source: source.clone(),
                scheme,
            };
            next.compiled.insert(source.name.clone(), compiled);
        }

        next
    }

    /// Returns the scheme of a source, if the snapshot has that source.
    pub fn get(&self, source: &str) -> Option<&Scheme> {
        self.compiled
            .get(source)
            .map(|compiled| compiled.scheme.as_ref())
    }

    /// Whether the locations should be read from the database and passed to
    /// [`Self::add_locations`], because they are missing or too old.
    pub fn needs_locations(&self) -> bool {
        self.history
            .read()
            .read_at
            .is_none_or(|at| at.elapsed() > LOCATIONS_MAX_AGE)
    }

    /// Adds the locations that were read from the table `sources`.
    pub fn add_locations(&self, locations: BTreeMap<String, Locations>) {
        let mut history = self.history.write();
        history.read_at = Some(Instant::now());

        for (source, locations) in &locations {
            history.add(source, locations);
        }
    }

    /// Calls `read` with a source's locations. An unknown source may have been renamed in
    /// hooks.yaml, so it gets the locations of all sources in that file.
    fn with_locations<T>(&self, source: &str, read: impl FnOnce(&Locations) -> T) -> T {
        let history = self.history.read();
        read(history.locations.get(source).unwrap_or(&self.in_file))
    }

    /// Whether a header's value must be masked.
    pub fn hides_header(&self, source: &str, name: &str) -> bool {
        self.with_locations(source, |locations| locations.hides_header(name.as_bytes()))
    }

    /// Returns every location where a source has or had its credentials.
    pub fn locations(&self, source: &str) -> Locations {
        self.with_locations(source, Locations::clone)
    }

    /// Returns the headers of an event, with credentials masked wherever their values appear.
    pub fn shown_headers(
        &self,
        source: &str,
        target: &[u8],
        headers: &[Header],
    ) -> Vec<(String, String)> {
        let masked = self.with_locations(source, |locations| {
            locations.masked_headers(target, headers)
        });

        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        masked
            .iter()
            .map(|(name, value)| (text(name), text(value)))
            .collect()
    }

    /// Masks the source's credential in the body of an event that a page shows. Returns whether the
    /// body had a credential.
    pub fn mask_body(&self, event: &mut Event) -> bool {
        let locations = self.locations(&event.source);
        let Some(masked_body) = locations.masked_body(&event.headers, &event.body) else {
            return false;
        };

        event.body = masked_body.into();
        true
    }

    /// Returns the path and query of a request, with credentials masked.
    pub fn shown_target(&self, source: &str, target: &[u8]) -> String {
        self.with_locations(source, |locations| locations.masked_target(target))
    }
}

fn compile_scheme(source: &Source, config: &Config) -> Scheme {
    let mut settings = source.verification(config);
    settings.verify_token = Some(Secret::from(NO_SECRET));

    let basics = Scheme {
        verifier: source.verifier.as_str().unwrap_or("custom").to_owned(),
        signature_lifetime: hooks_verify::signature_lifetime(&source.verifier),
        needs_secret: waits_for_secret(source, &settings),
        locations: Locations::from_verifier(&source.verifier),
        ..Scheme::default()
    };
    let Some(verifier) = compile_with_placeholder(&settings) else {
        return basics;
    };

    let checks = verifier.summary();
    Scheme {
        not_renewable: verifier.renewals().into_iter().find_map(Result::err),
        verifier: verifier.preset().map_or(basics.verifier, str::to_owned),
        checks: checks
            .iter()
            .map(|check| check.description.clone())
            .collect(),
        body_protected: checks.iter().all(|check| check.body_protected),
        time_protected: checks.iter().all(|check| check.time_protected),
        handshakes: checks
            .iter()
            .flat_map(|check| check.handshakes.iter().copied())
            .collect(),
        ..basics
    }
}

/// Whether this is a managed source that needs a secret and has none yet.
fn waits_for_secret(source: &Source, settings: &VerifierSettings) -> bool {
    let Some(managed) = &source.managed else {
        return false;
    };
    if managed.secrets != 0 {
        return false;
    }

    let without_secret = VerifierSettings {
        secret_is_optional: true,
        ..settings.clone()
    };
    Verifier::compile(&without_secret).is_ok_and(|compiled| compiled.verifier.needs_secret())
}

/// Compiles the settings with the first of the [`PLACEHOLDERS`] that their scheme accepts.
fn compile_with_placeholder(settings: &VerifierSettings) -> Option<Verifier> {
    for placeholder in PLACEHOLDERS {
        let with_secret = VerifierSettings {
            secrets: vec![placeholder.into()],
            ..settings.clone()
        };
        if let Ok(compiled) = Verifier::compile(&with_secret) {
            return Some(compiled.verifier);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_core::config::{Service, parse};
    use hooks_verify::mask::MASK;
    use std::path::Path;

    fn snapshot(sources: &str) -> SourcesSnapshot {
        let text = format!("database_url: postgres://localhost/hooks\nsources: {{{sources}}}");
        let config = parse(
            "hooks.yaml",
            &text,
            Path::new("."),
            Service::Inspector,
            &|_| None,
        );
        SourcesSnapshot::of_file(&config.expect("valid"))
    }

    const NEW: &str =
        "new: {verifier: {type: token, from: 'header:X-Passphrase'}}, other: {verifier: github}";

    #[test]
    fn unchanged_sources_are_not_compiled_again() {
        let sources = snapshot(NEW);
        let first = Schemes::default().updated(&sources);

        let second = first.updated(&sources);

        assert!(Arc::ptr_eq(
            &first.compiled["new"].scheme,
            &second.compiled["new"].scheme
        ));
    }

    #[test]
    fn earlier_version_masks_the_credentials_of_a_new_source() {
        let earlier = Schemes::default();
        assert!(!earlier.hides_header("new", "x-passphrase"));

        earlier.updated(&snapshot(NEW));

        assert!(earlier.hides_header("new", "x-passphrase"));
    }

    #[test]
    fn credentials_stay_masked_after_their_source_was_renamed() {
        let schemes = Schemes::default().updated(&snapshot(NEW));

        assert!(schemes.hides_header("new", "x-passphrase"));
        assert!(schemes.hides_header("old", "x-passphrase"));
        assert!(!schemes.hides_header("other", "x-passphrase"));
    }

    #[test]
    fn key_is_masked_in_a_header_that_repeats_the_url() {
        let header = (
            b"X-Original-Uri".to_vec(),
            b"/ingest/try?key=abc&a=1".to_vec(),
        );

        assert_eq!(
            Schemes::default().shown_headers("try", b"/", &[header])[0].1,
            format!("/ingest/try?key={MASK}&a=1")
        );
    }

    fn shown_value(schemes: &Schemes, name: &str) -> String {
        let headers = [(name.into(), "value".into())];
        let (_, value) = schemes.shown_headers("s", b"/", &headers).remove(0);
        value
    }

    #[test]
    fn credentials_are_masked_in_headers_and_queries() {
        let schemes = Schemes::default();

        for name in [
            "Authorization",
            "COOKIE",
            "X-Gitlab-Token",
            "x-api-key",
            "Client-Secret",
        ] {
            assert_eq!(shown_value(&schemes, name), MASK, "{name}");
        }
        assert_eq!(shown_value(&schemes, "X-Event"), "value");

        let target = schemes.shown_target("s", b"/ingest/s?token=abc&a=1&KEY=x");
        assert_eq!(target, format!("/ingest/s?token={MASK}&a=1&KEY={MASK}"));

        let target =
            schemes.shown_target("s", b"/ingest/s?access%5Ftoken=abc&%6Bey=x&a%20b=%41&%zz=1");
        assert_eq!(
            target,
            format!("/ingest/s?access%5Ftoken={MASK}&%6Bey={MASK}&a%20b=%41&%zz=1")
        );
    }
}
