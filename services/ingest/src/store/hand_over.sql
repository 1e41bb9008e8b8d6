-- Stores the encrypted secrets with which push-workers renew a source's signatures, or removes them
-- if $sealed_secrets is null. This process read the source's configuration $config_age_seconds ago.
-- If running processes have different configurations, the secrets of the newer configuration win.
insert into hooks_relay.source_secrets as existing (source, for_renewal, configured_at)
select $source::text, $sealed_secrets::bytea, now() - make_interval(secs => $config_age_seconds)
-- Store nothing if the secrets were revoked after this process read them. This check looks back at
-- most a minute, because clocks drift apart over time.
where not exists (
    select from hooks_relay.sources
    where name = $source
        and secrets_revoked_at > now() - make_interval(secs => least($config_age_seconds, 60)))
on conflict (source) do update
set for_renewal = excluded.for_renewal, configured_at = excluded.configured_at
where existing.for_renewal is null or existing.configured_at <= excluded.configured_at
    or not exists (select from hooks_relay.renewing_subscriptions where source = $source)
