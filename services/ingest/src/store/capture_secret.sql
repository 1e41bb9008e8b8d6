-- Stores the secret of a handshake, within $3 seconds after the source was added, or while an operator allows it.
-- Otherwise anybody could take over the source with a handshake. `is_late` says that the time for a first one is over.
-- $1 source, $2 sealed secret
with state as (
    select exists (select from hooks_relay.captured_secrets where source = $1) as has_secret,
        exists (select from hooks_relay.sources
            where name = $1 and handshake_opened_at + make_interval(secs => $3) > clock_timestamp()) as is_open
),
stored as (
    insert into hooks_relay.source_secrets as known (source, captured)
    select $1, $2::bytea from state where has_secret or is_open
    on conflict (source) do update
        set captured = excluded.captured,
            captured_at = clock_timestamp(),
            renewable_until = null
        where case when known.captured is null then (select is_open from state)
            else known.renewable_until > clock_timestamp() end
    returning source
)
select exists (select from stored) as is_stored, not (has_secret or is_open) as is_late from state
