-- Records which of the sources $1 get their secret in a handshake: those in $2. Does not open the time for it.
-- Locks only rows that change, in the order of their names, so that two processes never deadlock.
with changed as (
    select name from hooks_relay.sources
    where name = any($1::text[]) and expects_handshake <> (name = any($2::text[]))
    order by name
    for no key update
)
update hooks_relay.sources s
set expects_handshake = s.name = any($2::text[])
from changed c
where s.name = c.name
