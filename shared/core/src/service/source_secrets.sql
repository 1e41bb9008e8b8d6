-- The encrypted secrets with which ingest verifies requests. A source in hooks.yaml overrides a
-- managed source of the same name. Only ingest and the tables' owner may run this.
select secrets.source, secrets.captured, secrets.verify_token, managed.verifier,
    managed.settings -> 'recover' as recover,
    array(
        select secret.sealed
        from unnest(secrets.signing, secrets.signing_until) as secret (sealed, until)
        where secret.until is null or secret.until > now()
    ) as signing
from hooks_relay.source_secrets as secrets
left join hooks_relay.managed_sources as managed
    on managed.name = secrets.source
        and managed.deleted_at is null
        and $allows_managed::bool
        and managed.name <> all($file_sources::text[])
where managed.name is not null or secrets.source = any($file_sources::text[])
