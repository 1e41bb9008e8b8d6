-- Takes at most $1 probes that are due. Locks their cursor rows, and skips locked ones. The new `probe_at`, $2 seconds from now,
-- is the probe's lease and identifies it. Probing ends if no delivery is open. $3 paused sources.
with started as (
    update hooks_relay.subscription_cursors c
    set probe_at = (
        select clock_timestamp() + make_interval(secs => $2) from hooks_relay.deliveries d
        where d.subscription_id = c.subscription_id and d.state in ('pending', 'processing')
        order by coalesce(d.claim_expires_at, d.next_attempt_at) limit 1)
    where c.subscription_id = any(array(
        select subscription_id from hooks_relay.subscription_cursors
        where probe_at <= statement_timestamp() and failing_since is not null and state = 'active'
            and (backoff_until is null or backoff_until <= statement_timestamp())
            and source <> all($3::text[] || array(select name from hooks_relay.sources where paused))
        order by probe_at limit $1 for no key update skip locked))
    returning c.subscription_id, c.probe_at, c.probe_failed
)
select p.probe_at as lease_until, p.probe_failed as follows_failure,
    s.id, s.version, s.source, s.settings, s.credentials, s.scheme_headers, s.secret, s.previous_secret,
    s.encrypted_settings, s.renew_after, s.for_renewal, s.configured_at, s.updated_at, s.read_at,
    s.secrets_revoked_at, s.has_first_secret
from started p
cross join lateral (select * from hooks_relay.subscription_settings where id = p.subscription_id offset 0) s
where p.probe_at is not null
