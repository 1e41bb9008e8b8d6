//! Tests of whole configuration files.

mod reference;

use crate::whole_config::WholeConfig;
use hooks_core::config::*;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_verify::Verifier;
use std::path::Path;
use std::time::Duration;

const VALID_FILE: &str = "\
database_url: postgres://u:${PW}@db/hooks
skew_window: 10m
retention: 7d
sources:
  render:
    verifier: standard_webhooks
    secrets: [\"${NEW}\", \"${OLD:-old-secret}\"]
    skew_window: 0s
    retention: forever
  own:
    verifier:
      type: hmac
      signature: [\"header:X-Sig\"]
      signed: \"{body}\"
    secret: $${not a variable}
    skew_window: 2m
trusted_proxies: [10.0.0.0/8, \"::1\"]
";

fn env(name: &str) -> Option<String> {
    match name {
        "PW" => Some("p".to_owned()),
        "NEW" => Some("new-secret".to_owned()),
        _ => None,
    }
}

fn read(text: &str, service: Service) -> Result<WholeConfig, ConfigError> {
    parse("hooks.yaml", text, Path::new("."), service, &env)
}

fn texts(secrets: &[Secret]) -> Vec<&str> {
    secrets.iter().map(Secret::expose_secret).collect()
}

fn errors(text: &str, service: Service) -> String {
    read(text, service).expect_err("faults").to_string()
}

fn file_with_recover(recover: &str) -> String {
    format!(
        "database_url: x\nsources:\n  a:\n    verifier: github\n    secret: s\n    recover: \
         {{{recover}}}\n"
    )
}

fn read_recover(text: &str, service: Service) -> Option<RecoverSettings> {
    let config = read(text, service).expect("good");
    config.file_sources()["a"].recover.clone()
}

#[test]
fn recovery_needs_its_own_settings_and_only_ingest_reads_the_token() {
    let good = file_with_recover(
        "with: github, repository: acme/shop, hook: 7, token: '${NEW}', every: 1h",
    );
    let recover = |service| read_recover(&good, service);

    let read_by_ingest = recover(Service::Ingest).expect("recover");
    assert_eq!(
        read_by_ingest.provider,
        RecoveryProvider::GitHub {
            hook: "repos/acme/shop/hooks/7".into(),
            app: None
        }
    );
    assert_eq!(read_by_ingest.credential.expose_secret(), "new-secret");
    assert!(!format!("{read_by_ingest:?}").contains("new-secret"));

    assert_eq!(
        recover(Service::Hooksctl)
            .expect("recover")
            .credential
            .expose_secret(),
        ""
    );
    assert!(recover(Service::Inspector).is_none() && recover(Service::PushWorker).is_none());

    for (recover, error) in [
        ("with: gitlab", "recover.with: is not one of github, stripe"),
        (
            "with: github, hook: 7, token: t",
            "set one of `repository`, `organization` and `app`",
        ),
        (
            "with: github, repository: acme, hook: 7, token: t",
            "use one such as acme/shop",
        ),
        (
            "with: github, repository: ../shop, hook: 7, token: t",
            "use one such as acme/shop",
        ),
        (
            "with: github, organization: acme, token: t",
            "recover.hook: is missing",
        ),
        (
            "with: github, organization: acme, hook: x, token: t",
            "recover.hook: must be a whole number",
        ),
        (
            "with: github, organization: acme, hook: 7",
            "recover.token: is missing",
        ),
        ("with: github, app: 7, token: t", "recover.key: is missing"),
        (
            "with: stripe, key: 'a b'",
            "recover.key: is empty, or contains a space",
        ),
        (
            "with: stripe, key: k, every: 10s",
            "recover.every: must be from 1m to 1d",
        ),
        (
            "with: stripe, key: k, api_url: 'http://stripe.example'",
            "recover.api_url: must begin with https://",
        ),
        (
            "with: stripe, key: k, token: t",
            "recover.token: does not apply",
        ),
        (
            "with: github, app: 7, hook: 7, key: k",
            "recover.hook: does not apply",
        ),
        ("with: stripe, key: k, tokn: x", "recover.tokn: unknown key"),
    ] {
        let message = errors(&file_with_recover(recover), Service::Ingest);
        assert!(message.contains(error), "{recover}: {message}");
    }
}

#[test]
fn missing_keys_have_defaults() {
    let config = read(VALID_FILE, Service::Ingest).expect("good");

    assert_eq!(
        config.database_url.expose_secret(),
        "postgres://u:p@db/hooks"
    );

    let render = &config.file_sources()["render"];
    assert_eq!(texts(&render.secrets), ["new-secret", "old-secret"]);
    assert_eq!(render.retention, Retention::Forever);
    assert_eq!(
        config.file_sources()["own"].retention,
        Retention::For(Duration::from_secs(7 * 86_400))
    );
    assert_eq!(
        texts(&config.file_sources()["own"].secrets),
        ["${not a variable}"]
    );

    assert_eq!(config.ingest.writers, 4);
    assert_eq!(config.push.retry.max_attempts(), 10);
    assert_eq!(config.trusted_proxies.len(), 2);
    assert_eq!(
        config.warnings.len(),
        1,
        "a skew_window of zero causes a warning"
    );
}

/// Returns a verifier that signs a timestamp. `keys` are added to its `timestamp`.
fn scheme(keys: &str) -> String {
    format!(
        "{{type: hmac, signature: 'header:X-S', signed: '{{timestamp}}{{body}}', timestamp: \
         {{from: 'header:X-T'{keys}}}}}"
    )
}

/// Ingest rejects old requests, and subscribe skips stale events of a new listener. Both must use
/// the same age.
#[test]
fn ingest_and_subscribe_use_the_same_maximum_age() {
    for (top_keys, source_keys, verifier, seconds) in [
        ("", "", scheme(""), Some(300)),
        ("skew_window: 10m\n", "", scheme(""), Some(600)),
        ("skew_window: 10m\n", "", scheme(", max_age: 60"), Some(60)),
        (
            "skew_window: 10m\n",
            ", skew_window: 2m",
            scheme(", max_age: 60"),
            Some(120),
        ),
        (
            "skew_window: 10m\n",
            ", skew_window: 0s",
            scheme(""),
            Some(600),
        ),
        ("skew_window: 10m\n", "", "stripe".to_owned(), Some(300)),
        ("", ", skew_window: 1h", "linear".to_owned(), Some(3600)),
        (
            "skew_window: 10m\n",
            "",
            "{preset: linear, timestamp: {max_age: 60}}".to_owned(),
            Some(60),
        ),
        ("skew_window: 10m\n", "", scheme(", max_age: null"), None),
        (
            "skew_window: 10m\n",
            ", skew_window: 0s",
            scheme(", max_age: null"),
            None,
        ),
        (
            "",
            ", skew_window: 2m",
            scheme(", max_age: null"),
            Some(120),
        ),
    ] {
        let text = format!(
            "database_url: postgres://h/d\n{top_keys}sources:\n  a: {{verifier: {verifier}, \
             secret: a-secret-of-some-length{source_keys}}}\n"
        );

        let config = read(&text, Service::Ingest).expect("good");
        let source = &config.file_sources()["a"];
        let compiled = Verifier::compile(&source.verification(&config)).expect("compiles");
        assert_eq!(
            compiled.verifier.summary()[0].max_age,
            seconds,
            "enforced: {text}"
        );

        let config = read(&text, Service::Subscribe).expect("good");
        let filtered_by =
            hooks_verify::stale_after(&config.file_sources()["a"].verification(&config))
                .expect("a verifier");
        assert_eq!(
            filtered_by.map(|age| age.as_secs() as i64),
            seconds,
            "filtered by: {text}"
        );
    }
}

/// YAML reads none of these values as a string. No error may contain them.
#[test]
fn secrets_that_yaml_changes_are_rejected_without_being_shown() {
    let values = [
        "1234e10",
        "0x12ab",
        "123.10",
        "+123",
        "987654321",
        "987654321987654321987654321",
        "true",
        "!hunter2",
        "!!int hunter2",
        "${987654321}",
        "${hunter 2}",
    ];
    let places = [
        (
            "sources.a.secret",
            "sources:\n  a:\n    verifier: github\n    secret: VALUE\n",
        ),
        (
            "sources.a.secrets",
            "sources:\n  a:\n    verifier: github\n    secrets:\n      - fine\n      - VALUE\n",
        ),
        (
            "sources.a.verifier.secret",
            "sources:\n  a:\n    verifier:\n      preset: github\n      secret: VALUE\n",
        ),
        (
            "push.subscriptions.shop.secret",
            "sources: {a: {verifier: github}}\npush:\n  subscriptions:\n    shop:\n      secret: \
             VALUE\n",
        ),
    ];

    for (value, (key, text)) in values
        .iter()
        .flat_map(|value| places.map(|place| (value, place)))
    {
        let message = match read(&text.replace("VALUE", value), Service::Hooksctl) {
            Ok(config) => format!(
                "{:?}",
                hooks_push_api::declared::check(&config, &config.push).expect_err(key)
            ),
            Err(error) => error.to_string(),
        };

        assert!(message.contains(key), "{value}: {message}");
        assert!(
            message.contains("put it in quotes") || value.starts_with('$'),
            "{value}: {message}"
        );
        let is_shown = ["123", "12ab", "987", "hunter"]
            .iter()
            .any(|part| message.contains(part));
        assert!(!is_shown, "{value}: {message}");
    }
}

#[test]
fn secret_in_the_wrong_place_is_not_shown() {
    for (keys, expected) in [
        (
            "verifier: github, secret_file: new-secret",
            "a.secret_file: the file cannot be read",
        ),
        (
            "verifier: github, secret_file: '${NEW}'",
            "a.secret_file: the file cannot be read",
        ),
        (
            "verifier: github, secret:new-secret",
            "a.secret:…: unknown key (did you mean `secret`?)",
        ),
        (
            "verifier: github, secret: s, retention: '1${NEW}'",
            "a.retention: `1${NEW}` is not a duration",
        ),
    ] {
        let text = format!("database_url: x\nsources:\n  a: {{{keys}}}\n");

        let message = errors(&text, Service::Hooksctl);

        assert!(message.contains(expected), "{message}");
        assert!(!message.contains("new-secret"), "{message}");
    }
}

#[test]
fn quoted_secrets_and_secrets_with_dollar_signs_are_unchanged() {
    let text = "sources:\n  a: {verifier: github, secret: '1234e10'}\n  b:\n    verifier: \
        github\n    secret: pa$$wo$rd$\n";

    let config = read(text, Service::Hooksctl).expect("good");

    assert_eq!(texts(&config.file_sources()["a"].secrets), ["1234e10"]);
    assert_eq!(texts(&config.file_sources()["b"].secrets), ["pa$$wo$rd$"]);
}

/// Returns the warnings about the verifier of the source `a`.
fn warnings(text: &str) -> String {
    let config = read(text, Service::Hooksctl).expect("good");
    let source = &config.file_sources()["a"];
    Verifier::compile(&source.verification(&config))
        .expect("compiles")
        .warnings
        .join("\n")
}

#[test]
fn top_level_skew_window_that_a_scheme_overrides_causes_a_warning() {
    let stripe = "sources:\n  a: {verifier: stripe, secret: a-secret-of-some-length";
    let message = warnings(&format!("skew_window: 10m\n{stripe}}}\n"));
    assert!(
        message.contains("skew_window (600 s)") && message.contains("300 s"),
        "{message}"
    );

    for silent in [
        format!("{stripe}}}\n"),
        format!("skew_window: 5m\n{stripe}}}\n"),
        format!("skew_window: 10m\n{stripe}, skew_window: 2m}}\n"),
    ] {
        assert!(!warnings(&silent).contains("skew_window"), "{silent}");
    }
}

#[test]
fn services_that_do_not_verify_need_no_secrets() {
    let text = "database_url: postgres://h/d\nsources:\n  a: {verifier: github, secret: \
        \"${GONE}\", verify_token: \"${GONE}\"}\n";

    for service in [Service::Subscribe, Service::PushWorker, Service::Inspector] {
        let config = read(text, service).expect("no secret needed");
        assert!(config.file_sources()["a"].secrets.is_empty());
    }

    let message = errors(text, Service::Ingest);
    assert!(
        message
            .contains("hooks.yaml:3: sources.a.secret: the environment variable GONE is not set"),
        "{message}"
    );
}

#[test]
fn all_faults_are_reported_together_with_key_and_line() {
    let text = "\
databaseurl: x
sources:
  Bad Name: {verifier: github}
  a:
    verifier: github
    secret: \"\"
    retention: 3 moons
    body_size_limit: many
  b:
    secret: x
    colour: red
ingest:
  writers: 0
";

    let message = errors(text, Service::Ingest);

    for expected in [
        "hooks.yaml:1: databaseurl: unknown key",
        "database_url: is missing",
        "sources.Bad Name: `Bad Name` is not a valid source name",
        "hooks.yaml:6: sources.a.secret: is empty",
        "hooks.yaml:7: sources.a.retention: `3 moons` is not a duration",
        "hooks.yaml:8: sources.a.body_size_limit: `many` is not a size",
        "sources.b.verifier: is missing",
        "hooks.yaml:11: sources.b.colour: unknown key",
        "hooks.yaml:13: ingest.writers: must be a whole number from 1 to 64",
    ] {
        assert!(
            message.contains(expected),
            "expected {expected:?} in:\n{message}"
        );
    }
}

/// Returns a file with one source, followed by `section`.
fn file_with(section: &str) -> String {
    format!("database_url: postgres://h/d\nsources:\n  a: {{verifier: github}}\n{section}\n")
}

#[test]
fn contradicting_push_settings_are_rejected_with_all_their_keys() {
    let with = |push: &str| file_with(&format!("push: {push}"));

    let message = errors(
        &with("{lease: 30s, attempt_timeout: 30s}"),
        Service::PushWorker,
    );
    assert!(
        message.contains("push.lease")
            && message.contains("push.attempt_timeout")
            && message.contains("push.margin"),
        "{message}"
    );

    let message = errors(&with("{lease: 60s, drain: 61s}"), Service::PushWorker);
    assert!(
        message.contains("push.drain") && message.contains("push.lease"),
        "{message}"
    );

    let message = errors(&with("{concurrency: 0}"), Service::PushWorker);
    assert!(message.contains("push.concurrency"), "{message}");

    let message = errors(
        &with("{retry: {schedule: [5s, soon]}}"),
        Service::PushWorker,
    );
    assert!(message.contains("push.retry.schedule[1]"), "{message}");

    // The lease must be longer than timeout plus margin; equal is not enough.
    assert!(read(&with("{lease: 40s}"), Service::PushWorker).is_err());
    assert!(read(&with("{lease: 41s}"), Service::PushWorker).is_ok());
}

#[test]
fn only_exact_origins_are_accepted() {
    let with = |origins: &str| file_with(&format!("subscribe: {{allow_origins: [{origins}]}}"));

    let good = read(
        &with("\"https://app.example.com\", \"http://localhost:5173\""),
        Service::Subscribe,
    );
    assert_eq!(good.expect("good").subscribe.allow_origins.len(), 2);

    for (origin, message) in [
        ("https://app.example.com/", "use `https://app.example.com`"),
        (
            "https://App.example.com:443",
            "use `https://app.example.com`",
        ),
        (
            "https://app.example.com/page",
            "use `https://app.example.com`",
        ),
        ("*", "patterns are not supported"),
        ("null", "patterns are not supported"),
        ("app.example.com", "patterns are not supported"),
        ("https://*.example.com", "patterns are not supported"),
    ] {
        let errors = errors(&with(&format!("\"{origin}\"")), Service::Subscribe);
        assert!(
            errors.contains("subscribe.allow_origins[0]") && errors.contains(message),
            "{origin}: {errors}"
        );
    }
}

fn database_variables(name: &str) -> Option<String> {
    match name {
        "HOOKS_INGEST_DATABASE_URL" => Some("postgres://own/d".to_owned()),
        "HOOKS_DATABASE_URL" => Some("postgres://common/d".to_owned()),
        _ => None,
    }
}

fn database_url(text: &str, service: Service) -> String {
    let config = parse::<WholeConfig>("f", text, Path::new("."), service, &database_variables)
        .expect("good");
    config.database_url.expose_secret().to_owned()
}

#[test]
fn database_variable_of_the_service_has_precedence() {
    let text = "database_url: postgres://key/d\nsources:\n  a: {verifier: github}\n";
    let github = "sources:\n  a: {verifier: github, secret: s}\n";

    assert_eq!(
        database_url(
            &text.replace("github}", "github, secret: s}"),
            Service::Ingest
        ),
        "postgres://own/d"
    );
    assert_eq!(database_url(text, Service::Subscribe), "postgres://key/d");
    assert_eq!(
        database_url(github, Service::Subscribe),
        "postgres://common/d"
    );
}

fn standby_variables(name: &str) -> Option<String> {
    match name {
        "STANDBY" => Some("postgres://key/d".to_owned()),
        "HOOKS_INSPECTOR_READ_DATABASE_URL" => Some("postgres://own/d".to_owned()),
        _ => None,
    }
}

fn standby_url(text: &str, service: Service) -> Option<String> {
    let config =
        parse::<WholeConfig>("f", text, Path::new("."), service, &standby_variables).expect("good");
    let url = config.common.read_database_url?;
    Some(url.expose_secret().to_owned())
}

#[test]
fn only_services_that_read_events_resolve_the_url_of_the_standby() {
    let text = "database_url: postgres://h/d\nread_database_url: ${STANDBY}\nsources:\n  a: \
        {verifier: github, secret: s}\n";
    let url = |service| standby_url(text, service);

    assert_eq!(url(Service::Subscribe).as_deref(), Some("postgres://key/d"));
    assert_eq!(url(Service::Inspector).as_deref(), Some("postgres://own/d"));
    assert_eq!(url(Service::Ingest), None);
    assert!(
        read(text, Service::PushWorker).is_ok(),
        "the variable is not needed"
    );
    assert!(errors(text, Service::Subscribe).contains("read_database_url"));
}

#[test]
fn secret_file_loses_byte_order_mark_and_one_line_break() {
    let folder = std::env::temp_dir().join(format!("hooks-config-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("a folder");
    std::fs::write(folder.join("secret"), "\u{feff}s3cret\n").expect("a file");
    let text = "database_url: postgres://h/d\nsources:\n  a: {verifier: github, secret_file: \
        secret}\n  b: {verifier: github, secret_file: gone}\n";
    let read = |text: &str| parse::<WholeConfig>("f", text, &folder, Service::Ingest, &env);

    let message = read(text).expect_err("one file is missing").to_string();
    assert!(
        message.contains("sources.b.secret_file: the file cannot be read"),
        "{message}"
    );

    let good = text
        .lines()
        .filter(|line| !line.contains("gone"))
        .collect::<Vec<_>>()
        .join("\n");
    assert_eq!(
        texts(&read(&good).expect("good").file_sources()["a"].secrets),
        ["s3cret"]
    );

    let _ = std::fs::remove_dir_all(&folder);
}

#[test]
fn unknown_key_gets_the_nearest_valid_one() {
    let text = "
retension: 7d
ingest: {writer: 2}
sources:
  a: {verifier: github, secret: s, pasued: true}
";
    // Subscriptions are checked only once the sources are valid.
    let subscriptions = file_with("push: {subscriptions: {shop: {source: a, ulr: 'http://a'}}}");

    let mut message = errors(text, Service::Hooksctl);
    let config = read(&subscriptions, Service::Hooksctl).expect("valid sources");
    for error in hooks_push_api::declared::check(&config, &config.push).expect_err("unknown") {
        message += &error.to_string();
    }

    for (key, nearest) in [
        ("hooks.yaml:2: retension", "retention"),
        ("hooks.yaml:3: ingest.writer", "writers"),
        ("hooks.yaml:5: sources.a.pasued", "paused"),
        ("push.subscriptions.shop.ulr", "url"),
    ] {
        let expected = format!("{key}: unknown key (did you mean `{nearest}`?)");
        assert!(message.contains(&expected), "{message}");
    }
}

#[test]
fn only_the_inspector_needs_the_variables_of_its_secrets() {
    let text = file_with(
        "inspector:
  heartbeat_url: ${GONE}
  oidc:
    issuer: https://id.example.com
    client_id: 7
    client_secret: ${GONE}
    redirect_url: https://example.com/login/oidc",
    );

    assert!(read(&text, Service::Hooksctl).is_ok());
    let message = errors(&text, Service::Inspector);
    for key in ["inspector.heartbeat_url", "inspector.oidc.client_secret"] {
        let expected = format!("{key}: the environment variable GONE is not set");
        assert!(message.contains(&expected), "{message}");
    }
}
