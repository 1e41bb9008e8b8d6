//! Prevents production systems from running with the default secrets of `docker-compose.yml` and
//! `.env.example`, which are public. With `HOOKS_ENVIRONMENT=production`, no program starts with
//! such a secret.

use super::StartError;
use crate::config::dev::ENVIRONMENT_VARIABLE;

/// Every default secret contains the text `development-only`, either as it is or in base64.
const DEFAULT_SECRET_MARKERS: [&str; 2] = ["development-only", "ZGV2ZWxvcG1lbnQtb25s"];

/// In production, rejects default secrets. The error contains the variables, but not their values.
///
/// # Errors
/// If a variable has its value for development.
pub fn check() -> Result<(), StartError> {
    let text = |os: std::ffi::OsString| os.to_string_lossy().into_owned();
    let variables: Vec<_> = std::env::vars_os()
        .map(|(name, value)| (text(name), text(value)))
        .collect();
    check_variables(&variables)
}

fn check_variables(variables: &[(String, String)]) -> Result<(), StartError> {
    let is_production = variables
        .iter()
        .any(|(name, value)| name == ENVIRONMENT_VARIABLE && value == "production");
    if !is_production {
        return Ok(());
    }

    let mut with_defaults: Vec<&str> = variables
        .iter()
        .filter(|(_, value)| {
            DEFAULT_SECRET_MARKERS
                .iter()
                .any(|mark| value.contains(mark))
        })
        .map(|(name, _)| name.as_str())
        .collect();
    if with_defaults.is_empty() {
        return Ok(());
    }

    with_defaults.sort_unstable();
    Err(StartError::from(format!(
        "{ENVIRONMENT_VARIABLE} is `production`, but these variables contain public development defaults: {}; \
         set each of them to a secret of your own",
        with_defaults.join(", ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_pairs(pairs: &[(&str, &str)]) -> Result<(), StartError> {
        let owned: Vec<_> = pairs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        check_variables(&owned)
    }

    #[test]
    fn production_rejects_default_secrets_without_showing_them() {
        let with_defaults = [
            (
                "HOOKS_DATABASE_URL",
                "postgres://hooks:development-only-ingest@postgres/hooks",
            ),
            ("DEMO_WEBHOOK_SECRET", "whsec_ZGV2ZWxvcG1lbnQtb25seS1kZW1v"),
            ("OTHER", "fine"),
        ];
        assert_eq!(check_pairs(&with_defaults).ok(), Some(()));

        let error =
            check_pairs(&[&with_defaults[..], &[(ENVIRONMENT_VARIABLE, "production")]].concat())
                .expect_err("refused");
        assert!(
            error
                .to_string()
                .contains("DEMO_WEBHOOK_SECRET, HOOKS_DATABASE_URL"),
            "{error}"
        );
        assert!(
            !error.to_string().contains("whsec") && !error.to_string().contains("postgres:"),
            "{error}"
        );

        assert_eq!(
            check_pairs(&[(ENVIRONMENT_VARIABLE, "production"), ("OTHER", "fine")]).ok(),
            Some(())
        );
    }
}
