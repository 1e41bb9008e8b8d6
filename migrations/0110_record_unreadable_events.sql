-- Schema 110: the events that a subscription's filter could not decide.

-- The events that got no delivery, because the subscription's filter needed a body that can't be
-- read as its headers declare. The statement that moves the cursor past such an event adds the row.
-- While it exists, the subscription has a problem, and retention keeps the event. Sending, erasing
-- or dismissing the event deletes the row, under the lock on the subscription's cursor row. Rows of
-- deleted subscriptions mean nothing, and maintenance deletes them.
create table hooks_relay.unreadable_events (
    subscription_id text collate "C" not null,
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    primary key (subscription_id, sequence)
);

-- For erasure and retention, which start from the event.
create index unreadable_events_by_event on hooks_relay.unreadable_events (source, sequence);

insert into hooks_relay.schema_versions (version, oldest_build) values (110, 107);
