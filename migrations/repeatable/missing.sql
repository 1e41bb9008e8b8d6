-- Records the periods in which webhooks may be missing (docs/design/console.md#problems), for
-- example because ingest was down or the database was restored. A period must be stored when it is
-- detected, because its evidence does not last: the next heartbeat overwrites it, or maintenance
-- deletes it.
--
-- A *heartbeat* is a process's regular update of its row in `service_instances`. A period is
-- *listed* while the inspector shows it as a problem, which is for a day from `listed_from`.

-- The periods that concern all sources, and that the list of problems shows.
create or replace view hooks_relay.listed_missing_periods as
select id, cause, since, until, dismissed_at
from hooks_relay.missing_periods
where source is null
    and dismissed_at is null
    and listed_from between now() - interval '1 day' and now();

-- The periods of the last 24 hours in which a source has rejected requests from its provider.
create or replace view hooks_relay.rejected_periods as
select id, cause, since, until, dismissed_at, source, requests
from hooks_relay.missing_periods
where source is not null and listed_from > now() - interval '1 day';

-- Records a period for a series of requests that a source has rejected although they look like its
-- provider's. Further rejections extend the period, and list it again even if it was dismissed. A
-- new series begins only after an hour without rejections, so a source gets at most one period an
-- hour.
create or replace function hooks_relay.record_rejected_period()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    insert into hooks_relay.missing_periods (cause, evidence, source, since, until, requests)
    values (
        'rejected', new.source || ' ' || extract(epoch from new.provider_first_at), new.source,
        new.provider_first_at, new.provider_last_at, new.provider_requests
    )
    on conflict (cause, evidence) do update
    set until = excluded.until, requests = excluded.requests, listed_from = now(),
        dismissed_at = null;
    return null;
end
$$;
revoke execute on function hooks_relay.record_rejected_period from public;

-- A period needs three rejections, because anybody can forge one or two.
create or replace trigger record_rejected_period
after update of provider_requests on hooks_relay.source_rejections
for each row when (new.provider_requests >= 3)
execute function hooks_relay.record_rejected_period();

-- Records a promotion or a restore, once. Call this before the heads (each source's newest
-- sequence) are raised, as log.sql describes.
create or replace function hooks_relay.record_log_change()
    returns void
    language plpgsql as $$
declare
    -- Read this first, because it changes if another process raises the heads in the meantime.
    changed_log bigint := hooks_relay.log_identity();
    change text;
    last_event timestamptz;
    last_heartbeat timestamptz;
    installed_at timestamptz;
begin
    select case
        when database_id <> hooks_relay.current_database_id() then 'restore'
        when timeline <> hooks_relay.current_timeline() then 'promotion'
        else 'declared'
    end
    into change
    from hooks_relay.log_state;

    -- `declared` means that an operator has run `hooksctl admin after-restore`, often just after
    -- the services have recorded the same change. This reads the table, because the view
    -- `listed_missing_periods` would hide a period that was recorded since this transaction began.
    if change = 'declared' and exists (
        select from hooks_relay.missing_periods
        where cause in ('restore', 'promotion')
            and dismissed_at is null
            and listed_from > now() - interval '1 day'
            and coalesce(until, now()) > now() - interval '1 hour')
    then
        return;
    end if;

    -- Ignore heartbeats if the operator has declared the change. The services have not noticed it,
    -- so their last heartbeats may be from after the change.
    if change <> 'declared' then
        select max(seen_at) into last_heartbeat
        from hooks_relay.service_instances
        where service = 'ingest';
    end if;

    select max(last_received_at) into last_event
    from hooks_relay.source_heads
    where source <> 'hooks.system' and last_received_at > 'epoch' and last_received_at <= now();

    select min(completed_at) into installed_at from hooks_relay.schema_versions;

    insert into hooks_relay.missing_periods (cause, evidence, since)
    select change, changed_log::text,
        coalesce(greatest(last_event, last_heartbeat), installed_at, now())
    from hooks_relay.log_state
    on conflict do nothing;
end
$$;
revoke execute on function hooks_relay.record_log_change from public;

-- Records a promotion or a restore before the last surviving heartbeat is overwritten.
create or replace function hooks_relay.notice_log_change()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    if hooks_relay.must_raise_heads() then
        perform hooks_relay.record_log_change();
    end if;
    return null;
end
$$;
revoke execute on function hooks_relay.notice_log_change from public;

create or replace trigger notice_log_change
before insert or delete on hooks_relay.service_instances
execute function hooks_relay.notice_log_change();

-- Records the period in which ingest lost webhooks during an outage. The arguments are those of
-- `report_outage`.
create or replace function hooks_relay.record_dropped_webhooks(event_id text, data jsonb)
    returns void
    language sql security definer set search_path = pg_catalog, pg_temp as $$
    insert into hooks_relay.missing_periods (cause, evidence, since, until)
    values (
        'dropped', event_id, (data->>'lost_since')::timestamptz, (data->>'lost_until')::timestamptz)
    on conflict do nothing
$$;
revoke execute on function hooks_relay.record_dropped_webhooks from public;

-- Records that an ingest process has stopped sending heartbeats. After an outage of the database,
-- all processes seem to have stopped, so the period is listed only after 30 seconds (three
-- heartbeats).
create or replace function hooks_relay.record_vanished_ingest(instance uuid, seen_at timestamptz)
    returns void
    language sql as $$
    insert into hooks_relay.missing_periods (cause, evidence, since, listed_from)
    select 'vanished', instance::text, seen_at, now() + interval '30 seconds'
    -- A restored dump has the rows of the processes that ran when it was made. Ignore those.
    where not exists (
        select from hooks_relay.missing_periods
        where cause = 'restore' and seen_at between since - interval '30 seconds' and since)
    on conflict do nothing
$$;
revoke execute on function hooks_relay.record_vanished_ingest from public;

-- Records that the last ingest process has stopped. The period is listed only once it has ended,
-- when ingest runs again.
create or replace function hooks_relay.record_stopped_ingest()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    -- Of two processes that stop together, the second must see that the first is gone.
    perform pg_advisory_xact_lock(hashtextextended('hooks_relay.missing_periods', 0));

    insert into hooks_relay.missing_periods (cause, evidence, since, listed_from)
    select 'stopped', old.id::text, now(), 'infinity'
    where not exists (
        select from hooks_relay.service_instances
        where service = 'ingest' and seen_at > now() - interval '30 seconds')
    on conflict do nothing;
    return null;
end
$$;
revoke execute on function hooks_relay.record_stopped_ingest from public;

-- Updates the periods after a heartbeat of ingest, or when maintenance deletes the row of an ingest
-- process that has vanished.
create or replace function hooks_relay.track_ingest()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    -- Two processes that reconnect together write each other's periods, and could deadlock.
    perform pg_advisory_xact_lock(hashtextextended('hooks_relay.missing_periods', 0));

    if tg_op = 'DELETE' then
        perform hooks_relay.record_vanished_ingest(old.id, old.seen_at);
        return null;
    end if;

    -- This process has not vanished after all, and reports any lost webhooks itself.
    delete from hooks_relay.missing_periods where cause = 'vanished' and evidence = new.id::text;

    perform hooks_relay.record_vanished_ingest(id, seen_at)
    from hooks_relay.service_instances
    where service = 'ingest' and seen_at < now() - interval '30 seconds';

    -- Ingest is running again. Forget a stop of less than five minutes, which was a restart or a
    -- deployment, and list a longer one.
    delete from hooks_relay.missing_periods
    where cause = 'stopped' and until is null and since > now() - interval '5 minutes';
    update hooks_relay.missing_periods set listed_from = now()
    where cause = 'stopped' and until is null;

    -- End the open periods. A vanished process may have lost only its database connection and still
    -- be receiving webhooks, so its period ends only when a newer process has started.
    update hooks_relay.missing_periods set until = clock_timestamp()
    where until is null and (cause <> 'vanished' or new.started_at > since);

    -- Delete old periods, but not while their process has a row, or they would be recorded again.
    delete from hooks_relay.missing_periods
    where listed_from < now() - interval '30 days'
        and evidence not in (select id::text from hooks_relay.service_instances);
    return null;
end
$$;
revoke execute on function hooks_relay.track_ingest from public;

create or replace trigger track_ingest_heartbeat
after insert or update on hooks_relay.service_instances
for each row when (new.service = 'ingest' and new.seen_at >= now())
execute function hooks_relay.track_ingest();

-- A process that stops cleanly deletes its own row, which then still has a recent heartbeat.
create or replace trigger track_stopped_ingest
after delete on hooks_relay.service_instances
for each row when (old.service = 'ingest' and old.seen_at >= now() - interval '5 minutes')
execute function hooks_relay.record_stopped_ingest();

create or replace trigger track_forgotten_ingest
after delete on hooks_relay.service_instances
for each row when (old.service = 'ingest' and old.seen_at < now() - interval '5 minutes')
execute function hooks_relay.track_ingest();
