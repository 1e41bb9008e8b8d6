-- Allows the next handshake of a source to set its secret, for a limited time. The handshake itself
-- ends the permission. Returns no row if the source has no captured secret and expects none.
with
-- A source that has a secret may replace it.
renewable_secret as (
    update hooks_relay.captured_secrets
    set renewable_until = clock_timestamp() + make_interval(secs => $window_seconds)
    where source = $source
    returning renewable_until
),
-- A source that has none yet waits for its first handshake again.
reopened_source as (
    update hooks_relay.sources
    set handshake_opened_at = clock_timestamp()
    where name = $source and expects_handshake and not exists (select from renewable_secret)
    returning handshake_opened_at
)
select renewable_until from renewable_secret
union all
select handshake_opened_at + make_interval(secs => $window_seconds) from reopened_source
