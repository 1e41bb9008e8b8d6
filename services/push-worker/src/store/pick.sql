-- Selects subscriptions that have something to send, and locks their cursor rows. Begins with the one that has waited
-- longest, and skips locked rows. This is the first statement of every claim.
--
-- $1 protocol of this worker. If it is older than that of the schema, nothing is selected (L12).
-- $2 paused sources. $3 subscriptions to skip. $4 maximum number of subscriptions.
-- $5 whether to select only subscriptions whose last attempt succeeded, for the slots that are reserved for them.
-- $6 lower bound of due times. It skips index entries of finished deliveries, which cannot be removed while an old
--    snapshot is open. The caller omits the bound every few seconds.
-- `has_due`: a retry or a lost claim is due. `day`: the day of the next event, or null if there is none. New events of
-- subscriptions with a filter do not count: pass_events.sql creates their deliveries, which are due at once.
with recursive open as (
    (
        select subscription_id, coalesce(claim_expires_at, next_attempt_at) as due
        from deliveries
        where state in ('pending', 'processing') and coalesce(claim_expires_at, next_attempt_at) >= $6
        order by subscription_id, coalesce(claim_expires_at, next_attempt_at)
        limit 1
    )
    union all
    select n.subscription_id, n.due
    from open o
    cross join lateral (
        select d.subscription_id, coalesce(d.claim_expires_at, d.next_attempt_at) as due
        from deliveries d
        where d.state in ('pending', 'processing')
            and d.subscription_id > o.subscription_id
            and coalesce(d.claim_expires_at, d.next_attempt_at) >= $6
        order by d.subscription_id, coalesce(d.claim_expires_at, d.next_attempt_at)
        limit 1
    ) n
),
due as materialized (
    select subscription_id from open where due <= statement_timestamp()
),
-- Subqueries instead of joins: PostgreSQL hashes `due`, and reads no head for a subscription with a filter.
wanting as materialized (
    select c.subscription_id, c.subscription_id in (select subscription_id from due) as has_due,
        coalesce((select h.last_sequence from source_heads h where h.source = c.source), 0) as last_sequence
    from subscription_cursors c
    where c.state = 'active'
        and c.source <> all($2::text[] || array(select name from sources where paused))
        and c.subscription_id <> all($3::text[])
        and (c.probe_at is null or c.probe_at <= statement_timestamp())
        and (not $5 or c.proven)
        and (c.filter_id is null and c.cursor < (select h.last_sequence from source_heads h where h.source = c.source)
            or c.subscription_id in (select subscription_id from due))
),
chosen as materialized (
    select c.subscription_id, c.source, c.cursor, c.strikes, c.proven, c.failing_since is not null as failing,
        c.last_served, w.has_due, c.cursor < w.last_sequence and c.filter_id is null as has_more, w.last_sequence
    from subscription_cursors c
    join wanting w on w.subscription_id = c.subscription_id
    where c.state = 'active'
        and exists (select from claim_protocol where version <= $1)
    order by c.last_served, c.subscription_id
    limit $4
    for no key update of c skip locked
)
select s.*, c.strikes, c.proven, c.failing, c.has_due, c.has_more, c.last_sequence as newest,
    case when c.has_more then coalesce(
        (select d.day from event_days d
         where d.source = c.source and d.first_sequence <= c.cursor + 1
             and (d.last_sequence is null or d.last_sequence > c.cursor)
         order by d.first_sequence desc limit 1),
        (select d.day from event_days d
         where d.source = c.source and d.first_sequence > c.cursor
         order by d.first_sequence limit 1)) end as day
from chosen c
join subscription_definitions s on s.id = c.subscription_id
order by c.last_served, c.subscription_id
