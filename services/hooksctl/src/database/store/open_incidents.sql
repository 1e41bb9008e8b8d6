-- The open incidents whose problem still existed at the last evaluation, oldest first. Three kinds
-- are left out, because `doctor` checks them itself. `webhooks_missing` gets a fixed name, because
-- its subject is an id that means nothing to a user.
select incident.kind, incident.since,
    case
        when incident.kind = 'webhooks_missing' then 'Event log'
        else coalesce(subscription.name, incident.subject)
    end as name
from hooks_relay.incidents as incident
left join hooks_relay.subscriptions as subscription
    on subscription.id = incident.subject and incident.subject_kind = 'subscription'
where incident.closed_at is null and incident.absent_since is null
    and subscription.deleted_at is null
    and incident.kind not in ('cannot_store', 'service_down', 'database_restored')
order by incident.since
