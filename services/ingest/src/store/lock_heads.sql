-- Locks the heads of a batch's sources, and creates missing ones. This is the first statement of
-- the transaction that appends. `on conflict do update ... where false` locks an existing row
-- without writing it. The sources are sorted, so that two batches never deadlock. The locks are
-- held until the commit is flushed.
with log as (
    -- Never runs, but locks `events` before the heads. Statements that alter the table lock in this
    -- order too, so they can't deadlock with this one.
    select from hooks_relay.events
)
insert into hooks_relay.source_heads (source)
select distinct source
from unnest($sources::text[]) source
-- Wait only briefly, so that a locked head does not delay other sources.
where (select set_config('lock_timeout', '100ms', true) <> '')
order by source
on conflict (source) do update set last_sequence = source_heads.last_sequence where false
