-- Ingest reports that it cannot store events, and afterwards what the outage has cost (ADR 27).

insert into hooks_relay.schema_versions (version, oldest_build) values (10, 9);

-- Why ingest cannot store events now. A server in that state may accept no writes, so each process puts the cause into the
-- name of a session. Only ingest's role counts.
create view hooks_relay.store_problems as
select distinct split_part(application_name, ': ', 2) as problem
from pg_stat_activity
where datname = current_database() and application_name like 'hooks-ingest cannot store: %'
    and has_function_privilege(usesysid, 'hooks_relay.report_outage(text, jsonb, text)', 'execute');

-- Stores the event `ingest.recovered`, unless an earlier call has stored this id.
create function hooks_relay.report_outage(event_id text, data jsonb, public_url text) returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform from hooks_relay.source_heads where source = 'hooks.system' for no key update;
    if exists (select from hooks_relay.find_duplicates(
        '{hooks.system}', array[event_id], array[sha256(convert_to(event_id, 'UTF8'))], '{86400}'))
    then
        return;
    end if;
    if hooks_relay.store_system_event(data->>'instance', 'ingest.recovered', event_id, data, 1, public_url) is null then
        raise 'the heads have not been raised since the promotion';
    end if;
end
$$;
revoke execute on function hooks_relay.report_outage from public;

-- The message of `ingest.recovered`.
create function hooks_relay.outage_text(data jsonb) returns text language sql stable as $$
    select concat_ws(' ',
        format('An ingest process could not store events for %s: %s.', case
            when seconds < 120 then hooks_relay.pluralize(seconds, 'second', 'seconds')
            when seconds < 7200 then seconds / 60 || ' minutes' else seconds / 3600 || ' hours' end, data->>'error'),
        case when stored > 0 then format('It held and then stored %s.', hooks_relay.pluralize(stored, 'webhook', 'webhooks')) end,
        case when dropped + not_held = 0 then 'No webhook was lost.' else format(
            'It dropped %s and could not hold %s. They were sent to %s%s between %s and %s UTC. '
            'Unless the provider retries, resend them from its delivery log.',
            hooks_relay.pluralize(dropped, 'webhook', 'webhooks'), not_held,
            (select string_agg(format('%s (%s)', l->>'source', l->>'count'), ', ') from jsonb_array_elements(lost) l),
            ' and ' || nullif(lost_sources - jsonb_array_length(lost), 0) || ' more',
            to_char(lost_since at time zone 'UTC', 'YYYY-MM-DD HH24:MI:SS'),
            to_char((lost_until + interval '0.999999 seconds') at time zone 'UTC', 'YYYY-MM-DD HH24:MI:SS')) end)
    from jsonb_to_record(data) as d(seconds bigint, stored bigint, dropped bigint, not_held bigint, lost jsonb,
        lost_sources int, lost_since timestamptz, lost_until timestamptz)
$$;

create or replace function hooks_relay.system_event_text(type text, name text, occurrences int, data jsonb) returns text
    language sql stable as $$
    select translate(case type
        when 'subscription.failing' then format('Subscription %s has been failing for %s: %s. %s waiting.',
            name, span, coalesce(error, 'no request succeeds'),
            hooks_relay.pluralize((data->>'pending')::bigint, 'event is', 'events are'))
        when 'subscription.recovered' then format(
            'Subscription %s has recovered after %s. Waiting events are being sent.', name, span)
        when 'subscription.disabled' then format(
            'Subscription %s was disabled: %s. Its events wait until you resume it.',
            name, case data->>'reason'
                when 'gone' then 'the receiver responded with 410 Gone'
                when 'failing' then 'no request has succeeded for too long'
                else data->>'reason' end)
        when 'delivery.failed' then format('%s to subscription %s failed for good: %s.',
            hooks_relay.pluralize(occurrences, 'delivery', 'deliveries'), name, coalesce(error, case data->>'reason'
                when 'expired' then 'the event is no longer stored'
                else 'workers stopped while they were sending it' end))
        when 'backlog.expired' then format('%s expired before subscription %s received them.',
            hooks_relay.pluralize(occurrences, 'event', 'events'), name)
        when 'source.rejecting' then format(
            'Source %s has rejected %s requests and accepted none for %s. The last one got %s (%s).',
            name, data->>'rejected', span, data->>'status', error)
        when 'source.silent' then format('Source %s has received no event for %s.', name, span)
        when 'source.recovered' then format('Source %s receives events again.', name)
        when 'outbox.stalled' then format('Outbox %s has been stalled for %s: %s.', name, span, error)
        when 'outbox.recovered' then format('Outbox %s has recovered after %s.', name, span)
        when 'recovery.failed' then format(
            'Missed events of source %s cannot be recovered: %s.', name, data->>'problem')
        when 'recovery.skipped' then format('Some missed events of source %s were not recovered. '
            'Run `hooksctl sources recover %1$s` to ask for them anyway.', name)
        when 'ingest.recovered' then hooks_relay.outage_text(data)
        else format('%s: %s', type, name)
    -- Chat services read mentions and links in angle brackets, and errors can quote other people's servers.
    end, '<>', '()')
    from rtrim(data->>'error', '.') as error,
        lateral (select floor(extract(epoch from now() - (data->>'since')::timestamptz) / 60)::bigint as minutes) m,
        lateral (select case when minutes < 120 then hooks_relay.pluralize(greatest(minutes, 1), 'minute', 'minutes')
            when minutes < 2880 then minutes / 60 || ' hours' else minutes / 1440 || ' days' end as span) s
$$;
