-- Alerts: the events that the relay publishes about itself on the source `hooks.system`.
--
-- A *notice* is a row of `system_notices`. It counts how often something has happened to one
-- subject, such as a subscription's failed deliveries, so that one event can report many
-- occurrences.

-- System events -----------------------------------------------------------------------------------

-- Formats a count with its noun, such as `1 minute` or `3 deliveries`.
create or replace function hooks_relay.pluralize(n bigint, singular text, plural text)
    returns text
    language sql immutable
    return n || ' ' || case n when 1 then singular else plural end;

-- Formats a duration in whole minutes, hours or days, and at least as `1 minute`.
create or replace function hooks_relay.span_text(span interval)
    returns text
    language sql immutable as $$
    select
        case
            when minutes < 120
                then hooks_relay.pluralize(greatest(minutes, 1), 'minute', 'minutes')
            when minutes < 2880 then minutes / 60 || ' hours'
            else minutes / 1440 || ' days'
        end
    from cast(floor(extract(epoch from span) / 60) as bigint) as minutes
$$;

-- Formats a time, such as `Jan 15, 09:05`, in UTC.
create or replace function hooks_relay.time_text(at timestamptz)
    returns text
    language sql stable
    return to_char(at at time zone 'UTC', 'Mon FMDD, HH24:MI');

-- Identifies a subscription in a command that an alert suggests. Returns its name if that is safe
-- in every chat and shell, and otherwise its id. The inspector's `name_or_id` does the same.
create or replace function hooks_relay.name_or_id(name text, id text)
    returns text
    language sql immutable
    return case when name ~ '^[A-Za-z0-9_.][A-Za-z0-9_.-]*$' then name else id end;

-- The message of `ingest.recovered`.
create or replace function hooks_relay.outage_text(data jsonb)
    returns text
    language sql stable as $$
    select concat_ws(
        ' ',
        format(
            case
                when outage.partial
                    then
                        'An ingest process could not store some webhooks for %s, '
                        'while it stored others.'
                else 'An ingest process could not store events for %s: %s.'
            end,
            case
                when seconds < 120 then hooks_relay.pluralize(seconds, 'second', 'seconds')
                when seconds < 7200 then seconds / 60 || ' minutes'
                else seconds / 3600 || ' hours'
            end,
            data->>'error'
        ),
        case
            when stored > 0 then format(
                'It held and then stored %s.', hooks_relay.pluralize(stored, 'webhook', 'webhooks')
            )
        end,
        case
            when quarantined > 0 then format(
                'It still holds %s that the database fails to store, although it stores others. '
                'Check the database''s log and memory.',
                hooks_relay.pluralize(quarantined, 'webhook', 'webhooks')
            )
        end,
        case
            when dropped + not_held = 0 and quarantined > 0 then null
            when dropped + not_held = 0 then 'This process lost no webhook.'
            else format(
                'It dropped %s and could not hold %s. '
                'They were sent to %s%s between %s and %s UTC. '
                'Unless the provider retries, resend them from its delivery log.',
                hooks_relay.pluralize(dropped, 'webhook', 'webhooks'),
                not_held,
                (
                    select string_agg(format('%s (%s)', loss->>'source', loss->>'count'), ', ')
                    from jsonb_array_elements(lost) loss
                ),
                ' and ' || nullif(lost_sources - jsonb_array_length(lost), 0) || ' more',
                to_char(lost_since at time zone 'UTC', 'YYYY-MM-DD HH24:MI:SS'),
                to_char(
                    (lost_until + interval '0.999999 seconds') at time zone 'UTC',
                    'YYYY-MM-DD HH24:MI:SS'
                )
            )
        end
    )
    from jsonb_to_record(data) as outage(
        seconds bigint, stored bigint, dropped bigint, not_held bigint, lost jsonb, partial bool,
        quarantined bigint, lost_sources int, lost_since timestamptz, lost_until timestamptz
    )
$$;

-- Says how many deliveries a subscription has given up since the last alert. If earlier ones are
-- still given up, it adds the total, because readers take the number in an alert for the damage.
create or replace function hooks_relay.given_up_text(of_id text, name text, occurrences int)
    returns text
    language sql stable as $$
    select
        case
            when total <= occurrences then format(
                '%s to subscription %s',
                hooks_relay.pluralize(occurrences, 'delivery', 'deliveries'),
                name
            )
            else format(
                '%s to subscription %s, %s in all',
                hooks_relay.pluralize(occurrences, 'more delivery', 'more deliveries'),
                name,
                case when total > 10000 then 'over 10000' else total::text end
            )
        end
    from (
        select count(*) as total
        from (
            select from hooks_relay.deliveries
            -- `between` keeps PostgreSQL from scanning the failed deliveries of all subscriptions.
            where state = 'failed' and subscription_id between of_id and of_id
            order by subscription_id, id
            limit 10001
        ) given_up
    ) counted
$$;

-- The message of a system event that does not belong to an incident. `name` is the name of the
-- subscription or the source.
--
-- Every message says what happened, how much is affected and what to do.
create or replace function hooks_relay.system_event_text(
    type text, name text, occurrences int, data jsonb
) returns text
    language sql stable as $$
    select
        case type
            when 'evaluation.stopped' then format(
                'No inspector has checked for problems for %s, so you get no alert if a receiver '
                'fails, a source rejects webhooks or ingest stops. Start the inspector, or read '
                'its log if it is running.',
                hooks_relay.span_text(now() - (data->>'since')::timestamptz)
            )
            when 'subscription.disabled' then format(
                'Subscription %s was disabled, because %s. Its events wait until you run '
                '`hooksctl subscriptions resume %4$s`, so fix the receiver first.%3$s',
                name,
                case data->>'reason'
                    when 'gone' then 'the receiver responded with 410 Gone to five events in a row'
                    when 'failing' then 'no request has succeeded for too long'
                    else data->>'reason'
                end,
                case when data->>'reason' = 'gone' then format(
                    ' To send the events that got 410 again, run '
                    '`hooksctl deliveries retry --subscription %s --status 410`.',
                    hooks_relay.name_or_id(name, data->>'subscription_id')
                ) end,
                hooks_relay.name_or_id(name, data->>'subscription_id')
            )
            when 'delivery.failed' then format(
                'hooks has given up on %s: %s.%s',
                hooks_relay.given_up_text(data->>'subscription_id', name, occurrences),
                coalesce(
                    rtrim(data->>'error', '.'),
                    case data->>'reason'
                        when 'expired' then 'the event is no longer stored'
                        when 'gone' then 'the receiver responded with 410 Gone'
                        when 'exhausted' then 'all attempts failed'
                        else 'workers stopped while they were sending it'
                    end
                ),
                case data->>'reason'
                    when 'expired' then ' If you still need it, resend it from the provider.'
                    else format(
                        ' hooks won''t try again by itself. Once you have fixed the receiver, run '
                        '`hooksctl deliveries retry --subscription %s`.',
                        hooks_relay.name_or_id(name, data->>'subscription_id')
                    )
                end
            )
            when 'backlog.expired' then format(
                '%s expired before subscription %s received them, so they won''t be sent. Get the '
                'subscription working again, and resend what you need from the provider.',
                hooks_relay.pluralize(occurrences, 'event', 'events'),
                name
            )
            when 'recovery.failed' then format(
                'Missed events of source %s cannot be recovered: %s. New webhooks are not '
                'affected. If this lasts, fix the cause and run `hooksctl sources recover %1$s`.',
                name,
                data->>'problem'
            )
            when 'recovery.skipped' then format(
                'Source %s has missed %s that hooks could not recover by itself. '
                'Run `hooksctl sources recover %1$s` to ask the provider again.',
                name,
                hooks_relay.pluralize(
                    (data->>'rejected')::bigint + (data->>'expired')::bigint
                        + (data->>'abandoned')::bigint,
                    'event',
                    'events'
                )
            )
            when 'recovery.other_version' then format(
                'Source %s has missed %s that Stripe returns in another API version than your '
                'endpoint gets. hooks delivers that version, so check that your handler processes '
                'it, because it may respond with 200 and ignore it.',
                name,
                hooks_relay.pluralize((data->>'other_version')::bigint, 'event', 'events')
            )
            when 'ingest.recovered' then hooks_relay.outage_text(data)
            else format('%s: %s', type, name)
        end
$$;

-- The message and the time with which the field `text` of a system event begins. For the alerts of
-- incidents, the inspector writes the message itself and passes it as `data.text`.
create or replace function hooks_relay.dated_text(
    type text, name text, occurrences int, data jsonb, stored_at timestamptz
) returns text
    language sql stable as $$
    select translate(
        -- Include the time, because a chat shows the time of arrival, which is late if it was down.
        format(
            '%s (%s UTC)',
            coalesce(data->>'text', hooks_relay.system_event_text(type, name, occurrences, data)),
            hooks_relay.time_text(stored_at)
        ),
        -- Replace angle brackets, which chat services read as mentions and links, because an error
        -- can quote the response of somebody else's server.
        '<>',
        '()'
    )
$$;

-- Appends an event to `hooks.system` and returns its sequence, which becomes the *head* of that
-- source (log.sql). After a standby is promoted, it stores nothing and returns null until ingest
-- has called `raise_heads()`. `subject` is the id of a subscription, or the name of a source.
create or replace function hooks_relay.store_system_event(
    subject text, type text, event_id text, data jsonb, occurrences int, public_url text
) returns bigint
    language plpgsql as $$
declare
    subscription hooks_relay.subscriptions;
    head hooks_relay.source_heads;
    stored_at timestamptz;
    content bytea;
begin
    -- After a restore, don't wait for ingest to raise the heads. The restore may have brought back
    -- a wrong secret, in which case ingest stores no event and never raises them.
    if (select database_id <> hooks_relay.current_database_id() from hooks_relay.log_state) then
        perform hooks_relay.raise_heads();
    end if;
    if hooks_relay.must_raise_heads() then
        return null;
    end if;

    select *
    into subscription
    from hooks_relay.subscriptions
    -- A source can be named like the id of a subscription.
    where id = subject
        and type not like 'recovery.%'
        and data->>'subject_kind' is distinct from 'source';

    select *
    into strict head
    from hooks_relay.source_heads
    where source = 'hooks.system'
    for no key update;
    stored_at := greatest(head.last_received_at, clock_timestamp());

    select convert_to(
        (
            jsonb_strip_nulls(jsonb_build_object(
                'type', type,
                'text',
                    concat_ws(
                        ' ',
                        hooks_relay.dated_text(
                            type,
                            coalesce(subscription.name, subject),
                            occurrences,
                            data || jsonb_build_object('subscription_id', subscription.id),
                            stored_at
                        ),
                        link
                    ),
                'link', link,
                'subject', coalesce(
                    case when type = 'ingest.recovered' then 'ingest' end,
                    subscription.id, data->>'source', data->>'subject', nullif(subject, ''), 'relay'
                ),
                'subscription_id', subscription.id,
                'subscription', subscription.name,
                'source', coalesce(subscription.source, data->>'source'),
                'count', occurrences,
                'at', to_char(stored_at at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')
            )) || jsonb_build_object('data', data - 'text')
        )::text,
        'UTF8'
    )
    into content
    from (
        select public_url || coalesce(
            '/subscriptions/' || subscription.id, '/sources/' || (data->>'source'), '/'
        ) as link
    ) page;

    insert into hooks_relay.events (
        source, sequence, received_at, event_id, dedupe_key, event_type, method, target, headers,
        exact, body, body_sha256
    )
    values (
        'hooks.system',
        head.last_sequence + 1,
        stored_at,
        store_system_event.event_id,
        sha256(convert_to(store_system_event.event_id, 'UTF8')),
        type,
        'POST',
        '/hooks.system',
        convert_to('Content-Type:application/json' || E'\n', 'UTF8'),
        true,
        content,
        sha256(content)
    );
    update hooks_relay.source_heads
    set last_sequence = head.last_sequence + 1, last_received_at = stored_at
    where source = 'hooks.system';

    -- The first event of a day closes the previous day's range of sequences, and opens its own.
    if not exists (
        select from hooks_relay.event_days event_day
        where event_day.source = 'hooks.system'
            and event_day.day = (stored_at at time zone 'UTC')::date
    ) then
        update hooks_relay.event_days event_day
        set last_sequence = greatest(head.last_sequence, event_day.first_sequence)
        where event_day.source = 'hooks.system' and event_day.last_sequence is null;
        insert into hooks_relay.event_days (source, day, first_sequence)
        values ('hooks.system', (stored_at at time zone 'UTC')::date, head.last_sequence + 1);
    end if;

    return head.last_sequence + 1;
end
$$;
revoke execute on function hooks_relay.store_system_event from public;

-- The minimum time between two system events of one subject and kind. It is longer for failed
-- deliveries, because deliveries can keep failing for days.
create or replace function hooks_relay.notice_interval(kind text)
    returns interval
    language sql immutable
    return case kind when 'delivery.failed' then interval '1 hour' else interval '1 minute' end;

-- Whether something that repeats every `period`, and is scheduled for `due_at`, should happen now.
-- A time more than one period ahead shows that the clock was set back, so it is due as well.
-- `infinity` means never. Don't use this for leases or a subscription's `held_until`, which must
-- never end early.
create or replace function hooks_relay.is_due(due_at timestamptz, period interval)
    returns bool
    language sql
    return due_at <= clock_timestamp() or isfinite(due_at) and due_at > clock_timestamp() + period;

-- Whether the next event of this kind may be stored, if the last one was stored at `announced_at`.
create or replace function hooks_relay.is_notice_due(kind text, announced_at timestamptz)
    returns bool
    language sql
    return hooks_relay.is_due(
        announced_at + hooks_relay.notice_interval(kind), hooks_relay.notice_interval(kind));

-- Whether the last `delivery.failed` of a subject, which was stored at `announced_at`, is outdated,
-- so that the next one must not wait for its interval. The inspector decides that when the given-up
-- deliveries have grown severalfold, and says so by announcing their incident again
-- (docs/design/console.md#alerts).
create or replace function hooks_relay.is_correction_due(
    subject text, kind text, announced_at timestamptz
) returns bool
    language sql as $$
    select $2 = 'delivery.failed' and exists (
        select from hooks_relay.incidents incident
        where incident.kind = 'failed_deliveries' and incident.subject = $1
            and incident.closed_at is null
            and incident.announced_at > greatest(incident.opened_at, $3)
            -- A time in the future was recorded before the clock was set back.
            and incident.announced_at <= clock_timestamp()
    )
$$;

-- Adds occurrences to a notice, for the next system event of its subject and kind. Call it in the
-- transaction that causes them, so that any worker can announce them, even if the caller dies after
-- its commit.
create or replace function hooks_relay.count_notice(
    subject text, kind text, details jsonb, occurrences int
) returns void
    language sql security definer set search_path = pg_catalog, pg_temp as $$
    insert into hooks_relay.system_notices as notice (subject, kind, details, suppressed, counted_at)
    values ($1, $2, $3, $4, clock_timestamp())
    on conflict (subject, kind) do update
    set suppressed = least(notice.suppressed::bigint + excluded.suppressed, 2147483647),
        details = excluded.details,
        counted_at = excluded.counted_at
$$;
revoke execute on function hooks_relay.count_notice from public;

-- Like `store_system_event`, but stores at most one event per `notice_interval`, unless a correction
-- is due. Occurrences in between are counted, and reported with the next event. Pass 0 as
-- `occurrences` to report only the occurrences that have already been counted.
create or replace function hooks_relay.append_system_event(
    subject text, kind text, event_id text, details jsonb, occurrences int default 1,
    public_url text default null
) returns bigint
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    notice hooks_relay.system_notices;
    is_due bool;
    number bigint;
begin
    -- Lock the head of `hooks.system` before the notice. Recording a failed delivery needs the
    -- notice too, and must not be blocked while this function waits for the head.
    is_due := not exists (
        select from hooks_relay.system_notices recent
        where recent.subject = append_system_event.subject
            and recent.kind = append_system_event.kind
            and not hooks_relay.is_notice_due(recent.kind, recent.announced_at)
            and not hooks_relay.is_correction_due(recent.subject, recent.kind, recent.announced_at)
    );
    if is_due then
        perform from hooks_relay.source_heads where source = 'hooks.system' for no key update;
    end if;

    insert into hooks_relay.system_notices (subject, kind)
    values (append_system_event.subject, append_system_event.kind)
    on conflict do nothing;
    select *
    into strict notice
    from hooks_relay.system_notices stored_notice
    where stored_notice.subject = append_system_event.subject
        and stored_notice.kind = append_system_event.kind
    for update;

    notice.suppressed := notice.suppressed + occurrences;
    notice.details := coalesce(append_system_event.details, notice.details);

    -- Another caller may have stored an event while this one waited.
    if is_due
        and notice.suppressed > 0
        and (
            hooks_relay.is_notice_due(notice.kind, notice.announced_at)
            or hooks_relay.is_correction_due(notice.subject, notice.kind, notice.announced_at)
        )
    then
        number := hooks_relay.store_system_event(
            subject, notice.kind, event_id, notice.details, notice.suppressed, public_url
        );
    end if;

    if number is not null then
        select clock_timestamp(), 0, null
        into notice.announced_at, notice.suppressed, notice.details;
    end if;
    update hooks_relay.system_notices stored_notice
    set announced_at = notice.announced_at, suppressed = notice.suppressed, details = notice.details
    where stored_notice.subject = append_system_event.subject and stored_notice.kind = notice.kind;

    return number;
end
$$;
revoke execute on function hooks_relay.append_system_event from public;

-- Outages of the database (docs/design/ingest.md#database-outages) --------------------------------

-- Why ingest cannot store events now. The server may be rejecting all writes, so each ingest
-- process reports the cause in the `application_name` of a session instead of in a table. A
-- session is counted only if its role may call `report_outage`, because that identifies ingest.
create or replace view hooks_relay.store_problems as
select split_part(application_name, ': ', 2) as problem, count(*) as processes
from pg_stat_activity
where datname = current_database()
    and application_name like 'hooks-ingest cannot store: %'
    and has_function_privilege(usesysid, 'hooks_relay.report_outage(text, jsonb, text)', 'execute')
group by problem;

-- Stores the event `ingest.recovered`, unless an earlier call has stored this id.
create or replace function hooks_relay.report_outage(event_id text, data jsonb, public_url text)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform from hooks_relay.source_heads where source = 'hooks.system' for no key update;

    if exists (select from hooks_relay.find_duplicates(
        '{hooks.system}', array[event_id], array[sha256(convert_to(event_id, 'UTF8'))], '{86400}'))
    then
        return;
    end if;

    if hooks_relay.store_system_event(
        data->>'instance', 'ingest.recovered', event_id, data, 1, public_url
    ) is null
    then
        raise 'the heads have not been raised since the promotion';
    end if;
end
$$;
revoke execute on function hooks_relay.report_outage from public;
