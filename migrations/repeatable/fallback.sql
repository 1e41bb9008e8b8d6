-- The six basic alerts as 1.0.0-rc.3 raises them, for when no inspector evaluates (ADR 54).
-- These rules are frozen. New ones belong in the inspector's `problems/`.

-- The active subscriptions whose requests are failing.
create or replace view hooks_relay.failing_subscriptions as
select
    cursor_row.subscription_id, subscription.name, cursor_row.source, cursor_row.failing_since,
    cursor_row.last_failure_at, cursor_row.last_status, cursor_row.last_error
from hooks_relay.subscription_cursors cursor_row
join hooks_relay.push_subscriptions subscription on subscription.id = cursor_row.subscription_id
where cursor_row.state = 'active'
    and cursor_row.failing_since is not null
    -- Operators may have cancelled the only delivery that failed.
    and (
        cursor_row.last_failure_at
            > greatest(now(), cursor_row.failing_since + interval '10 minutes')
            - interval '5 minutes'
        or case
            when subscription.latest_only is null then
                exists (select from hooks_relay.oldest_open_delivery(cursor_row.subscription_id))
            else exists (select from hooks_relay.overdue_deliveries(cursor_row.subscription_id))
        end
    );

-- The incidents that must be opened or closed now, with the type and the data of their event.
create or replace view hooks_relay.incident_changes as
-- The incidents that were reported and have not ended.
with open_incidents as (select * from hooks_relay.incidents where closed_at is null),
-- How long the events of each subscription have been waiting.
lags as (
    select subscription_id, lagging_since, untried_since, should_send
    from hooks_relay.subscription_lag()
),
-- Each subscription's oldest blocked key, if it has been failing for 15 minutes.
blocked_subscriptions as (
    select next_due.subscription_id, blocked_key.*
    from hooks_relay.next_due_deliveries next_due
    cross join lateral (
        select *
        from hooks_relay.blocked_keys(next_due.subscription_id)
        where (
            select hooks_relay.has_keys(subscription.ordering_key, subscription.latest_only)
            from hooks_relay.push_subscriptions subscription
            where subscription.id = next_due.subscription_id
        )
        limit 1
    ) blocked_key
    where blocked_key.since <= now() - interval '15 minutes'
),
-- Everything that is wrong now, whether or not it was reported.
problems (kind, subject, since, data) as (
    select
        'subscription.failing', subscription_id, failing_since,
        jsonb_build_object('status', last_status, 'error', last_error)
    from hooks_relay.failing_subscriptions failing
    where failing_since <= now() - interval '5 minutes'
    union all
    select 'subscription.lagging', subscription_id, lagging_since, '{}'
    from lags
    where lagging_since is not null
    union all
    select
        'subscription.blocked', subscription_id, since,
        jsonb_build_object(
            'delivery_id', delivery_id, 'source', source, 'sequence', sequence, 'pending', waiting
        )
    from blocked_subscriptions blocked_key
    where subscription_id in (select subscription_id from lags where should_send)
        and subscription_id not in (
            select subject from open_incidents where kind = 'subscription.failing'
        )
        -- After an outage or a pause, the delivery first gets another try.
        and (
            select greatest(cursor_row.state_at, cursor_row.outage_ended_at)
                <= now() - interval '5 minutes'
            from hooks_relay.subscription_cursors cursor_row
            where cursor_row.subscription_id = blocked_key.subscription_id
        )
    union all
    select
        'source.rejecting', rejections.source, rejections.first_at,
        jsonb_build_object(
            'source', rejections.source,
            'rejected', rejections.requests,
            'status', rejections.last_status,
            'error', rejections.last_reason
        )
    from hooks_relay.source_rejections rejections
    join hooks_relay.source_heads head on head.source = rejections.source
    where rejections.requests >= 3
        and rejections.first_at <= now() - interval '5 minutes'
        and head.last_received_at > 'epoch'
        and head.last_received_at < rejections.first_at
        and not exists (
            select from hooks_relay.incidents incident
            where incident.kind = 'source.rejecting'
                and incident.subject = rejections.source
                and incident.opened_at > now() - interval '1 day'
        )
    union all
    select
        'source.silent', source_row.name,
        greatest(head.last_received_at, source_row.expected_since),
        jsonb_build_object(
            'source', source_row.name,
            'expect_every_seconds', extract(epoch from source_row.expect_every)::bigint
        )
    from hooks_relay.sources source_row
    join hooks_relay.source_heads head on head.source = source_row.name
    where greatest(head.last_received_at, source_row.expected_since)
        < now() - source_row.expect_every
    union all
    select
        'outbox.stalled', name, outbox.healthy_at,
        jsonb_build_object('outbox', name, 'error', diagnosis.problem)
    from hooks_relay.outboxes outbox
    join hooks_relay.outbox_problems('{}') diagnosis using (name)
    where diagnosis.problem is not null and outbox.healthy_at <= now() - interval '5 minutes'
)
-- A problem without an open incident opens one.
select kind, subject, since, kind as type, data
from problems new_problem
where (kind, subject) not in (select kind, subject from open_incidents)
union all
-- The other branches each close the incidents whose problem has ended.
select kind, subject, since, 'subscription.recovered', '{}'
from open_incidents
join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subject
where kind = 'subscription.failing'
    and cursor_row.recovered_at > since
    and cursor_row.failing_since is distinct from since
union all
select kind, subject, since, 'subscription.caught_up', '{}'
from open_incidents
join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subject
where kind = 'subscription.lagging'
    and cursor_row.state <> 'deleted'
    and subject not in (
        select subscription_id
        from lags
        where not should_send or untried_since <= now() - interval '5 minutes'
    )
union all
select kind, subject, since, 'subscription.unblocked', '{}'
from open_incidents
join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subject
where kind = 'subscription.blocked'
    and cursor_row.state <> 'deleted'
    and subject not in (select subscription_id from blocked_subscriptions)
union all
select
    kind, subject, since, 'source.recovered',
    jsonb_build_object('source', subject, 'after', kind)
from open_incidents
join hooks_relay.source_heads head on head.source = subject
where kind in ('source.rejecting', 'source.silent') and head.last_received_at > since
union all
-- The source is still silent, but `expect_every` was raised or removed.
select
    kind, subject, since, 'source.recovered',
    jsonb_build_object('source', subject, 'after', kind, 'setting_changed', true)
from open_incidents
join hooks_relay.source_heads head on head.source = subject
join hooks_relay.sources source_row on source_row.name = subject
where kind = 'source.silent'
    and head.last_received_at <= since
    and (source_row.expect_every is null or since >= now() - source_row.expect_every)
union all
select kind, subject, since, 'outbox.recovered', jsonb_build_object('outbox', subject)
from open_incidents
join hooks_relay.outboxes outbox on outbox.name = subject
where kind = 'outbox.stalled' and outbox.healthy_at > since;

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

-- Opens or closes at most one incident for each of the ids, and stores their events. Returns the
-- type and the subject of each.
create or replace function hooks_relay.report_basic_incidents(event_ids text[], public_url text)
    returns setof text
    language plpgsql as $$
declare
    change hooks_relay.incident_changes;
    stored int := 0;
begin
    -- Only one worker reports at a time, so the next statement sees all earlier reports.
    perform from hooks_relay.source_heads where source = 'hooks.system' for no key update;

    for change in
        select *
        from hooks_relay.incident_changes due
        -- The inspector also opens this one while events arrive, so an event does not end it.
        where not (due.kind = 'source.rejecting' and due.type = 'source.recovered' and exists (
            select from hooks_relay.source_rejections
            where source = due.subject collate "default"
                and provider_last_at > now() - interval '1 hour'))
        order by since
        limit cardinality(event_ids)
    loop
        if change.type in ('subscription.failing', 'subscription.lagging') then
            select change.data || jsonb_strip_nulls(jsonb_build_object(
                'pending', events, 'is_upper_bound', is_upper_bound, 'limited_by', limited_by
            ))
            into change.data
            from hooks_relay.subscription_lag(change.subject);
            -- It was deleted, or has caught up just now.
            continue when not found
                or change.type = 'subscription.lagging' and not change.data ? 'limited_by';
        elsif change.type = 'subscription.blocked' then
            select change.data || jsonb_build_object('blocked_keys', count(*))
            into change.data
            from hooks_relay.blocked_keys(change.subject);
            -- The last key was freed just now.
            continue when change.data->'blocked_keys' = '0';

            if change.subject in (select hooks_relay.latest_only_subscriptions()) then
                change.data := change.data || '{"latest_only": true}';
            end if;
        elsif change.type in ('subscription.recovered', 'subscription.unblocked') then
            change.data := change.data || hooks_relay.count_stuck(change.subject);
        end if;

        stored := stored + 1;
        exit when hooks_relay.store_system_event(change.subject, change.type, event_ids[stored],
            change.data || jsonb_build_object('since', change.since), 1, public_url) is null;

        -- An event whose type is the incident's kind opens it. Any other event closes it.
        if change.type = change.kind then
            insert into hooks_relay.incidents (kind, subject, since, opened_at)
            values (change.kind, change.subject, change.since, now())
            on conflict (kind, subject) do update
            set since = excluded.since, opened_at = excluded.opened_at, closed_at = null;
        else
            update hooks_relay.incidents
            set closed_at = now()
            where kind = change.kind and subject = change.subject collate "default";
        end if;

        return next change.type || ' ' || change.subject;
    end loop;
end
$$;
revoke execute on function hooks_relay.report_basic_incidents from public;
