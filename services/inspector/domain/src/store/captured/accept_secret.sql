-- Allows the next handshake of a source to set its secret, for a limited time. That handshake uses
-- up the permission. Returns no row if the source neither has nor expects a secret from a
-- handshake.
with
-- A source that has a secret may replace it.
renewable_secret as (
    update hooks_relay.captured_secrets
    set renewable_until = clock_timestamp() + make_interval(secs => $window_seconds)
    where source = $source
    returning renewable_until
),
-- A source that has no secret yet starts waiting for its first handshake again.
reopened_source as (
    update hooks_relay.sources
    set handshake_opened_at = clock_timestamp()
    where name = $source and expects_handshake and not exists (select from renewable_secret)
    returning handshake_opened_at
)
select renewable_until from renewable_secret
union all
select handshake_opened_at + make_interval(secs => $window_seconds) from reopened_source
