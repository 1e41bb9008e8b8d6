//! The SQL statements of the commands that use the database. A test prepares each of them on the
//! migrated schema.

hooks_postgres::statements! {
    /// The subscriptions whose filter is a text. Locks their cursor rows, as a change must.
    pub(crate) SHORT_FILTERS =
        "select subscription.id, subscription.name, subscription.filter #>> '{}' as text,
             cursor_row.filter_id
         from hooks_relay.subscriptions subscription
         join hooks_relay.subscription_cursors cursor_row
             on cursor_row.subscription_id = subscription.id
         where jsonb_typeof(subscription.filter) = 'string' and subscription.deleted_at is null
         order by subscription.id
         for no key update of cursor_row";

    pub(crate) PIN_FILTER =
        "update hooks_relay.subscriptions set filter = $filter::jsonb where id = $id";

    /// Undoes what the trigger has done, so that deliveries still count as matched by the filter.
    pub(crate) RESTORE_FILTER_ID =
        "update hooks_relay.subscription_cursors set filter_id = $filter_id
         where subscription_id = $id";

    pub CREATE_ADMIN_INVITE = include_str!("create_admin_invite.sql");

    pub RECORD_BUILT_IN_FILE = include_str!("record_built_in_file.sql");

    /// How many connections this role may open to this database. Null if neither the role nor the
    /// database has a limit.
    pub OWN_CONNECTION_LIMIT =
        "select least(
             (select nullif(rolconnlimit, -1) from pg_roles where rolname = session_user),
             (select nullif(datconnlimit, -1) from pg_database where datname = current_database())
         )::bigint as connections";

    /// Stores a new token as a hash.
    pub CREATE_TOKEN =
        "insert into hooks_relay.tokens (id, name, kind, scopes, secret_hash, expires_at)
         values ($id, $name, $kind, $scopes, $secret_hash,
             now() + $lifetime_seconds::float8 * interval '1 second')
         returning id, name, kind, scopes, owner_id, created_by, created_at, expires_at,
             revoked_at, last_used_at, hooks_relay.effective_scopes(id) as effective_scopes";

    /// Stores the first administrator's token, unless it is stored already.
    pub CREATE_BOOTSTRAP_TOKEN =
        "insert into hooks_relay.tokens (id, name, kind, scopes, secret_hash)
         values ($id, 'bootstrap', 'pat', '{admin}', $secret_hash)
         on conflict (secret_hash) do nothing";

    /// For each of these sources, the parts of a request that contain or once contained
    /// credentials.
    pub SOURCE_CREDENTIALS =
        "select name, credentials from hooks_relay.sources where name = any($scopes) order by name";

    /// The tokens, newest first.
    pub LIST_TOKENS =
        "select id, name, kind, scopes, owner_id, created_by, created_at, expires_at,
             revoked_at, last_used_at, hooks_relay.effective_scopes(id) as effective_scopes
         from hooks_relay.tokens
         where $include_inactive
             or (revoked_at is null and (expires_at is null or expires_at > now()))
         order by created_at desc, id";

    /// Revokes a token. The row remains until maintenance deletes it. Returns no row if there is no
    /// such token. `is_changed` is false if it was revoked by an earlier transaction.
    pub REVOKE_TOKEN =
        "update hooks_relay.tokens
            set revoked_at = coalesce(revoked_at, now())
         where id = $id
         returning name, revoked_at = now() as is_changed";

    /// The role that has connected.
    pub SESSION_USER = "select session_user::text as name";

    /// Stores a token from the folder of `dev`, or updates the scopes of the stored one.
    pub UPSERT_DEV_TOKEN =
        "insert into hooks_relay.tokens (id, name, kind, scopes, secret_hash)
         values ($id, $name, $kind, $scopes, $secret_hash)
         on conflict (secret_hash) do update set scopes = excluded.scopes, revoked_at = null";

    /// Adds the managed sources to the scopes of some tokens.
    pub ADD_MANAGED_SCOPES =
        "update hooks_relay.tokens as token
         set scopes = token.scopes
             || array(select name from hooks_relay.managed_sources where name <> all(token.scopes))
         where secret_hash = any($secret_hashes)
             and exists (select from hooks_relay.managed_sources where name <> all(token.scopes))";

    /// The running services that have not applied the newest change of the managed sources.
    pub SERVICES_BEHIND =
        "select distinct service
         from hooks_relay.service_instances
         where seen_at > now() - $max_silent_seconds::float8 * interval '1 second'
             and coalesce(revision, -1) < (select revision from hooks_relay.source_revision)
             and exists (select from hooks_relay.managed_sources)
         order by service";

    pub PAUSE_SUBSCRIPTIONS = include_str!("pause_subscriptions.sql");
    pub OPEN_INCIDENTS = include_str!("open_incidents.sql");
    pub OLD_TRANSACTION = include_str!("old_transaction.sql");
    pub OLD_SLOTS = include_str!("old_slots.sql");

    /// Prepared transactions that nobody has finished for five minutes, or while 10,000 others ran.
    pub OLD_PREPARED_TRANSACTIONS =
        "select quote_literal(gid) as id, database::text
         from pg_prepared_xacts
         where prepared < now() - interval '5 minutes' or age(transaction) >= 10000
         order by prepared limit 5";

    /// Standbys without a replication slot that hold back vacuum, because their oldest query is
    /// 100,000 transactions old. `OLD_SLOTS` uses the same limit.
    pub OLD_STANDBY_QUERIES =
        "select application_name from pg_stat_activity
         where datname is null and usename is not null and age(backend_xmin) >= 100000";

    pub SEQUENCES = include_str!("sequences.sql");

    /// Makes a sequence continue after `highest_used`, unless it has passed that value meanwhile.
    pub RAISE_SEQUENCE =
        "select setval($name::text::regclass,
             greatest($highest_used, nextval($name::text::regclass)))";

    /// Records which version of a repeatable file the database has.
    pub RECORD_REPEATABLE_FILE =
        "insert into hooks_relay.repeatable_files (path, checksum) values ($path, $checksum)
         on conflict (path) do update set checksum = excluded.checksum, applied_at = now()";

    /// Which of these roles already exist, although hooks has not created them. Null if none does.
    pub FOREIGN_ROLES =
        "select string_agg(rolname::text, ', ' order by rolname) as names
         from pg_roles
         where (rolname = $owner or rolname::text = any($logins::text[]))
             and not exists (select from pg_roles where rolname = $owner and not rolcanlogin)";

    pub OTHER_INSTALLATIONS = include_str!("other_installations.sql");

    /// Builds the statement that sets a password. `alter role` accepts no parameters, so the
    /// server does the quoting.
    pub PASSWORD_STATEMENT =
        "select format('alter role %I password %L', $role::text, $password::text) as statement";

    pub DAYS = include_str!("days.sql");

    /// One page of a source's events of one day, with the stored and the actual hash of each body.
    /// The server computes the hashes, so that large bodies do not cross the network. Erased events
    /// are left out, because they have no hash.
    pub HASHES =
        "select sequence, encode(body_sha256, 'hex') as stored, encode(sha256(body), 'hex') as found
         from hooks_relay.events
         where source = $source and sequence > $after
             and received_at >= $day_start and received_at < $day_end
             and erased_at is null
         order by sequence
         limit $limit";

    /// Properties of the server for `hooksctl doctor`.
    pub SERVER =
        "select current_setting('server_version_num')::int as version,
             current_setting('server_version') as version_text,
             pg_is_in_recovery() as standby,
             current_setting('transaction_read_only') = 'on' as read_only,
             current_setting('fsync') = 'on' as fsync,
             coalesce(current_setting('neon.timeline_id', true), '') <> '' as is_neon,
             current_setting('autovacuum') = 'on' as autovacuum,
             current_user::text as role";

    /// The PostgreSQL timeline on which events were last numbered, and the server's current
    /// timeline, which is null if the server does not report it. The two differ after a failover.
    pub TIMELINE =
        "select (select timeline from hooks_relay.log_state) as remembered,
             hooks_relay.current_timeline() as current";

    /// Records whether this database is the real relay's or a copy.
    pub CONFIRM_DATABASE =
        "update hooks_relay.log_state
         set confirmed_database_id = coalesce(hooks_relay.current_database_id(), database_id),
             is_copy = $is_copy";

    /// Returns a row if the database has no id, because only its schema was restored.
    pub LACKS_DATABASE_ID =
        "select from pg_class
         where oid = to_regclass('hooks_relay.database_identity') and not relispopulated";

    /// Gives the database a new id. The relay treats that like a restore, so it raises the heads of
    /// all sources before it stores the next event.
    pub NEW_DATABASE_ID = "refresh materialized view hooks_relay.database_identity";

    /// Raises the head of every source past the sequences of any events that were lost in a
    /// failover or a restore, so that those sequences are not assigned again.
    pub RAISE_HEADS = "select hooks_relay.raise_heads(true) as raised";

    /// What the last complete run of maintenance could not do.
    pub MAINTENANCE_WARNINGS = "select unnest(warnings) as warning from hooks_relay.last_maintenance";

    /// The sources whose newest event has a time in the future.
    pub FUTURE_HEADS =
        "select source, last_received_at from hooks_relay.source_heads
         where last_received_at > now() + interval '1 minute' order by source";

    /// The services that have reported within the last hour, and how long ago.
    pub INSTANCES =
        "select service, version, max_connections, has_wrong_keys,
             extract(epoch from now() - seen_at)::float8 as silent,
             role,
             (select nullif(rolconnlimit, -1)::bigint
              from pg_roles
              where rolname = role and not rolsuper) as role_limit
         from hooks_relay.service_instances
         where seen_at > now() - interval '1 hour'
         order by service, started_at";

    /// How many connections users without special rights can open to this database.
    pub CONNECTION_LIMIT =
        "select least(nullif(datconnlimit, -1), current_setting('max_connections')::int
             - current_setting('superuser_reserved_connections')::int
             - coalesce(current_setting('reserved_connections', true)::int, 0))::bigint as allowed
         from pg_database where datname = current_database()";

    /// Withdraws a request for a recovery, unless another one has replaced it.
    pub WITHDRAW_RECOVERY =
        "update hooks_relay.recoveries
         set request_id = null, requested_at = null
         where source = $source and request_id = $request_id";

    pub CAPTURED_SECRET = include_str!("captured_secret.sql");
    pub RECORD_SECRET_SHOWN = include_str!("record_secret_shown.sql");

    /// The secrets of all sources, to encrypt them again.
    pub SOURCE_SECRETS =
        "select secrets.source, secrets.captured, secrets.for_renewal, secrets.signing,
             secrets.verify_token, secrets.recover_key, sources.verifier,
             sources.settings -> 'recover' as recover,
             array(
                 select coalesce(until > now(), true) from unnest(secrets.signing_until) until
             ) as is_valid
         from hooks_relay.source_secrets as secrets
         left join hooks_relay.sources on sources.name = secrets.source
         order by secrets.source";

    /// Stores a source's newly encrypted captured secrets, unless they have changed meanwhile.
    pub RESEAL_SOURCE =
        "update hooks_relay.source_secrets
         set captured = $captured, for_renewal = $for_renewal
         where source = $source
             and (captured, for_renewal) is not distinct from ($old_captured, $old_for_renewal)";

    /// Stores a managed source's newly encrypted secrets, unless they have changed meanwhile.
    pub RESEAL_MANAGED =
        "update hooks_relay.source_secrets
         set signing = $signing, verify_token = $verify_token, recover_key = $recover_key
         where source = $source
             and (signing, verify_token, recover_key)
                 is not distinct from ($old_signing, $old_verify_token, $old_recover_key)";

    /// The secrets of all subscriptions, to encrypt them again.
    pub SUBSCRIPTION_SECRETS =
        "select id, secret, previous_secret, older_secrets, encrypted_settings
         from hooks_relay.subscriptions
         where deleted_at is null order by id";

    /// Stores a subscription's newly encrypted secrets, unless they have changed meanwhile.
    pub RESEAL_SUBSCRIPTION =
        "update hooks_relay.subscriptions
         set (secret, previous_secret, older_secrets, encrypted_settings)
             = ($secret, $previous_secret, $older_secrets, $settings)
         where id = $id
             and (secret, previous_secret, encrypted_settings)
                 is not distinct from ($old_secret, $old_previous_secret, $old_settings)";
}

#[cfg(test)]
mod tests {
    use super::STATEMENTS;
    use hooks_testkit::db::TestDb;

    #[tokio::test]
    async fn every_statement_is_valid_on_the_migrated_schema() {
        let db = TestDb::create().await;
        let client = db.client().await;

        for sql in STATEMENTS
            .iter()
            .chain(hooks_inspector_domain::store::captured::STATEMENTS)
        {
            client
                .prepare(&hooks_postgres::number_parameters(sql.text))
                .await
                .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
        }
    }
}
