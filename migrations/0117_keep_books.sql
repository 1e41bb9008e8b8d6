-- Schema 117: what a report needs in order to account for the events that have no delivery.
-- repeatable/books.sql fills the first two tables, for the services of every release.

select hooks_relay.lock_for_migration('hooks_relay.subscriptions');

-- What a missing delivery means for the events that a subscription's cursor has passed. Pages keep
-- room for new versions of their rows, so that maintenance can update them on a full disk.
create table hooks_relay.subscription_books (
    subscription_id text collate "C" primary key
        references hooks_relay.subscriptions (id) on delete cascade,
    -- The subscription began after this sequence. 0 if that was before this table existed.
    start_after bigint not null,
    -- The sequences that the cursor passes while there is a filter. The last range is open if the
    -- subscription has one now.
    filtered int8multirange not null,
    -- Up to this sequence, a missing delivery proves nothing, because deliveries have been purged,
    -- maintenance has moved the cursor, or this table did not exist yet.
    unrecorded_through bigint not null
) with (fillfactor = 50);

-- The events that a filter could not read, and that were dismissed without being sent. Maintenance
-- deletes the rows after their events.
create table hooks_relay.dismissed_events (
    subscription_id text collate "C" not null,
    source text not null,
    sequence bigint not null,
    primary key (subscription_id, sequence)
);

-- The sources of which retention has deleted events. All of those had arrived `deleted_before` this
-- time.
create table hooks_relay.retention_marks (
    source text primary key,
    deleted_before timestamptz not null
) with (fillfactor = 50);

-- Earlier deletions were not recorded. Assume that they reached as far as they can have.
insert into hooks_relay.retention_marks (source, deleted_before)
select head.source, greatest(first_day.begins_at, now() - source_row.retention)
from hooks_relay.source_heads head
left join hooks_relay.sources source_row on source_row.name = head.source
cross join lateral (
    select first_sequence, day::timestamp at time zone 'UTC' as begins_at
    from hooks_relay.event_days
    where source = head.source
    order by day
    limit 1
) first_day
where first_day.first_sequence > 1 or first_day.begins_at < now() - source_row.retention;

-- With a row, the table has a page, in which maintenance finds room on a full disk.
insert into hooks_relay.retention_marks (source, deleted_before)
values ('hooks.system', 'epoch')
on conflict do nothing;

insert into hooks_relay.schema_versions (version, oldest_build) values (117, 107);
