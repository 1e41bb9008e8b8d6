-- Stores what the inspector's evaluations decide, and notices when they stop (ADR 54).

-- The kinds of problems whose incidents are in the table `incidents`, under their alert's type.
create or replace view hooks_relay.basic_alerts (kind, subject_kind, type) as
values
    ('failing', 'subscription', 'subscription.failing'),
    ('lagging', 'subscription', 'subscription.lagging'),
    ('blocked', 'subscription', 'subscription.blocked'),
    ('rejecting', 'source', 'source.rejecting'),
    ('silent', 'source', 'source.silent'),
    ('outbox_stalled', 'relay', 'outbox.stalled');

-- The members of `data` that only this type has. Null if the problem has ended just now.
create or replace function hooks_relay.alert_details(type text, subject text, data jsonb)
    returns jsonb
    language plpgsql as $$
begin
    case type
        when 'subscription.failing' then return (
            select jsonb_build_object(
                'status', cursor_row.last_status, 'error', cursor_row.last_error,
                'pending', lag.events, 'is_upper_bound', lag.is_upper_bound
            )
            from hooks_relay.subscription_lag(subject) lag
            join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subject
        );
        when 'subscription.lagging' then return (
            select jsonb_build_object(
                'pending', events, 'is_upper_bound', is_upper_bound, 'limited_by', limited_by
            )
            from hooks_relay.subscription_lag(subject)
            where limited_by is not null
        );
        when 'subscription.blocked' then return (
            select jsonb_strip_nulls(jsonb_build_object(
                'delivery_id', delivery_id, 'source', source, 'sequence', sequence,
                'pending', waiting, 'blocked_keys', count(*) over (),
                'latest_only',
                    nullif(subject in (select hooks_relay.latest_only_subscriptions()), false)
            ))
            from hooks_relay.blocked_keys(subject)
            order by since, sequence
            limit 1
        );
        when 'subscription.recovered', 'subscription.unblocked' then
            return hooks_relay.count_stuck(subject);
        when 'source.silent' then return (
            select jsonb_build_object(
                'expect_every_seconds', extract(epoch from expect_every)::bigint
            )
            from hooks_relay.sources
            where name = subject
        );
        when 'source.rejecting' then return (
            select jsonb_build_object(
                'rejected', requests, 'status', last_status, 'error', last_reason,
                'from_provider', is_from_provider
            )
            from hooks_relay.rejection_streaks
            where source = subject
        );
        when 'source.recovered' then return coalesce(
            (
                select '{"setting_changed": true}'::jsonb
                from hooks_relay.source_heads
                where source = subject
                    and data->>'after' = 'source.silent'
                    and last_received_at <= (data->>'since')::timestamptz
            ),
            '{}'
        );
        when 'outbox.stalled' then return (
            select jsonb_build_object('outbox', name, 'error', problem)
            from hooks_relay.outbox_problems(array[subject])
            where name = subject and problem is not null
        );
        when 'outbox.recovered' then return jsonb_build_object('outbox', subject);
        else return '{}';
    end case;
end
$$;
revoke execute on function hooks_relay.alert_details from public;

-- Writes and deletes incidents. Both arguments are arrays of rows of `tracked_problems`.
create or replace function hooks_relay.change_incidents(saved jsonb, removed jsonb)
    returns void
    language plpgsql as $$
begin
    insert into hooks_relay.tracked_problems (
        kind, subject, subject_kind, severity, since, opened_at, absent_since, delivery_id
    )
    select
        kind, subject, subject_kind, severity, since,
        case when basic.type is null then opened_at end, absent_since, delivery_id
    from jsonb_populate_recordset(null::hooks_relay.tracked_problems, saved)
    left join hooks_relay.basic_alerts basic using (kind, subject_kind)
    on conflict (kind, subject) do update
    set severity = excluded.severity, since = excluded.since, opened_at = excluded.opened_at,
        absent_since = excluded.absent_since, delivery_id = excluded.delivery_id;

    insert into hooks_relay.incidents (kind, subject, since, opened_at)
    select basic.type, subject, since, opened_at
    from jsonb_populate_recordset(null::hooks_relay.tracked_problems, saved)
    join hooks_relay.basic_alerts basic using (kind)
    where opened_at is not null
    on conflict (kind, subject) do update
    set since = excluded.since, opened_at = excluded.opened_at, closed_at = null;

    delete from hooks_relay.tracked_problems tracked
    using jsonb_to_recordset(removed) as ended(kind text, subject text)
    where tracked.kind = ended.kind and tracked.subject = ended.subject;

    update hooks_relay.incidents incident
    set closed_at = now()
    from jsonb_to_recordset(removed) as ended(kind text, subject text)
    join hooks_relay.basic_alerts basic using (kind)
    where incident.kind = basic.type
        and incident.subject = ended.subject
        and incident.closed_at is null;
end
$$;
revoke execute on function hooks_relay.change_incidents from public;

-- Stores an evaluation, unless another has overtaken it. An incident changes only if its event was
-- stored. Returns the type and the subject of each event.
-- Locks `alert_evaluation`, the head of `hooks.system`, and then rows of `system_notices`.
create or replace function hooks_relay.record_evaluation(
    read_version bigint, read_at timestamptz, reports jsonb, new_counts jsonb, public_url text
) returns setof text
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    report record;
    details jsonb;
begin
    update hooks_relay.alert_evaluation
    set version = version + 1, started_at = read_at, evaluated_at = now(), counts = new_counts,
        missed_for = '0', missed_at = null, uses_fallback = false
    -- The findings of a replica that was frozen are out of date.
    where version = read_version and read_at > now() - interval '5 minutes';
    if not found then
        return;
    end if;

    for report in
        select item.saved, item.removed, event.*
        from jsonb_to_recordset(reports) as item(event jsonb, saved jsonb, removed jsonb),
            jsonb_to_record(coalesce(item.event, '{}'))
                as event(id text, event_type text, subject text, count int, data jsonb)
    loop
        if report.id is not null then
            details := hooks_relay.alert_details(report.event_type, report.subject, report.data);
            continue when details is null;
            continue when hooks_relay.store_system_event(
                report.subject, report.event_type, report.id, report.data || details, report.count,
                public_url
            ) is null;
            return next report.event_type || ' ' || report.subject;
        end if;

        perform hooks_relay.change_incidents(report.saved, report.removed);
        if report.event_type = 'problem.reminder' then
            update hooks_relay.alert_evaluation set reminded_at = now();
        end if;
    end loop;

    -- Once a problem's end is announced, its next occurrence is news, however soon it comes. One
    -- that the evaluation may not have seen is already the next, and so is one that is being counted.
    -- An occurrence is counted before its commit, which a slow network can delay by many seconds.
    update hooks_relay.system_notices notice
    set announced_at = '-infinity',
        suppressed = case
            when notice.counted_at > read_at - interval '1 minute' then notice.suppressed
            else 0
        end
    where (notice.subject, notice.kind) in (
        select old_notice.subject, old_notice.kind
        from hooks_relay.system_notices old_notice,
            jsonb_array_elements(reports) item, jsonb_array_elements(item->'removed') ended
        where old_notice.kind = item#>>'{event,data,after}'
            and old_notice.subject = ended->>'subject'
        for update of old_notice skip locked
    );
end
$$;
revoke execute on function hooks_relay.record_evaluation from public;

-- Workers call this every few seconds. It applies the fallback if no evaluation has succeeded for
-- ten minutes, or ever. Returns the type and the subject of each event, at most one for each id.
create or replace function hooks_relay.report_incidents(event_ids text[], public_url text)
    returns setof text
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    evaluation hooks_relay.alert_evaluation;
begin
    if (select uses_fallback from hooks_relay.alert_evaluation) then
        if exists (select from hooks_relay.incident_changes) then
            update hooks_relay.alert_evaluation set version = version + 1 where uses_fallback;
            if found then
                return query select hooks_relay.report_basic_incidents(event_ids, public_url);
            end if;
        end if;
        return;
    end if;

    -- One call adds at most a minute, so the time in which the database was away does not count.
    update hooks_relay.alert_evaluation
    set missed_for = missed_for
            + greatest(least(now() - coalesce(missed_at, evaluated_at), '1 minute'), '0'),
        missed_at = now()
    where not uses_fallback
        and hooks_relay.is_due(
            coalesce(missed_at, evaluated_at) + interval '55 seconds', '55 seconds')
    returning * into evaluation;
    if not found or evaluation.missed_for < interval '10 minutes' then
        return;
    end if;

    if hooks_relay.store_system_event(
        'inspector', 'evaluation.stopped', event_ids[1],
        jsonb_build_object('since', evaluation.evaluated_at), 1, public_url
    ) is not null then
        update hooks_relay.alert_evaluation set uses_fallback = true;
        return next 'evaluation.stopped inspector';
    end if;
end
$$;
revoke execute on function hooks_relay.report_incidents from public;
