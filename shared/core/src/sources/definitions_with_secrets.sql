-- The managed sources named $1, with their encrypted secrets. Only ingest and the tables' owner may run this.
select m.name, m.version, m.verifier, m.settings, m.deleted_at is not null as is_deleted, m.secrets_until,
    m.has_verify_token, k.signing, k.verify_token, k.recover_key
from hooks_relay.managed_sources m
left join hooks_relay.source_secrets k on k.source = m.name
where m.name = any($1)
