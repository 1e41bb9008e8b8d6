-- The state of each service. A process updates its row every ten seconds, and deletes the row when
-- it stops cleanly. Rows older than an hour are ignored, except for the newest row of each service.
select service,
    bool_or(alive) as is_running,
    bool_or(alive and has_wrong_keys) as has_wrong_keys,
    -- The last report of a process that has stopped, unless a newer process has replaced it.
    case when max(seen_at) filter (where not alive)
            >= coalesce(max(started_at) filter (where alive), '-infinity')
        then max(seen_at) filter (where not alive) end as missing_since,
    (array_agg(id order by seen_at desc))[1] as last_process_id,
    coalesce(array_agg(distinct config_hash) filter (where alive), '{}') as config_hashes
from (
    select id, service, config_hash, started_at, seen_at, has_wrong_keys,
        seen_at > now() - interval '30 seconds' as alive,
        seen_at = max(seen_at) over (partition by service) as is_last
    from hooks_relay.service_instances
) process
where is_last or seen_at > now() - interval '1 hour'
group by service
