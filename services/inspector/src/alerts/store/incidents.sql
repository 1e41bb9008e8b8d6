-- The incidents of these $kinds that have not ended. `reason` and `ended_at` say why and when each
-- problem ended, and are only used if the rules no longer find that problem. A null `reason` means
-- that the problem may still exist. Takes no locks.
select kind, subject, subject_kind, severity, since, opened_at, absent_since, delivery_id,
    announced_at, size, grown_since, shrunk_since, cause, other_cause_since,
    coalesce(subscription.name, incident.subject) as name,
    case incident.subject_kind when 'source' then incident.subject
        else subscription.source end as source,
    case
        -- No event was accepted after the rejections, so the provider may just have given up.
        when incident.kind = 'rejecting' and (
            select provider_received_at < greatest(incident.since, provider_last_at)
            from hooks_relay.provider_heads
            left join hooks_relay.source_rejections using (source)
            where source = incident.subject)
            then 'expired'
        when incident.kind = 'silent' and (
            select provider_received_at <= incident.since
            from hooks_relay.provider_heads
            where source = incident.subject) is not false
            then 'setting_changed'
        -- The stopped process was forgotten or dismissed, but no other process has replaced it.
        when incident.kind = 'service_down' and not exists (
            select from hooks_relay.service_instances
            where service = incident.subject and seen_at > now() - interval '30 seconds'
                and (incident.severity = 'error' or started_at > incident.since))
            then 'expired'
        when incident.subject_kind <> 'subscription' then 'repaired'
        when subscription.is_deleted is not false then 'deleted'
        when (incident.kind, subscription.state) in (('disabled', 'paused'), ('paused', 'disabled'))
            then null
        -- Only a delivered alert proves a repair. Cancelling the failed alerts does not.
        when incident.kind = 'alerts_undelivered' and incident.opened_at is not null then (
            select 'repaired'
            from (
                select state, completed_at
                from hooks_relay.deliveries
                where subscription_id = subscription.id and source = subscription.source
                order by sequence desc
                limit (select 100)
            ) newest
            where state = 'delivered' and completed_at > incident.since
            limit 1)
        when delivery.failure = 'expired' and delivery.state = 'failed' then 'expired'
        when incident.delivery_id is not null and delivery.state is null then 'expired'
        -- A few given-up deliveries may remain after a repair, and this can be one of them.
        when incident.kind = 'failed_deliveries' and delivery.state = 'failed' then case
            when subscription.cancelled_at > incident.opened_at then 'cancelled'
            when subscription.recovered_at > incident.since then 'repaired'
        end
        when delivery.state = 'failed' then 'failed'
        when delivery.state = 'cancelled' and delivery.replaced_by is null then 'cancelled'
        when incident.kind = 'failing' and subscription.recovered_at > incident.since
            then 'repaired'
        -- The rules can miss a retry in the middle of a backlog (docs/design/console.md#problems),
        -- or after a pause.
        when incident.kind in ('failing', 'retrying', 'failed_deliveries')
            and delivery.state in ('pending', 'processing') then null
        when incident.kind = 'failing' and delivery.state is distinct from 'delivered'
            then 'cancelled'
        -- These problems affect many deliveries, but the incident remembers only one, which may be
        -- the only success. So if any delivery was cancelled meanwhile, this is no repair.
        when subscription.cancelled_at > incident.since
            and incident.kind in ('retrying', 'lagging', 'paused', 'backing_off') then 'cancelled'
        -- This incident opens with the first given-up delivery, which can be days after `since`.
        when subscription.cancelled_at > incident.opened_at and incident.kind = 'failed_deliveries'
            then 'cancelled'
        else 'repaired'
    end as reason,
    case
        -- An outage ends when its oldest delivery completes. `absent_since` can be later, because
        -- any ordinary failure resets it. If an alert followed that delivery, the outage went on.
        when incident.kind = 'failing' and delivery.completed_at > incident.announced_at
            then delivery.completed_at
        -- Otherwise use the subscription's own record, because the oldest delivery may be a bad
        -- event from before the outage, which is still being retried.
        when incident.kind = 'failing' and subscription.outage_ended_at > incident.announced_at
            then subscription.outage_ended_at
        -- A retry sends the newest given-up delivery last.
        when incident.kind = 'failed_deliveries' and delivery.state = 'delivered'
            then delivery.completed_at
        when incident.kind = 'rejecting' then (
            select last_at
            from hooks_relay.source_rejections
            where source = incident.subject and last_at > incident.since)
    end as ended_at
from hooks_relay.incidents incident
left join lateral (
    select id, name, settings.source, deleted_at is not null as is_deleted, recovered_at, state,
        cancelled_at, outage_ended_at
    from hooks_relay.subscriptions settings
    join hooks_relay.subscription_cursors on subscription_id = id
    where incident.subject_kind = 'subscription' and id = incident.subject collate "C"
    limit 1
) subscription on true
left join lateral (
    select state, failure, replaced_by, completed_at
    from hooks_relay.deliveries
    where id = incident.delivery_id
    limit 1
) delivery on true
where incident.closed_at is null and incident.kind = any($kinds::text[])
