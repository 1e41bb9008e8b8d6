-- The push deliveries of the events ($1 sources, $2 sequences), and the subscription that needs attention most: a
-- failed one, else the one with the most attempts. Uses the key of deliveries, so it looks up every subscription of the
-- source. An event that a subscription has not reached yet
-- counts as open, unless the subscription has a filter, which may exclude it, or the event was erased.
select e.source, e.sequence, e.delivered, e.failed, e.open, e.cancelled, e.first[1][1] as subscription,
    a.status as last_status,
    coalesce(a.outcome, case when e.first[1][4] is not null then 'not_sent' end) as last_outcome,
    coalesce(a.error, e.first[1][4]) as last_error, a.error_kind as last_error_kind
from (
    select requested.source, requested.sequence,
        count(*) filter (where d.state = 'delivered') as delivered,
        count(*) filter (where d.state = 'failed') as failed,
        count(*) filter (where d.state in ('pending', 'processing') or d.state is null) as open,
        count(*) filter (where d.state = 'cancelled') as cancelled,
        array_agg(array[s.name, d.id, d.attempts::text, d.unsent_reason]
                order by coalesce(d.state = 'failed', false) desc, coalesce(d.attempts, 0) desc, s.name)
            filter (where d.state is null or d.state in ('failed', 'pending', 'processing')) as first
    from (select source, array_agg(sequence) as sequences
        from unnest($1::text[], $2::bigint[]) as given (source, sequence) group by source) g
    -- `offset 0` keeps PostgreSQL from reading whole tables instead.
    cross join lateral (select * from hooks_relay.subscription_cursors where source = g.source offset 0) c
    cross join lateral (select id, name, filter from hooks_relay.push_subscriptions where id = c.subscription_id offset 0) s
    cross join lateral (select g.source, unnest(g.sequences) as sequence) requested
    left join lateral (
        select id, state, attempts, unsent_reason from hooks_relay.deliveries
        where subscription_id = s.id and source = requested.source and sequence = requested.sequence offset 0) d on true
    where d.id is not null or (c.cursor < requested.sequence and c.state <> 'deleted'
        and s.filter is null and not exists (
            select from hooks_relay.erased_events x where x.source = requested.source and x.sequence = requested.sequence))
    group by requested.source, requested.sequence
) e
left join hooks_relay.attempts a on a.delivery_id = e.first[1][2] and a.number = e.first[1][3]::int
    and e.first[1][4] is null
