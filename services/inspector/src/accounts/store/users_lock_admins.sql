-- Locks the active administrators in the order of their ids. Code that demotes or deactivates a
-- user counts the administrators under this lock, so that at least one remains.
select id from hooks_relay.users
where role = 'admin' and deactivated_at is null
order by id
for update
