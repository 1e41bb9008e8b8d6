-- What keeps an event past its retention (docs/design/storage.md#retention).

-- The events of a source that subscriptions need although their cursors have passed them, among
-- those in [first_sequence, last_sequence] that arrived in [low, high). An event is listed once for
-- each subscription and reason. It is needed while its delivery is open or given up, or while a
-- filter's problem with its body is not dismissed.
--
-- A delivery that was given up as `expired` has reached `push.backlog_limit` or lost its event, so
-- it keeps nothing.
create or replace function hooks_relay.needed_events(
    source_name text, low timestamptz, high timestamptz, first_sequence bigint, last_sequence bigint
) returns table (subscription_id text, sequence bigint)
    language sql stable as $$
    select subscription_id, sequence from hooks_relay.open_deliveries(source_name, low, high)
    union all
    select reached.subscription_id, given_up.sequence
    from hooks_relay.subscriptions_reached_by(source_name) reached
    cross join lateral (
        select delivery.sequence
        from hooks_relay.deliveries delivery
        -- No index finds given-up deliveries by their event, so read the subscription's deliveries
        -- only if it has given up any.
        where exists (
                select from hooks_relay.deliveries
                where subscription_id = reached.subscription_id and state = 'failed')
            and exists (
                select from hooks_relay.subscription_cursors
                where subscription_id = reached.subscription_id and state <> 'deleted')
            and delivery.subscription_id = reached.subscription_id
            and delivery.source = source_name
            and delivery.sequence between first_sequence and last_sequence
            and delivery.received_at >= low and delivery.received_at < high
            -- Not `state = 'failed'`, whose index would read the given-up deliveries of all days.
            and delivery.failure <> 'expired'
        offset 0
    ) given_up
    union all
    select unreadable.subscription_id, unreadable.sequence
    from hooks_relay.unreadable_events unreadable
    where unreadable.source = source_name
        and unreadable.sequence between first_sequence and last_sequence
        and (
            select state <> 'deleted' from hooks_relay.subscription_cursors
            where subscription_id = unreadable.subscription_id)
$$;

-- When a source's day is forgotten, deletes the blocks of `search_words` that lie between its
-- remaining days. As a trigger, it covers the maintenance of every release.
create or replace function hooks_relay.forget_words()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    delete from hooks_relay.search_words
    where source = old.source
        and slice = any(array(select generate_series(-2, 63)::smallint))
        -- A row covers a block of 1,024 sequences, so it can reach back into an earlier day.
        and last_sequence > coalesce((
            select last_sequence | 1023 from hooks_relay.event_days
            where source = old.source and day < old.day
            order by day desc
            limit 1), 0)
        and last_sequence < (
            select first_sequence from hooks_relay.event_days
            where source = old.source and day > old.day
            order by day
            limit 1);
    return null;
end
$$;
revoke execute on function hooks_relay.forget_words from public;

create or replace trigger forget_words
after delete on hooks_relay.event_days
for each row
execute function hooks_relay.forget_words();
