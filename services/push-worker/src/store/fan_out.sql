-- Creates deliveries for the next events after each cursor, already claimed, and moves the cursors. Each subscription
-- gets at most as many as it may start now. The rest of a backlog stays in the log.
--
-- $1 protocol. $2 subscriptions, whose cursor rows this transaction has locked, $3 the maximum for each, $4 the window as this
-- worker knows it, $5 whether claim_due.sql has run for it; what that has claimed counts towards the maximum. $6, $7 delivery ids
-- and tokens, one per row. $8 lease in seconds. $9 worker. $10 UTC day. $11, $12 its start and end, as values, so that the server
-- neither plans nor locks other partitions.
--
-- Sequences have gaps, so this only considers existing events, and passes erased ones (L19). If the day has no more
-- events, the cursor moves to just before the next day or, if there is none, to the head. This skips no event,
-- because a snapshot that shows a head also shows all events up to it.
--
-- All leases of a transaction end at the same time, so that they share one entry of `deliveries_due`, and claims skip few dead
-- ones. No step searches the rows of another, because that would grow with the square of the number of subscriptions.
with found as materialized (
    select a.subscription_id, a.size, r.source, r.cursor, r.in_flight, r.capacity, e.sequences, e.times
    from unnest($2::text[], $3::int[], $4::int[], $5::bool[]) as a (subscription_id, quota, size, has_due)
    cross join lateral (
        select r.source, r.cursor, r.in_flight,
            greatest(0, least(r.capacity, a.size - r.in_flight, r.capacity_for_new, case when r.ordered
                then 1 - (select count(*) from hooks_relay.oldest_open_delivery(a.subscription_id)) end,
                a.quota - case when a.has_due then (
                    select count(*) from hooks_relay.deliveries d
                    where d.subscription_id = a.subscription_id and d.state in ('pending', 'processing')
                        and coalesce(d.claim_expires_at, d.next_attempt_at) = now() + $8::float8 * interval '1 second')
                    else 0 end)) as capacity
        from hooks_relay.subscription_capacity r
        where r.subscription_id = a.subscription_id
        offset 0
    ) r
    cross join lateral (
        select array_agg(sequence) as sequences, array_agg(received_at) as times
        from (
            select e.sequence, e.received_at
            from {events} e
            where e.source = r.source and e.sequence > r.cursor and e.received_at >= $11 and e.received_at < $12
                and e.erased_at is null
            order by e.sequence
            limit r.capacity
        ) next
    ) e
    where r.capacity > 0 and exists (select from hooks_relay.claim_protocol where version <= $1)
),
created as (
    insert into hooks_relay.deliveries (id, subscription_id, source, sequence, received_at, state, next_attempt_at,
        claim_token,
        claim_expires_at, claimed_by)
    select ($6::text[])[n], subscription_id, source, sequence, received_at, 'processing', statement_timestamp(),
        ($7::uuid[])[n], now() + $8::float8 * interval '1 second', $9
    from (
        select f.subscription_id, f.source, a.sequence, a.received_at, row_number() over () as n
        from found f, unnest(f.sequences, f.times) as a (sequence, received_at)
    ) numbered
    on conflict (subscription_id, source, sequence) do nothing
    returning id, subscription_id, source, sequence, received_at, attempts, cycle_attempts as spent, claim_token, replayed,
        lost_claims
),
moved as (
    update hooks_relay.subscription_cursors c
    set cursor = greatest(c.cursor, coalesce(
            f.sequences[cardinality(f.sequences)],
            (select min(d.first_sequence) - 1 from hooks_relay.event_days d
             where d.source = f.source and d.day > $10::date and d.first_sequence > f.cursor),
            (select h.last_sequence from hooks_relay.source_heads h where h.source = f.source))),
        last_claimed_at = clock_timestamp(), last_new_at = clock_timestamp(), rate_at = clock_timestamp(),
        window_full_at = case when f.in_flight + cardinality(f.sequences) >= f.size then now() else c.window_full_at end,
        rate_left = coalesce((
            select hooks_relay.rate_allowance(s.rate, c.rate_left, c.rate_at)
            from hooks_relay.push_subscriptions s where s.id = c.subscription_id)
            - coalesce(cardinality(f.sequences), 0), c.rate_left)
    from found f
    where c.subscription_id = f.subscription_id
)
select b.*, ((select jsonb_object_agg(subscription_id, in_flight + cardinality(sequences))
    from found) -> b.subscription_id)::int as in_flight
from created b
