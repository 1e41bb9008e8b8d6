//! The databases that `hooks.yaml` names. Each error names the setting that is invalid.

use crate::FieldError;
use crate::config::{Config, ListenSetting};
use hooks_postgres::DatabaseTarget;

impl Config {
    /// The database of `database_url`.
    ///
    /// # Errors
    /// As [`DatabaseTarget::parse`].
    pub fn primary_target(&self) -> Result<DatabaseTarget, FieldError> {
        DatabaseTarget::parse(&self.database_url).map_err(naming("database_url"))
    }

    /// The database for LISTEN. None if `listen_database_url` is `off`.
    ///
    /// # Errors
    /// As [`DatabaseTarget::parse`].
    pub fn listen_target(&self) -> Result<Option<DatabaseTarget>, FieldError> {
        match &self.listen {
            ListenSetting::Same => self.primary_target().map(Some),
            ListenSetting::Url(url) => DatabaseTarget::parse(url)
                .map(Some)
                .map_err(naming("listen_database_url")),
            ListenSetting::Off => Ok(None),
        }
    }

    /// The database of `read_database_url`, if that is set.
    ///
    /// # Errors
    /// As [`DatabaseTarget::parse`].
    pub fn standby_target(&self) -> Result<Option<DatabaseTarget>, FieldError> {
        self.read_database_url
            .as_ref()
            .map(DatabaseTarget::parse_standby)
            .transpose()
            .map_err(naming("read_database_url"))
    }
}

fn naming(key: &'static str) -> impl Fn(FieldError) -> FieldError {
    move |error| format!("{key}: {error}").into()
}
