-- Records why events have no delivery, so that a report never has to guess
-- (docs/design/search-and-reports.md#books). Nothing here runs for an event or an attempt. As
-- triggers, these cover the services of every release.
--
-- A full disk must not stop a deletion, so the triggers of deletions then record nothing. The next
-- purge of a subscription's history makes up for that, because its mark covers all earlier events.

-- The sequences after a cursor.
create or replace function hooks_relay.sequences_after(cursor bigint)
    returns int8multirange
    language sql immutable
    return int8multirange(int8range(cursor, null, '()'));

-- Records where a new subscription begins. The same statement has inserted its cursor row.
create or replace function hooks_relay.open_books()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    start_after bigint := coalesce(
        (select cursor from hooks_relay.subscription_cursors where subscription_id = new.id), 0);
begin
    insert into hooks_relay.subscription_books (
        subscription_id, start_after, filtered, unrecorded_through)
    values (
        new.id,
        start_after,
        case when new.filter is null then '{}' else hooks_relay.sequences_after(start_after) end,
        0);
    return null;
end
$$;
revoke execute on function hooks_relay.open_books from public;

create or replace trigger open_books
after insert on hooks_relay.subscriptions
for each row
execute function hooks_relay.open_books();

-- Records that the events after the cursor meet a filter, or no longer do. The caller has locked
-- the cursor row, so no worker is moving the cursor.
create or replace function hooks_relay.record_filter_period()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    update hooks_relay.subscription_books books
    set filtered = case
        when new.filter is null then books.filtered - hooks_relay.sequences_after(cursor_row.cursor)
        else books.filtered + hooks_relay.sequences_after(cursor_row.cursor)
    end
    from hooks_relay.subscription_cursors cursor_row
    where books.subscription_id = new.id and cursor_row.subscription_id = new.id;
    return null;
end
$$;
revoke execute on function hooks_relay.record_filter_period from public;

create or replace trigger record_filter_period
after update of filter on hooks_relay.subscriptions
for each row when ((old.filter is null) <> (new.filter is null))
execute function hooks_relay.record_filter_period();

-- Opens the books of the subscriptions that are older than those triggers. Creating the triggers
-- has locked the table, so no subscription and no change of a filter can slip in between.
insert into hooks_relay.subscription_books (
    subscription_id, start_after, filtered, unrecorded_through)
select subscription.id, 0,
    case
        when subscription.filter is null then '{}'
        else hooks_relay.sequences_after(cursor_row.cursor)
    end,
    cursor_row.cursor
from hooks_relay.subscriptions subscription
join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subscription.id
on conflict do nothing;

-- Records that a subscription's history up to a sequence is incomplete.
create or replace function hooks_relay.mark_unrecorded(id text, through bigint)
    returns void
    language sql as $$
    update hooks_relay.subscription_books
    set unrecorded_through = through
    where subscription_id = id and unrecorded_through < through
$$;
revoke execute on function hooks_relay.mark_unrecorded from public;

-- Deletes the attempts of deleted deliveries, and records how far their history is now purged.
--
-- A foreign key would cost a query and a row lock per attempt
-- (docs/design/delivery.md#claiming-and-recording). Workers lock the delivery when they record an
-- attempt. A delete waits for that lock, and this trigger then sees the new attempt.
create or replace function hooks_relay.delete_attempts() returns trigger language plpgsql as $$
begin
    delete from hooks_relay.attempts where delivery_id = any(array(select id from deleted));

    -- An event beyond the cursor has yet to get its regular delivery.
    begin
        perform hooks_relay.mark_unrecorded(subscription_id, least(max(sequence), (
            select cursor from hooks_relay.subscription_cursors cursor_row
            where cursor_row.subscription_id = deleted.subscription_id)))
        from deleted
        where not from_other_source
        group by subscription_id;
    exception when disk_full then
        null;
    end;
    return null;
end
$$;

create or replace trigger delete_attempts
after delete on hooks_relay.deliveries
referencing old table as deleted
for each statement
execute function hooks_relay.delete_attempts();

-- The record of a cancelled backlog expires with the history, too.
create or replace function hooks_relay.forget_backlog() returns trigger language plpgsql as $$
begin
    perform hooks_relay.mark_unrecorded(old.subscription_id, old.last_sequence);
    return null;
exception when disk_full then
    return null;
end
$$;

create or replace trigger forget_backlog
after delete on hooks_relay.cancelled_backlogs
for each row
execute function hooks_relay.forget_backlog();

-- Remembers the unreadable events that are no longer kept and have got no delivery. They would
-- otherwise look as if the filter had excluded them.
create or replace function hooks_relay.record_dismissed()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    insert into hooks_relay.dismissed_events (subscription_id, source, sequence)
    select subscription_id, source, sequence
    from deleted
    where sequence > (
            select unrecorded_through from hooks_relay.subscription_books
            where subscription_id = deleted.subscription_id)
        and not exists (
            select from hooks_relay.deliveries delivery
            where delivery.subscription_id = deleted.subscription_id
                and delivery.source = deleted.source and delivery.sequence = deleted.sequence
            offset 0)
    on conflict do nothing;
    return null;
exception when disk_full then
    return null;
end
$$;
revoke execute on function hooks_relay.record_dismissed from public;

create or replace trigger record_dismissed
after delete on hooks_relay.unreadable_events
referencing old table as deleted
for each statement
execute function hooks_relay.record_dismissed();
