-- The display names of the users, tokens, subscriptions and deliveries with these ids. Users are
-- also found by their email address, in lower case.
select id::text as id, name from hooks_relay.users where id = any($uuids::uuid[])
union all
select lower(email), name from hooks_relay.users where lower(email) = any($texts::text[])
union all
select id::text, name from hooks_relay.tokens where id = any($uuids::uuid[])
union all
select id, name from hooks_relay.subscriptions where id = any($texts::text[])
union all
select id, source || ' #' || sequence from hooks_relay.deliveries where id = any($texts::text[])
