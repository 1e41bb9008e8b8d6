-- The next deliveries of source $1 to ask for, if they are newer than $2. Those that were never asked for come first,
-- so that one whose request keeps failing blocks no others. Runs under the source's advisory lock.
-- $3: an operator requested this run
select provider_id, attempt, delivered_at
from hooks_relay.redelivery_requests
where source = $1 and delivered_at > $2 and not arrived and request_count < 3
    and (requested_at is null
        -- One that was just asked for may still be on its way.
        or requested_at < clock_timestamp() - interval '1 minute'
        -- Ingest may reach GitHub while GitHub cannot reach ingest. Save the last request until webhooks arrive again,
        -- or until the last of the three days for which GitHub keeps the delivery.
        and (request_count < 2 or $3
            or requested_at < (select last_received_at from hooks_relay.source_heads where source = $1)
            or delivered_at < clock_timestamp() - interval '2 days'))
order by requested_at nulls first, delivered_at
limit 100
