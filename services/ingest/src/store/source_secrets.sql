-- For each source: the secret captured from a handshake, the secrets with which push-workers renew
-- signatures, and whether any subscription needs such renewals. For a managed source, `verifier` is
-- the verifier to which the captured secret belongs. Takes no locks.
select source, captured, renewable_until, for_renewal, renewing.source is not null as is_needed,
    (select verifier from hooks_relay.sources where name = source and captured is not null)
        as verifier
from hooks_relay.source_secrets
full join (select distinct source from hooks_relay.renewing_subscriptions) renewing using (source)
where captured is not null or for_renewal is not null or renewing.source is not null
