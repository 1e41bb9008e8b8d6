-- Locks the deliveries of a batch of results, before record_late.sql records those results. Locking
-- in the order of the ids prevents deadlocks between workers.
select id
from hooks_relay.deliveries
where id = any($delivery_ids::text[])
order by id
for no key update
