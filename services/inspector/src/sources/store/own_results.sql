-- One row for each of these events whose source has no subscription, with the newest result from
-- the user's own forwarders. A forwarder is their own if its token belongs to `$user_id`, or has no
-- owner and is in `$built_in_tokens`. Takes no row locks.
with unsubscribed as materialized (
    select listed.source
    from (select distinct unnest($sources::text[]) as source) listed
    -- With `not exists`, PostgreSQL may read the subscriptions of all sources.
    left join lateral (
        select id
        from hooks_relay.subscriptions
        where source = listed.source and deleted_at is null
        limit 1
    ) subscription on true
    where subscription.id is null
)
select event.source, event.sequence, newest.duration_ms, newest.status, newest.error
from unnest($sources::text[], $sequences::bigint[]) as event (source, sequence)
left join lateral (
    select duration_ms, status, error
    from (
        select id, token_id, duration_ms, status, error
        from hooks_relay.forward_results
        where source = event.source and sequence = event.sequence
            and reported_at > now() - interval '1 day'
        -- Keeps PostgreSQL from searching the whole table in the order of its ids.
        offset 0
    ) result
    where token_id = any(array(
        select id
        from hooks_relay.tokens
        where owner_id = $user_id or owner_id is null and name = any($built_in_tokens::text[])))
    order by id desc
    limit 1
) newest on true
where event.source = any(array(select source from unsubscribed))
