-- Creates a subscription with default settings, and its cursor. write_settings follows in the same transaction. The
-- cursor starts after the sequence $7, or at the newest event if $7 is null. Returns no row if the source does not
-- exist, otherwise the cursor and the newest sequence.
with made as (
    insert into hooks_relay.push_subscriptions (id, source, name, url, secret, created_by, declared)
    values ($1, $2, $3, $4, $5, $6, $8)
    returning id, source
)
insert into hooks_relay.subscription_cursors (subscription_id, source, cursor)
select m.id, m.source, coalesce($7::bigint, h.last_sequence)
from made m
join hooks_relay.source_heads h on h.source = m.source
returning cursor, (select last_sequence from hooks_relay.source_heads h
    where h.source = subscription_cursors.source) as newest
