-- Locks a subscription's cursor row. This is the first statement of every operator's action: it
-- waits for a running claim, so the second statement sees what that claim changed.
select state, source from hooks_relay.subscription_cursors
where subscription_id = $subscription_id
for no key update
