-- The open incidents of existing subscriptions and of silent sources, oldest first. `doctor` has
-- checks for the other kinds.
select incident.kind, coalesce(subscription.name, incident.subject) as name, incident.since
from hooks_relay.incidents as incident
left join hooks_relay.subscriptions as subscription
    on subscription.id = incident.subject and subscription.deleted_at is null
where incident.closed_at is null
    and (subscription.id is not null or incident.kind = 'source.silent')
order by incident.since
