-- Sources: their secrets, samples and rejected requests, and the revision of managed sources. A
-- *managed* source is defined in the database instead of in hooks.yaml, and is the only kind whose
-- row has a `verifier` (docs/design/ingest.md#managed-sources).

-- The encrypted secrets that providers sent in a handshake.
create or replace view hooks_relay.captured_secrets as
select source, captured as sealed, captured_at, renewable_until
from hooks_relay.source_secrets
where captured is not null;

-- What every service may know about managed sources.
create or replace view hooks_relay.managed_sources as
select
    source_row.name, source_row.version, source_row.verifier, source_row.settings,
    source_row.created_at, source_row.deleted_at, source_row.problem,
    coalesce(secrets.signing_until, '{}') as secrets_until,
    secrets.verify_token is not null as has_verify_token
from hooks_relay.sources source_row
left join hooks_relay.source_secrets secrets on secrets.source = source_row.name
where source_row.verifier is not null;

-- The settings that say how long data is kept, but can mean months or minutes, such as `6m`.
-- Nothing is deleted by them. `source` is null for a `key` that belongs to no source. A row goes
-- when a service records the corrected setting.
create or replace view hooks_relay.ambiguous_periods as
select null::text as source, name as key, ambiguous_retention as written
from hooks_relay.retention_settings
where ambiguous_retention is not null
union all
select name, 'retention', ambiguous_retention
from hooks_relay.sources
where ambiguous_retention is not null;

-- Revisions and versions --------------------------------------------------------------------------

-- Counts a change of the managed sources in `source_revision`, and notifies the services. Updates
-- and deletions call this before their statement, so that they lock the revision before any row.
create or replace function hooks_relay.raise_source_revision()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    update hooks_relay.source_revision set revision = revision + 1, change_id = gen_random_uuid();
    perform pg_notify('hooks', '!sources');
    return new;
end
$$;
revoke execute on function hooks_relay.raise_source_revision from public;

create or replace trigger raise_revision_on_insert
before insert on hooks_relay.sources
for each row when (new.verifier is not null)
execute function hooks_relay.raise_source_revision();

create or replace trigger raise_revision
before update of name, verifier, settings, deleted_at or delete on hooks_relay.sources
for each statement
execute function hooks_relay.raise_source_revision();

create or replace trigger raise_revision_on_insert
before insert on hooks_relay.source_secrets
for each row
when (new.signing <> '{}' or new.verify_token is not null or new.recover_key is not null)
execute function hooks_relay.raise_source_revision();

create or replace trigger raise_revision
before update of source, signing, signing_until, verify_token, recover_key or delete
on hooks_relay.source_secrets
for each statement
execute function hooks_relay.raise_source_revision();

-- Gives an edited source a new version, and resets the state that the edit makes obsolete.
create or replace function hooks_relay.change_source()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    new.version := gen_random_uuid();
    new.problem := null;

    if new.deleted_at is not null then
        new.expect_every := null;
    elsif new.verifier is not null
        and (old.deleted_at is not null or old.verifier is distinct from new.verifier)
    then
        -- The source starts again without a secret.
        new.handshake_opened_at := clock_timestamp();
    end if;

    return new;
end
$$;
revoke execute on function hooks_relay.change_source from public;

create or replace trigger change_source
before update of verifier, settings, deleted_at on hooks_relay.sources
for each row
execute function hooks_relay.change_source();

-- Drops secrets when a source is deleted or gets another verifier. A secret that was captured in a
-- handshake does not record its verifier, so it must not outlive the verifier for which it was
-- captured.
create or replace function hooks_relay.drop_obsolete_secrets()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    if new.deleted_at is not null then
        perform hooks_relay.erase_source_secrets(new.name);
    elsif new.verifier is null then
        -- A source in hooks.yaml has taken over the name. Drop only the secrets of the managed
        -- source, because the new source uses the remaining columns.
        update hooks_relay.source_secrets
        set signing = '{}', signing_until = '{}', verify_token = null, recover_key = null
        where source = new.name;
    else
        update hooks_relay.source_secrets
        set captured = null, renewable_until = null, for_renewal = null
        where source = new.name;
    end if;

    return null;
end
$$;
revoke execute on function hooks_relay.drop_obsolete_secrets from public;

create or replace trigger drop_obsolete_secrets
after update of verifier, deleted_at on hooks_relay.sources
for each row
when (
    old.verifier is distinct from new.verifier
    or old.deleted_at is null and new.deleted_at is not null
) execute function hooks_relay.drop_obsolete_secrets();

-- Gives a source a new version when its secrets change.
create or replace function hooks_relay.change_source_secrets()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    update hooks_relay.sources
    set version = gen_random_uuid(), problem = null
    where name in (old.source, new.source);
    return null;
end
$$;
revoke execute on function hooks_relay.change_source_secrets from public;

create or replace trigger add_secrets
after insert on hooks_relay.source_secrets
for each row
when (new.signing <> '{}' or new.verify_token is not null or new.recover_key is not null)
execute function hooks_relay.change_source_secrets();

create or replace trigger change_secrets
after update of source, signing, signing_until, verify_token, recover_key or delete
on hooks_relay.source_secrets
for each row
execute function hooks_relay.change_source_secrets();

-- What the inspector may do with secrets, none of which it can read -------------------------------

-- Waits for other changes of managed sources, and blocks them until the transaction ends.
create or replace function hooks_relay.lock_sources()
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform from hooks_relay.source_revision for update;
end
$$;
revoke execute on function hooks_relay.lock_sources from public;

-- Adds a signing secret and drops the expired ones. Earlier secrets stay valid for at most
-- `overlap_seconds`. A secret from a handshake has no expiry, so it is dropped only if the overlap
-- is 0. Returns false and changes nothing if more than 10 secrets would be valid (`MAX_SECRETS` in
-- shared/core).
--
-- If no earlier secret stays valid, or if they were all erased before, the earlier secrets count as
-- revoked. The push-workers' copy (`for_renewal`) is then deleted at once, and ingest later stores
-- the new secret there.
create or replace function hooks_relay.add_source_secret(
    source_name text, sealed bytea, overlap_seconds float8
) returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    changed_at timestamptz;
    kept bytea[];
    kept_until timestamptz[];
begin
    perform hooks_relay.lock_sources();
    changed_at := clock_timestamp();

    select array_agg(old.secret order by old.ordinal), array_agg(ends_at order by old.ordinal)
    into kept, kept_until
    from hooks_relay.source_secrets secrets,
        unnest(
            secrets.signing, secrets.signing_until
        ) with ordinality as old (secret, until, ordinal),
        least(old.until, changed_at + make_interval(secs => overlap_seconds)) as ends_at
    where secrets.source = source_name and ends_at > changed_at;
    if cardinality(kept) >= 10 then
        return false;
    end if;

    if kept is null
        and (
            exists (
                select from hooks_relay.source_secrets
                where source = source_name and signing <> '{}'
            )
            or exists (
                select from hooks_relay.source_heads
                where source = source_name and last_sequence > 0
            )
        ) then
        update hooks_relay.sources set secrets_revoked_at = changed_at where name = source_name;
        update hooks_relay.source_secrets set for_renewal = null where source = source_name;
    end if;

    insert into hooks_relay.source_secrets (source, signing, signing_until)
    values (source_name, array_prepend(sealed, kept), array_prepend(null, kept_until))
    on conflict (source) do update
    set
        signing = excluded.signing,
        signing_until = excluded.signing_until,
        rotated_at = case when kept is not null then changed_at end;

    update hooks_relay.source_secrets
    set captured = null, renewable_until = null
    where source = source_name and captured is not null and overlap_seconds = 0;

    return true;
end
$$;
revoke execute on function hooks_relay.add_source_secret from public;

-- Lets the inspector recognize the newest secret without reading it: returns the header of the
-- encrypted value and the SHA-256 of all of it. The header consists of two bytes, the id of the
-- encryption key, and a nonce of 12 bytes (shared/core/src/secrets/sealed.rs).
create or replace function hooks_relay.source_secret_digest(source_name text)
    returns table (header bytea, sha256 bytea)
    language sql stable security definer set search_path = pg_catalog, pg_temp as $$
    select
        substring(secrets.signing[1] for 2 + get_byte(secrets.signing[1], 1) + 12),
        sha256(secrets.signing[1])
    from hooks_relay.source_secrets secrets
    where secrets.source = source_name and length(secrets.signing[1]) >= 2
$$;
revoke execute on function hooks_relay.source_secret_digest from public;

-- Replaces the verify token, or removes it (null).
create or replace function hooks_relay.set_verify_token(source_name text, sealed bytea)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    insert into hooks_relay.source_secrets (source, verify_token)
    values (source_name, sealed)
    on conflict (source) do update
    set verify_token = excluded.verify_token;
end
$$;
revoke execute on function hooks_relay.set_verify_token from public;

-- Replaces the API key that a managed source uses to recover missed events (`recover`). When a
-- source gets its first key, recovery covers the events from then on. Null removes the key and the
-- state of recovery.
create or replace function hooks_relay.set_recover_key(source_name text, sealed bytea)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    if not exists (select from hooks_relay.managed_sources where name = source_name) then
        return;
    elsif sealed is null then
        update hooks_relay.source_secrets
        set recover_key = null
        where source = source_name and recover_key is not null;
        delete from hooks_relay.recoveries where source = source_name;
        delete from hooks_relay.redelivery_requests where source = source_name;
    else
        insert into hooks_relay.source_secrets (source, recover_key)
        values (source_name, sealed)
        on conflict (source) do update
        set recover_key = excluded.recover_key;
        insert into hooks_relay.recoveries (source) values (source_name) on conflict do nothing;
    end if;
end
$$;
revoke execute on function hooks_relay.set_recover_key from public;

-- Erases every secret of a managed source, including those from handshakes and for renewing
-- signatures.
create or replace function hooks_relay.erase_source_secrets(source_name text)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform hooks_relay.set_recover_key(source_name, null);
    delete from hooks_relay.source_secrets secrets
    using hooks_relay.sources source_row
    where secrets.source = source_name
        and source_row.name = secrets.source
        and source_row.verifier is not null;
end
$$;
revoke execute on function hooks_relay.erase_source_secrets from public;

-- Samples -----------------------------------------------------------------------------------------

-- The head (newest sequence) of each source, both with and without *samples*: the events of
-- `hooksctl send`, and events that ingest has fetched from the provider's API. We sign samples
-- ourselves, so they don't prove that the provider's webhooks work. To check that they work, read
-- `provider_sequence` and `provider_received_at`, which ignore samples.
--
-- Only storing a sample writes the columns `…_without_samples`. If an event has followed the last
-- sample, it is the provider's, so the ordinary head applies.
create or replace view hooks_relay.provider_heads as
select source, last_sequence, last_received_at,
    case when newest.is_sample then sequence_without_samples else last_sequence end
        as provider_sequence,
    case when newest.is_sample then received_at_without_samples else last_received_at end
        as provider_received_at
from hooks_relay.source_heads
cross join lateral (
    -- Count events instead of comparing sequences, because a restore also raises the head.
    select last_sample_sequence is not null
        and hooks_relay.count_events(source, last_sample_sequence, last_sequence) = 0 as is_sample
) newest;

-- Rejected requests -------------------------------------------------------------------------------

-- How many requests each source has rejected since `since`, which is rounded down to a minute and
-- must be within the last day. Sources without rejections are left out.
create or replace function hooks_relay.rejections_since(since timestamptz)
    returns table (source text, requests bigint, last_reason text)
    language sql stable as $$
    select rejections.source, rejections.total - first_minute.total_before,
        rejections.newest_reason
    from hooks_relay.source_rejections rejections
    cross join lateral (
        select total_before
        from hooks_relay.rejection_minutes
        where source = rejections.source and minute >= date_trunc('minute', since)
        order by minute
        limit 1
    ) first_minute
$$;

-- Whether something that began at `since` had lasted for `duration` at `until`. A `since` in the
-- future means that the clock was set back. The real age is then unknown, so it counts as long
-- enough, because it would otherwise count as brief until the clock has caught up.
create or replace function hooks_relay.has_lasted(
    since timestamptz, duration interval, until timestamptz
) returns bool
    language sql stable
    return since + duration <= until or since > now() + interval '1 minute';

-- The sources that seem to reject their provider's requests, or did within the last hour. Each has
-- one row, with the series of rejections that is the best evidence.
--
-- - `is_persistent`: the series has lasted long enough to be worth an alert.
-- - `is_over`: the source or its provider was corrected, as far as anybody can tell yet.
-- - `outage_since`: since when the source has rejected at least three requests and accepted none.
create or replace view hooks_relay.rejection_streaks as
select distinct on (source) *
from (
    -- Requests that look like the provider's count even while others are accepted.
    select source, true as is_from_provider, provider_requests as requests,
        provider_first_at as first_at, provider_last_at as last_at,
        provider_last_status as last_status, provider_last_reason as last_reason,
        -- If no event was accepted since the series began, it counts as lasting until now, so a
        -- single burst becomes persistent after five minutes.
        provider_requests >= 3 and hooks_relay.has_lasted(provider_first_at, '5 minutes', case
            when provider_first_at > head.provider_received_at then now()
            else provider_last_at
        end)
            as is_persistent,
        -- An accepted event alone proves little, because the provider may have a second webhook
        -- that still has a wrong secret. So also require 30 quiet seconds, or a changed secret.
        (
            head.provider_received_at > provider_last_at
            and (
                provider_last_at <= now() - interval '30 seconds'
                or secret_changed_at between provider_last_at and head.provider_received_at
            )
        ) is true as is_over,
        case when requests >= 3 and first_at > head.provider_received_at then first_at end
            as outage_since
    from hooks_relay.source_rejections
    left join hooks_relay.provider_heads head using (source)
    where provider_last_at > now() - interval '1 hour'
    union all
    -- Requests that may or may not be the provider's count until the next accepted event. Anybody
    -- can send such a request, so if the source has worked before, a series needs three of them.
    select source, false, requests, first_at, last_at, last_status, last_reason,
        requests >= 3 and hooks_relay.has_lasted(first_at, '5 minutes', now())
            and head.provider_received_at > 'epoch',
        false, null
    from hooks_relay.source_rejections
    join hooks_relay.provider_heads head using (source)
    where classified_total is distinct from total
        and head.provider_received_at < first_at
        and last_at > now() - interval '1 day'
        and (requests >= 3 or head.provider_received_at = 'epoch')
) streak
order by source, is_over, is_persistent desc, is_from_provider desc;

-- The sources whose status is shown as rejecting. A source that lacks its secret is left out,
-- because it has a status of its own, which ends as soon as the secret is set.
create or replace view hooks_relay.rejecting_sources as
select source, last_reason
from hooks_relay.rejection_streaks
where last_reason <> 'needs_secret' and not is_over;

-- The five unknown source names with the most requests, among those used within the last hour. The
-- names are untrusted, because anybody can send a request to any name.
create or replace view hooks_relay.recent_unknown_sources as
select name, requests
from hooks_relay.unknown_sources unknown_source
where last_at > now() - interval '1 hour'
    and not exists (
        select from hooks_relay.source_heads head
        where head.source = unknown_source.name and head.last_received_at > unknown_source.last_at)
order by requests desc, last_at desc
limit 5;
