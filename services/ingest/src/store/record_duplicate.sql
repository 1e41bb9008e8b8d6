-- Records a duplicate of event $2 of source $1. $3 is the provider if its late duplicates request a redelivery,
-- otherwise null. A duplicate that ingest itself requested (provider's id $4) is an ordinary one: the event came another
-- way meanwhile.
-- Returns whether the event is redelivered; null if nobody requested it.
with requested as materialized (
    select exists (
        select
        from hooks_relay.redelivery_requests
        where source = $1
            and provider_id = $4
            and requested_at > clock_timestamp() - interval '30 minutes'
    ) as by_ingest
)
select case
    when $3::text is null or by_ingest then nullif(hooks_relay.record_duplicate($1, $2, null), false)
    else hooks_relay.record_duplicate($1, $2, $3)
end as redelivered
from requested
