-- The subscriptions to alerts that may depend on a type that 2.0.0 has removed. A script is
-- encrypted, and a pattern in a filter can match a type without naming it, so this lists all that
-- have either.
select name
from hooks_relay.subscriptions
where source = 'hooks.system' and deleted_at is null
    and (filter is not null or 'transform' = any(encrypted_names))
order by name
