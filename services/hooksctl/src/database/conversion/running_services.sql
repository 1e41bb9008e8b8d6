-- The services of 1.x that may still run, because a process has sent a heartbeat in the last 30
-- seconds, or holds a lease. A stopping worker deletes its row before its open requests have ended.
-- Returns no row if there are none.
select string_agg(distinct service, ', ') as names, max(seen_at) as last_heartbeat
from (
    select service, seen_at
    from hooks_relay.service_instances
    where version like '1.%' and seen_at > clock_timestamp() - interval '30 seconds'
    union all
    select 'push-worker', null
    from hooks_relay.deliveries
    where state = 'processing' and claim_expires_at > statement_timestamp()
) process
having count(*) > 0
