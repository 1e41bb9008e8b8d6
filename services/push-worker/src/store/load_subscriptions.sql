-- The settings of the subscriptions $1. `offset 0` keeps it at one index search for each.
select s.id, s.version, s.source, s.settings, s.credentials, s.scheme_headers, s.secret, s.previous_secret,
    s.encrypted_settings, s.renew_after, s.for_renewal, s.configured_at, s.updated_at, s.read_at,
    s.secrets_revoked_at, s.has_first_secret
from unnest($1::text[]) as a (id)
cross join lateral (select * from hooks_relay.subscription_settings where id = a.id offset 0) s
