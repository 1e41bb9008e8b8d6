-- Takes at most $1 tests that no worker has started. Nobody waits for the result of an old one, so that is never sent.
with started as (
    update hooks_relay.subscription_tests
    set started_at = clock_timestamp()
    where id = any(array(
        select id from hooks_relay.subscription_tests
        where started_at is null and requested_at > now() - interval '1 minute'
        order by requested_at limit $1 for no key update skip locked))
    returning id, subscription_id, requested_at
)
select t.id as test_id, t.requested_at,
    s.id, s.version, s.source, s.settings, s.credentials, s.scheme_headers, s.secret, s.previous_secret,
    s.encrypted_settings, s.renew_after, s.for_renewal, s.configured_at, s.updated_at, s.read_at,
    s.secrets_revoked_at, s.has_first_secret
from started t
join hooks_relay.subscription_settings s on s.id = t.subscription_id
join hooks_relay.subscription_cursors c on c.subscription_id = s.id and c.state <> 'deleted'
