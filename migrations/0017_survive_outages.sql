-- What an outage of a receiver needs: renewed signatures, alerts, a backlog that sends itself, and tests that are only tests.
-- The previous build keeps working, but does none of it.

insert into schema_versions (version, oldest_build) values (17, 1);

-- The services wait while this waits, and take these locks in several orders. So each try ends before it counts as a deadlock.
do $$
begin
    for try in 1..60 loop
        begin
            set local lock_timeout = '150ms';
            lock table subscription_cursors, push_subscriptions, attempts, sources, outboxes, captured_secrets, events;
            return;
        exception when lock_not_available or deadlock_detected then
            -- Outwaits autovacuum, which gives way only after a second. The services do not wait for this lock.
            set local lock_timeout = '60s';
            lock table subscription_cursors, attempts, events in share update exclusive mode;
            perform pg_sleep(1);
        end;
    end loop;
    raise 'another session, such as a backup, keeps using the table events; run `hooksctl migrate` again after it ends';
end
$$;

-- Renewed signatures (shared/adr/0020-renewing-signatures.md) ------------------------------------------------------------

-- The id of the scheme that the request has passed, if its signature can be renewed.
alter table events add column if not exists verified_scheme bigint;
-- Maintenance may have detached a partition that it will attach again.
do $$
declare
    detached regclass;
begin
    for detached in
        select oid from pg_class
        where relname ~ '^events_\d{8}$' and relnamespace = 'public'::regnamespace and relkind = 'r'
            and not exists (select from pg_attribute where attrelid = pg_class.oid and attname = 'verified_scheme')
    loop
        execute format('alter table %s add column verified_scheme bigint', detached);
    end loop;
end
$$;

-- For the id of each renewable scheme, the age in seconds from which its signatures are renewed. Empty with `resign: false`.
alter table sources add column renew_after jsonb not null default '{}';
alter table push_subscriptions add column resign bool not null default true;
-- Null if the provider's signature was sent as it had arrived, and needed no renewal or cannot get one.
alter table attempts add column signature text;
alter table attempts add constraint attempts_signature_check
    check (signature in ('renewed', 'secret_missing', 'secret_unreadable')) not valid;

-- The encrypted secrets of sources. Neither the inspector nor subscribe can read them.
create table source_secrets (
    source text primary key,
    -- Sent by the provider in a handshake. Another one replaces it only until `renewable_until`, which operators set.
    captured bytea,
    captured_at timestamptz not null default clock_timestamp(),
    renewable_until timestamptz,
    -- The renewable schemes with their secrets, while a subscription needs them.
    for_renewal bytea,
    -- When the ingest that wrote `for_renewal` had read its configuration. An older configuration never replaces a newer one.
    configured_at timestamptz not null default '-infinity'
);
insert into source_secrets (source, captured, captured_at, renewable_until)
select source, sealed, captured_at, renewable_until from captured_secrets;
drop table captured_secrets;
create view captured_secrets as
select source, captured as sealed, captured_at, renewable_until from source_secrets where captured is not null;

-- The subscriptions that renew signatures, and whether ingest has handed over the secrets for that.
create view renewing_subscriptions as
select s.id, s.source, k.for_renewal is not null as has_secrets
from push_subscriptions s
join sources o on o.name = s.source and o.renew_after <> '{}'
left join source_secrets k on k.source = s.source
where s.resign and s.signing = 'hooks' and s.deleted_at is null;

-- What a worker needs to send a request for a subscription.
create view subscription_definitions as
select s.id, s.source, to_jsonb(s) - '{secret, previous_secret, where}'::text[] as settings, s.secret,
    case when s.previous_secret_until > statement_timestamp() then s.previous_secret end as previous_secret,
    coalesce(o.credentials, '{}') as credentials, coalesce(o.scheme_headers, '{}') as scheme_headers,
    coalesce(o.renew_after, '{}') as renew_after, k.for_renewal,
    case when k.for_renewal is not null then k.configured_at end as configured_at, s.updated_at,
    statement_timestamp() as read_at
from push_subscriptions s
left join sources o on o.name = s.source
left join source_secrets k on k.source = s.source;

-- Tests -------------------------------------------------------------------------------------------------------------

-- Single requests that an operator has asked for. They are neither events nor deliveries.
create table subscription_tests (
    id text primary key,
    subscription_id text collate "C" not null references push_subscriptions (id) on delete cascade,
    requested_at timestamptz not null default clock_timestamp(),
    started_at timestamptz,
    -- The result, as in `attempts`.
    outcome text,
    status int,
    error text check (length(error) <= 500),
    duration_ms int,
    response bytea check (length(response) <= 1024),
    has_provider_signature bool not null default false
);

-- The previous build sent tests as deliveries, with retries.
update deliveries d
set state = 'cancelled', completed_at = clock_timestamp()
from push_subscriptions s
where s.id = d.subscription_id and d.state = 'pending' and d.source = 'hooks.system' and s.source <> d.source;

-- Alerts ------------------------------------------------------------------------------------------------------------

alter table subscription_cursors
    -- The last try, while the subscription is failing.
    add column last_failure_at timestamptz,
    add column last_status int,
    add column last_error text,
    -- The last success that followed a failure, or was the first one.
    add column recovered_at timestamptz;

alter table sources
    add column expect_every interval,
    -- When `expect_every` was set. A source without events is silent from then on.
    add column expected_since timestamptz;

-- The last report without a problem.
alter table outboxes add column healthy_at timestamptz not null default now();

-- The requests that a source has rejected since its last event. Begins again after a day without any.
create table source_rejections (
    source text primary key,
    requests bigint not null,
    first_at timestamptz not null,
    last_at timestamptz not null,
    last_status int not null,
    last_reason text not null
);

-- The newest incident of each kind and subject (a subscription's id, a source or an outbox).
create table incidents (
    kind text not null,
    subject text not null,
    -- When the trouble began.
    since timestamptz not null,
    opened_at timestamptz not null,
    closed_at timestamptz,
    primary key (kind, subject)
);

create view failing_subscriptions as
select c.subscription_id, s.name, c.source, c.failing_since, c.last_failure_at, c.last_status, c.last_error,
    (select behind from subscription_backlog b where b.subscription_id = c.subscription_id) + (
        select count(*) from deliveries d
        where d.subscription_id = c.subscription_id and d.state in ('pending', 'processing')) as pending
from subscription_cursors c
join push_subscriptions s on s.id = c.subscription_id
where c.state = 'active' and c.failing_since is not null
    -- Operators may have cancelled the only delivery that failed.
    and (c.last_failure_at > greatest(now(), c.failing_since + interval '10 minutes') - interval '5 minutes' or exists (
        select from deliveries d where d.subscription_id = c.subscription_id and d.state in ('pending', 'processing')));

-- The incidents that must be opened or closed now, with the type and the data of their event.
create view incident_changes as
with open as (
    select * from incidents where closed_at is null
),
trouble (kind, subject, since, data) as (
    select 'subscription.failing', subscription_id, failing_since,
        jsonb_build_object('status', last_status, 'error', last_error, 'pending', pending)
    from failing_subscriptions f
    where failing_since <= now() - interval '5 minutes'
        and not exists (select from open where kind = 'subscription.failing' and subject = f.subscription_id)
    union all
    select 'source.rejecting', r.source, r.first_at,
        jsonb_build_object('source', r.source, 'rejected', r.requests, 'status', r.last_status, 'error', r.last_reason)
    from source_rejections r
    join source_heads h on h.source = r.source
    where r.requests >= 3 and r.first_at <= now() - interval '5 minutes'
        and h.last_received_at > 'epoch' and h.last_received_at < r.first_at
        and not exists (
            select from incidents i
            where i.kind = 'source.rejecting' and i.subject = r.source and i.opened_at > now() - interval '1 day')
    union all
    select 'source.silent', o.name, greatest(h.last_received_at, o.expected_since),
        jsonb_build_object('source', o.name, 'expect_every_seconds', extract(epoch from o.expect_every)::bigint)
    from sources o
    join source_heads h on h.source = o.name
    where greatest(h.last_received_at, o.expected_since) < now() - o.expect_every
    union all
    select 'outbox.stalled', name, o.healthy_at, jsonb_build_object('outbox', name, 'error', p.problem)
    from outboxes o
    join outbox_problems('{}') p using (name)
    where p.problem is not null and o.healthy_at <= now() - interval '5 minutes'
)
select kind, subject, since, kind as type, data
from trouble t
where not exists (select from open o where o.kind = t.kind and o.subject = t.subject)
union all
select kind, subject, since, 'subscription.recovered', '{}'
from open
join subscription_cursors c on c.subscription_id = subject
where kind = 'subscription.failing' and c.recovered_at > since and c.failing_since is distinct from since
union all
select kind, subject, since, 'source.recovered', jsonb_build_object('source', subject, 'after', kind)
from open
join source_heads h on h.source = subject
where kind in ('source.rejecting', 'source.silent') and h.last_received_at > since
union all
select kind, subject, since, 'outbox.recovered', jsonb_build_object('outbox', subject)
from open
join outboxes o on o.name = subject
where kind = 'outbox.stalled' and o.healthy_at > since;

-- `1 minute`, `3 deliveries`.
create function counted(n bigint, one text, many text) returns text language sql immutable
    return n || ' ' || case n when 1 then one else many end;

-- What a system event means and what to do, for people. `name` is that of the subscription, source or outbox.
create function system_event_text(type text, name text, happened int, data jsonb) returns text language sql stable as $$
    select translate(case type
        when 'subscription.failing' then format('Subscription %s has been failing for %s: %s. %s waiting.',
            name, span, coalesce(error, 'no request succeeds'), public.counted((data->>'pending')::bigint, 'event is', 'events are'))
        when 'subscription.recovered' then format('Subscription %s has recovered after %s. Waiting events are being sent.',
            name, span)
        when 'subscription.disabled' then format('Subscription %s was disabled: %s. Its events wait until you resume it.',
            name, case data->>'reason' when 'gone' then 'the receiver responded with 410 Gone'
                when 'failing' then 'no request has succeeded for too long' else data->>'reason' end)
        when 'delivery.failed' then format('%s to subscription %s failed for good: %s.',
            public.counted(happened, 'delivery', 'deliveries'), name, coalesce(error, case data->>'reason'
                when 'expired' then 'the event is no longer stored' else 'workers stopped while they were sending it' end))
        when 'backlog.expired' then format('%s expired before subscription %s received them.',
            public.counted(happened, 'event', 'events'), name)
        when 'source.rejecting' then format('Source %s has rejected %s requests and accepted none for %s. The last one got %s (%s).',
            name, data->>'rejected', span, data->>'status', error)
        when 'source.silent' then format('Source %s has received no event for %s.', name, span)
        when 'source.recovered' then format('Source %s receives events again.', name)
        when 'outbox.stalled' then format('Outbox %s has been stalled for %s: %s.', name, span, error)
        when 'outbox.recovered' then format('Outbox %s has recovered after %s.', name, span)
        when 'recovery.failed' then format('Missed events of source %s cannot be recovered: %s.', name, data->>'problem')
        when 'recovery.skipped' then format('Some missed events of source %s were not recovered. To ask for them anyway, '
            'run: hooksctl sources recover %1$s', name)
        else format('%s: %s', type, name)
    -- Chat services read mentions and links in angle brackets, and errors can quote other people's servers.
    end, '<>', '()')
    from rtrim(data->>'error', '.') as error,
        lateral (select floor(extract(epoch from now() - (data->>'since')::timestamptz) / 60)::bigint as minutes) m,
        lateral (select case when minutes < 120 then public.counted(greatest(minutes, 1), 'minute', 'minutes')
            when minutes < 2880 then minutes / 60 || ' hours' else minutes / 1440 || ' days' end as span) s
$$;

-- Appends an event to `hooks.system` and returns its number. Returns null and stores nothing until ingest has raised the
-- heads after a promotion. `about` is the id of a subscription, or the name of a source or an outbox.
create function store_system_event(about text, type text, event_id text, data jsonb, happened int, public_url text)
    returns bigint language plpgsql as $$
declare
    subscription push_subscriptions;
    head source_heads;
    moment timestamptz;
    content bytea;
begin
    if (select timeline <> current_timeline() from log_state) then
        return null;
    end if;
    select * into subscription from push_subscriptions where id = about and type !~ '^(source|outbox|recovery)\.';
    select * into strict head from source_heads where source = 'hooks.system' for no key update;
    moment := greatest(head.last_received_at, clock_timestamp());
    select convert_to((jsonb_strip_nulls(jsonb_build_object(
        'type', type, 'text', concat_ws(' ', system_event_text(type, coalesce(subscription.name, about), happened, data), link),
        'link', link, 'subscription_id', subscription.id, 'subscription', subscription.name,
        'source', coalesce(subscription.source, data->>'source'), 'outbox', data->>'outbox', 'count', happened,
        'at', to_char(moment at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'))) || jsonb_build_object('data', data))::text, 'UTF8')
    into content
    from (select public_url || coalesce('/push/' || subscription.id, '/sources/' || (data->>'source'), '/') as link) l;
    insert into events (source, sequence, received_at, event_id, dedupe_key, event_type, method, target, headers, exact,
        body, body_sha256)
    values ('hooks.system', head.last_sequence + 1, moment, store_system_event.event_id,
        sha256(convert_to(store_system_event.event_id, 'UTF8')), type, 'POST', '/hooks.system',
        convert_to('Content-Type:application/json' || E'\n', 'UTF8'), true, content, sha256(content));
    update source_heads set last_sequence = head.last_sequence + 1, last_received_at = moment where source = 'hooks.system';
    if not exists (select from event_days d where d.source = 'hooks.system' and d.day = (moment at time zone 'UTC')::date)
    then
        update event_days d set last_sequence = greatest(head.last_sequence, d.first_sequence)
        where d.source = 'hooks.system' and d.last_sequence is null;
        insert into event_days (source, day, first_sequence)
        values ('hooks.system', (moment at time zone 'UTC')::date, head.last_sequence + 1);
    end if;
    return head.last_sequence + 1;
end
$$;
revoke execute on function store_system_event from public;

-- As store_system_event, but at most once a minute for each subject and kind. What happens in between is counted and
-- reported with the next event. `happened` 0 sends what was counted.
drop function append_system_event;
create function append_system_event(about text, kind text, event_id text, details jsonb, happened int default 1,
    public_url text default null)
    returns bigint language plpgsql security definer set search_path = public, pg_temp as $$
declare
    notice system_notices;
    number bigint;
begin
    insert into system_notices (subscription_id, kind) values (about, append_system_event.kind) on conflict do nothing;
    select * into strict notice from system_notices n
    where n.subscription_id = about and n.kind = append_system_event.kind for update;
    notice.withheld := notice.withheld + happened;
    notice.details := coalesce(append_system_event.details, notice.details);
    if notice.withheld > 0 and notice.announced_at <= clock_timestamp() - interval '1 minute' then
        number := store_system_event(about, notice.kind, event_id, notice.details, notice.withheld, public_url);
    end if;
    if number is not null then
        select clock_timestamp(), 0, null into notice.announced_at, notice.withheld, notice.details;
    end if;
    update system_notices n set announced_at = notice.announced_at, withheld = notice.withheld, details = notice.details
    where n.subscription_id = about and n.kind = notice.kind;
    return number;
end
$$;
revoke execute on function append_system_event from public;

-- Opens or closes one incident and stores its event. Returns the event's type and subject, or null if there is nothing to do.
create function report_incident(event_id text, public_url text) returns text
    language plpgsql security definer set search_path = public, pg_temp as $$
declare
    change incident_changes;
begin
    if not exists (select from incident_changes) then
        return null;
    end if;
    -- Workers take turns, and the next statement sees what the previous one has reported.
    perform from source_heads where source = 'hooks.system' for no key update;
    select * into change from incident_changes order by since limit 1;
    if not found or store_system_event(change.subject, change.type, event_id,
        change.data || jsonb_build_object('since', change.since), 1, public_url) is null
    then
        return null;
    elsif change.type = change.kind then
        insert into incidents (kind, subject, since, opened_at) values (change.kind, change.subject, change.since, now())
        on conflict (kind, subject) do update set since = excluded.since, opened_at = excluded.opened_at, closed_at = null;
    else
        update incidents set closed_at = now() where kind = change.kind and subject = change.subject;
    end if;
    return change.type || ' ' || change.subject;
end
$$;
revoke execute on function report_incident from public;
