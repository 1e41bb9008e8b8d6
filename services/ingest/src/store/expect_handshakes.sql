-- Records which of the sources $names get their secret in a handshake: those in $handshake_names.
-- This doesn't start the period in which a handshake is accepted. Locks only rows that change, in
-- the order of their names, so that two processes never deadlock.
with changed as (
    select name from hooks_relay.sources
    where name = any($names::text[]) and expects_handshake <> (name = any($handshake_names::text[]))
    order by name
    for no key update
)
update hooks_relay.sources
set expects_handshake = sources.name = any($handshake_names::text[])
from changed
where sources.name = changed.name
