-- Records a duplicate of an event. $provider is set only if the provider never retries by itself,
-- so that a duplicate means that a user wants the event delivered again. Returns whether the event
-- is redelivered, or null if nobody asked for that.
with requested as materialized (
    -- Whether ingest's own recovery asked the provider to resend this webhook. In that case the
    -- event has arrived another way meanwhile, and no user wants it delivered again.
    select exists (
        select
        from hooks_relay.redelivery_requests
        where source = $source
            and provider_id = $provider_id
            and requested_at > clock_timestamp() - interval '30 minutes'
    ) as by_ingest
)
select case
    -- Nobody requested a redelivery, so the result is null instead of false.
    when $provider::text is null or by_ingest
        then nullif(hooks_relay.record_duplicate($source, $sequence, null), false)
    else hooks_relay.record_duplicate($source, $sequence, $provider)
end as redelivered
from requested
