-- Expires the undelivered events of source $1 in [$2, $3): open deliveries fail as expired, and cursors before the last
-- of these events move to it. Needs the locks on the cursor rows. Returns one row per subscription that lost events.
with last as (
    select e.sequence from hooks_relay.events e
    where e.source = $1 and e.received_at >= $2 and e.received_at < $3
    order by e.sequence desc limit 1
),
expired as (
    update hooks_relay.deliveries d
    set state = 'failed', failure = 'expired', completed_at = clock_timestamp(), claim_token = null,
        claim_expires_at = null
    where d.completed_at is null and d.id = any(array(
        select (
            select k.id from hooks_relay.deliveries k
            where k.subscription_id = o.subscription_id and k.source = $1 and k.sequence = o.sequence
                and k.received_at >= $2 and k.received_at < $3)
        from hooks_relay.open_deliveries($1, $2, $3) o))
    returning d.subscription_id
),
jumped as (
    update hooks_relay.subscription_cursors c
    set cursor = l.sequence
    from last l, (select subscription_id, cursor as before from hooks_relay.subscription_cursors where source = $1) b
    where c.source = $1 and c.state <> 'deleted' and c.cursor < l.sequence and b.subscription_id = c.subscription_id
    returning c.subscription_id, b.before, c.cursor
),
skipped as (
    select j.subscription_id, (
        select count(*) from hooks_relay.events e
        where e.source = $1 and e.received_at >= $2 and e.received_at < $3 and e.sequence > j.before
            and e.erased_at is null and not exists (
                select from hooks_relay.deliveries d
                where d.subscription_id = j.subscription_id and d.source = $1 and d.sequence = e.sequence)) as events
    from jumped j
)
select subscription_id, sum(deliveries)::bigint as deliveries, sum(events)::bigint as events
from (
    select subscription_id, count(*) as deliveries, 0 as events from expired group by subscription_id
    union all
    select subscription_id, 0, events from skipped
) lost
group by subscription_id
