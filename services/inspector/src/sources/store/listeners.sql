-- The listeners that are connected now, of one source or, if `$source` is null, of all sources. The
-- row of a connected listener is updated every five seconds, so older rows are ignored.
select listener.id, listener.source, listener.since, listener.cursor,
    hooks_relay.count_events(listener.source, listener.cursor, head.last_sequence) as behind,
    listener.seen_at, listener.token_id, token.name as token_name, token_owner.email as owner_email,
    token.owner_id, listener.forward_target
from hooks_relay.listeners as listener
left join hooks_relay.source_heads as head on head.source = listener.source
left join hooks_relay.tokens as token on token.id = listener.token_id
left join hooks_relay.users as token_owner on token_owner.id = token.owner_id
where listener.seen_at > now() - interval '20 seconds'
    and ($source::text is null or listener.source = $source)
order by listener.source, listener.since
limit 1000
