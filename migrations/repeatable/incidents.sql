-- Stores what the inspector's evaluations decide, and notices when they stop (ADR 54).

-- The kinds of problems whose incidents are in the table `incidents`, under their alert's type.
create or replace view hooks_relay.basic_alerts (kind, subject_kind, type) as
values
    ('failing', 'subscription', 'subscription.failing'),
    ('lagging', 'subscription', 'subscription.lagging'),
    ('blocked', 'subscription', 'subscription.blocked'),
    ('rejecting', 'source', 'source.rejecting'),
    ('silent', 'source', 'source.silent');

-- The active subscriptions whose requests are failing, for the push-workers' metrics.
create or replace view hooks_relay.failing_subscriptions as
select
    cursor_row.subscription_id, subscription.name, cursor_row.source, cursor_row.failing_since,
    cursor_row.last_failure_at, cursor_row.last_status, cursor_row.last_error
from hooks_relay.subscription_cursors cursor_row
join hooks_relay.subscriptions subscription on subscription.id = cursor_row.subscription_id
where cursor_row.state = 'active'
    and cursor_row.failing_since is not null
    -- Operators may have cancelled the only delivery that failed.
    and (
        cursor_row.last_failure_at
            > greatest(now(), cursor_row.failing_since + interval '10 minutes')
            - interval '5 minutes'
        or case
            when subscription.debounce is null then
                exists (select from hooks_relay.oldest_open_delivery(cursor_row.subscription_id))
            else exists (select from hooks_relay.overdue_deliveries(cursor_row.subscription_id))
        end
    );

-- Counts what a subscription has not delivered: blocked keys up to 20, and deliveries that are
-- being retried or have failed up to 1,000. Like `turns`, it reads the 3,000 that are due last.
create or replace function hooks_relay.count_stuck(of_id text)
    returns jsonb
    language plpgsql stable set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
    return jsonb_build_object(
        'blocked_keys', (select count(*) from hooks_relay.blocked_keys(of_id)),
        'retrying', (
            select least(count(*), 1000)
            from (
                select attempts + unsent_total as tries
                from hooks_relay.deliveries
                where subscription_id = of_id
                    and state in ('pending', 'processing')
                    and coalesce(claim_expires_at, next_attempt_at) is not null
                order by coalesce(claim_expires_at, next_attempt_at) desc
                limit 3000
            ) open_delivery
            where tries > 0
        ),
        'failed', (
            select count(*)
            from (
                select from hooks_relay.deliveries
                where subscription_id = of_id and state = 'failed'
                limit 1000
            ) failed_delivery
        )
    );
end
$$;
revoke execute on function hooks_relay.count_stuck from public;

-- When the problem of these incidents ended, which is five minutes before they close. The argument
-- is an array of rows of `tracked_problems`.
create or replace function hooks_relay.end_of_problem(incidents jsonb)
    returns timestamptz
    language sql stable as $$
    select max(coalesce(
        -- An ordinary failure after an outage starts the absence again, but the outage ended when
        -- its oldest delivery did.
        (
            select completed_at
            from hooks_relay.deliveries
            where incident.kind = 'failing'
                and id = incident.delivery_id
                and completed_at > incident.since
        ),
        -- That delivery may be a bad event from before the outage, which is still being retried.
        (
            select outage_ended_at
            from hooks_relay.subscription_cursors
            where incident.kind = 'failing'
                and subscription_id = incident.subject collate "C"
                and outage_ended_at > incident.since
        ),
        (
            select last_at
            from hooks_relay.source_rejections
            where incident.kind = 'rejecting'
                and source = incident.subject
                and last_at > incident.since
        ),
        incident.absent_since
    ))
    from jsonb_populate_recordset(null::hooks_relay.tracked_problems, incidents) incident
$$;

-- The members of `data` that only this type has. Null if the problem has ended just now.
create or replace function hooks_relay.alert_details(type text, subject text, data jsonb)
    returns jsonb
    language plpgsql as $$
begin
    case type
        when 'subscription.failing' then return (
            select jsonb_build_object(
                -- While other deliveries succeed, only the inspector knows the status.
                'status', coalesce(to_jsonb(cursor_row.last_status), data->'status'),
                'error', cursor_row.last_error,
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
                'debounce',
                    nullif(subject in (select hooks_relay.debounced_subscriptions()), false)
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
                from hooks_relay.provider_heads
                where source = subject
                    and data->>'after' = 'source.silent'
                    and provider_received_at <= (data->>'since')::timestamptz
            ),
            '{}'
        );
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
    insert into hooks_relay.tracked_problems as tracked (
        kind, subject, subject_kind, severity, since, opened_at, absent_since, delivery_id,
        announced_at, size, grown_since, shrunk_since
    )
    select
        kind, subject, subject_kind, severity, since,
        case when basic.type is null then opened_at end, absent_since, delivery_id,
        announced_at, size, grown_since, shrunk_since
    from jsonb_populate_recordset(null::hooks_relay.tracked_problems, saved)
    left join hooks_relay.basic_alerts basic using (kind, subject_kind)
    on conflict (kind, subject) do update
    set severity = excluded.severity, since = excluded.since, opened_at = excluded.opened_at,
        absent_since = excluded.absent_since, delivery_id = excluded.delivery_id,
        announced_at = excluded.announced_at, size = excluded.size,
        grown_since = excluded.grown_since, shrunk_since = excluded.shrunk_since;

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
        missed_for = '0', missed_at = null, is_stop_announced = false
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
            if report.data ? 'reason' then
                details := details
                    || jsonb_build_object('until', hooks_relay.end_of_problem(report.removed));
            end if;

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

-- Workers call this every few seconds. It stores `evaluation.stopped` once if no evaluation has
-- succeeded for ten minutes, and then returns that type and its subject.
create or replace function hooks_relay.report_incidents(event_id text, public_url text)
    returns setof text
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    evaluation hooks_relay.alert_evaluation;
begin
    -- One call adds at most a minute, so the time in which the database was away does not count.
    update hooks_relay.alert_evaluation
    set missed_for = missed_for
            + greatest(least(now() - coalesce(missed_at, evaluated_at, now()), '1 minute'), '0'),
        missed_at = now()
    where not is_stop_announced
        and hooks_relay.is_due(
            coalesce(missed_at, evaluated_at, '-infinity') + interval '55 seconds', '55 seconds')
    returning * into evaluation;
    if not found or evaluation.missed_for < interval '10 minutes' then
        return;
    end if;

    if hooks_relay.store_system_event(
        'inspector', 'evaluation.stopped', event_id,
        jsonb_build_object(
            'since', coalesce(evaluation.evaluated_at, now() - evaluation.missed_for)
        ),
        1, public_url
    ) is not null then
        update hooks_relay.alert_evaluation set is_stop_announced = true;
        return next 'evaluation.stopped inspector';
    end if;
end
$$;
revoke execute on function hooks_relay.report_incidents from public;
