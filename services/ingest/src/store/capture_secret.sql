-- Stores the secret that a provider has sent in a handshake. Anybody could take over a source this
-- way, so it is allowed only within $window_seconds after the source was added, or while an
-- operator permits it. `is_late` means that the source has no secret, and that this time is over.
with state as (
    -- Whether the source has a secret, and whether its first handshake is still allowed.
    select exists (select from hooks_relay.captured_secrets where source = $source) as has_secret,
        exists (
            select from hooks_relay.sources
            where name = $source
                and handshake_opened_at + make_interval(secs => $window_seconds) > clock_timestamp()
        ) as is_open
),
stored as (
    -- Stores a first secret if that is still allowed, or replaces a secret until `renewable_until`.
    insert into hooks_relay.source_secrets as existing (source, captured)
    select $source, $sealed_secret::bytea from state where has_secret or is_open
    on conflict (source) do update
        set captured = excluded.captured,
            captured_at = clock_timestamp(),
            renewable_until = null
        where case when existing.captured is null then (select is_open from state)
            else existing.renewable_until > clock_timestamp() end
    returning source
)
select exists (select from stored) as is_stored, not (has_secret or is_open) as is_late from state
