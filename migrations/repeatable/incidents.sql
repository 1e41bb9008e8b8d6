-- Functions that store the inspector's *evaluations*, its checks for problems twice a minute, and
-- that detect when evaluations have stopped (docs/design/console.md#alerts). The single row of
-- `alert_evaluation` describes the last evaluation, and `incidents` has the newest problem of each
-- kind and subject.

-- The active subscriptions whose requests are failing, for the push-workers' metrics.
create or replace view hooks_relay.failing_subscriptions as
select
    cursor_row.subscription_id, subscription.name, cursor_row.source, cursor_row.failing_since,
    cursor_row.last_failure_at, cursor_row.last_status, cursor_row.last_error
from hooks_relay.subscription_cursors cursor_row
join hooks_relay.subscriptions subscription on subscription.id = cursor_row.subscription_id
where cursor_row.state = 'active'
    and cursor_row.failing_since is not null
    -- An operator may have cancelled the only failing delivery, so also require either an open
    -- delivery, or a last failure that is under five minutes old and came over five minutes after
    -- the first.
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

-- Writes the incidents in `saved`, and closes those in `removed`. Both arguments are JSON arrays of
-- rows of `incidents`.
create or replace function hooks_relay.change_incidents(saved jsonb, removed jsonb)
    returns void
    language plpgsql as $$
begin
    insert into hooks_relay.incidents (
        kind, subject, subject_kind, severity, since, opened_at, absent_since, delivery_id,
        announced_at, size, grown_since, shrunk_since, cause, other_cause_since
    )
    select
        kind, subject, subject_kind, severity, since, opened_at, absent_since, delivery_id,
        announced_at, size, grown_since, shrunk_since, cause, other_cause_since
    from jsonb_populate_recordset(null::hooks_relay.incidents, saved)
    on conflict (kind, subject) do update
    set severity = excluded.severity, since = excluded.since, opened_at = excluded.opened_at,
        absent_since = excluded.absent_since, delivery_id = excluded.delivery_id,
        announced_at = excluded.announced_at, size = excluded.size,
        grown_since = excluded.grown_since, shrunk_since = excluded.shrunk_since,
        cause = excluded.cause, other_cause_since = excluded.other_cause_since, closed_at = null;

    update hooks_relay.incidents incident
    set closed_at = now()
    from jsonb_to_recordset(removed) as ended(kind text, subject text)
    where incident.kind = ended.kind and incident.subject = ended.subject;
end
$$;
revoke execute on function hooks_relay.change_incidents from public;

-- Stores an evaluation, unless another was stored since the inspector read `read_version`. Each of
-- the `reports` has changes to incidents, and may have an event that announces them. If that event
-- can't be stored, its changes are skipped. Returns the type and the subject of each stored event.
--
-- Locks `alert_evaluation`, the head of `hooks.system`, and then rows of `system_notices`, which
-- count how often something has happened to a subject (alerts.sql).
create or replace function hooks_relay.record_evaluation(
    read_version bigint, read_at timestamptz, reports jsonb, new_counts jsonb, public_url text
) returns setof text
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    report record;
begin
    update hooks_relay.alert_evaluation
    set version = version + 1, started_at = read_at, evaluated_at = now(), counts = new_counts,
        missed_for = '0', missed_at = null, is_stop_announced = false
    -- An inspector that was frozen for five minutes has results that are out of date.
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
            continue when hooks_relay.store_system_event(
                report.subject, report.event_type, report.id, report.data, report.count, public_url
            ) is null;
            return next report.event_type || ' ' || report.subject;
        end if;

        perform hooks_relay.change_incidents(report.saved, report.removed);
        if report.event_type = 'problem.reminder' then
            update hooks_relay.alert_evaluation set reminded_at = now();
        end if;
    end loop;

    -- Once the end of a problem is announced, reset its row in `system_notices`, so that the next
    -- occurrence is announced at once, however soon it comes.
    --
    -- Occurrences that this evaluation may not have seen belong to the next problem. So skip locked
    -- rows, and keep the count (`suppressed`) if `counted_at` is later than a minute before the
    -- evaluation, because a slow network can delay the commit of a count by many seconds.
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

-- The watchdog for evaluations, which workers call every few seconds. If no evaluation has
-- succeeded for ten minutes, it stores the event `evaluation.stopped` once, and returns the event's
-- type and subject.
create or replace function hooks_relay.report_stopped_evaluation(event_id text, public_url text)
    returns setof text
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    evaluation hooks_relay.alert_evaluation;
begin
    -- `missed_for` is the time without an evaluation, and `missed_at` is when the watchdog last
    -- added to it. One call adds at most a minute, so that an outage of the database does not
    -- count.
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
revoke execute on function hooks_relay.report_stopped_evaluation from public;
