//! The statements that read managed sources.

use hooks_postgres::FromRow;
use serde_json::Value;
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    pub(super) REVISION =
        "select revision, change_id, clock_timestamp() as now from hooks_relay.source_revision";

    pub(super) VERSIONS =
        "select name, version from hooks_relay.sources where verifier is not null";

    /// The managed sources with these names, without their secrets.
    pub(super) DEFINITIONS =
        "select name, version, verifier, settings, deleted_at is not null as is_deleted,
             secrets_until, has_verify_token,
             null::bytea[] as signing, null::bytea as verify_token, null::bytea as recover_key
         from hooks_relay.managed_sources
         where name = any($names)";

    pub(super) DEFINITIONS_WITH_SECRETS = include_str!("definitions_with_secrets.sql");
}

#[derive(Debug, Clone, Copy, FromRow)]
pub(super) struct Revision {
    pub revision: i64,
    /// A random id of the latest change. Unlike `revision`, it never repeats after a restore.
    pub change_id: Uuid,
    pub now: OffsetDateTime,
}

#[derive(Debug, FromRow)]
pub(super) struct SourceVersion {
    pub name: String,
    pub version: Uuid,
}

/// A managed source as it is stored. The secrets are None in services that may not read them.
#[derive(Debug, FromRow)]
pub(super) struct SourceDefinition {
    pub name: String,
    pub version: Uuid,
    pub verifier: String,
    pub settings: Value,
    pub is_deleted: bool,
    /// When each of the secrets in `signing` expires, if it does.
    pub secrets_until: Vec<Option<OffsetDateTime>>,
    pub has_verify_token: bool,
    /// The encrypted signing secrets, newest first.
    pub signing: Option<Vec<Vec<u8>>>,
    pub verify_token: Option<Vec<u8>>,
    pub recover_key: Option<Vec<u8>>,
}
