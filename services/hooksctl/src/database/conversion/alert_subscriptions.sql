-- The subscriptions to alerts that may depend on an event type that 2.0.0 has removed. This lists
-- all that have a script or a filter, because scripts are encrypted, and a pattern in a filter can
-- match a type without naming it.
select name
from hooks_relay.subscriptions
where source = 'hooks.system' and deleted_at is null
    and (filter is not null or 'transform' = any(encrypted_names))
order by name
