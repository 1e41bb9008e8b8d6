-- The services of 1.x that may still run, because a process has sent a heartbeat in the last 30
-- seconds, or holds a lease. A worker deletes its row before it finishes its open requests.
-- `is_alive` says that a process has sent a heartbeat since the time $1.
select service, bool_or(is_alive) as is_alive
from (
    select service, seen_at > $1 as is_alive
    from hooks_relay.service_instances
    where version like '1.%' and seen_at > now() - interval '30 seconds'
    union all
    select 'push-worker', false
    from hooks_relay.deliveries
    where state = 'processing' and claim_expires_at > now()
) process
group by service
order by service
