-- Stores $2, the encrypted secrets for renewing the signatures of source $1, or removes them (null). This process read
-- the source $3 seconds ago. While processes with two configurations run, the secrets of the newer one stay. A process
-- that has not noticed a revocation stores nothing. That holds for a minute, because clocks drift apart over time.
insert into hooks_relay.source_secrets as known (source, for_renewal, configured_at)
select $1::text, $2::bytea, now() - make_interval(secs => $3)
where not exists (
    select from hooks_relay.sources where name = $1 and secrets_revoked_at > now() - make_interval(secs => least($3, 60)))
on conflict (source) do update
set for_renewal = excluded.for_renewal, configured_at = excluded.configured_at
where known.for_renewal is null or known.configured_at <= excluded.configured_at
    or not exists (select from hooks_relay.renewing_subscriptions where source = $1)
