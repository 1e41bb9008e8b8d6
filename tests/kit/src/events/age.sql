-- Moves the arrival of a source's events, and everything that finds an event by its time or day.
-- The caller replaces the names in braces, and sends the file as one transaction.

-- Maintenance can only drop partitions that this role owns.
set local role hooks_owner;
-- In other zones, a day does not always have 24 hours.
set local timezone = 'UTC';

do $$
declare
    aged_source text := '{source}';
    shift interval := '{by}';
    days date[] := array(
        select distinct (received_at - shift)::date from events where source = aged_source
    );
begin
    perform create_events_partition(day) from unnest(days) day;

    update source_heads
    set last_received_at = last_received_at - shift,
        received_at_without_samples = case received_at_without_samples
            when 'epoch' then received_at_without_samples
            else received_at_without_samples - shift
        end
    where source = aged_source;
    update events set received_at = received_at - shift where source = aged_source;
    update deliveries set received_at = received_at - shift where source = aged_source;
    update duplicates set received_at = received_at - shift where source = aged_source;
    update replay_requests set received_at = received_at - shift where source = aged_source;

    -- Midnight may now lie between other events than before. The newest day stays open.
    insert into event_days (source, day, first_sequence, last_sequence)
    select source, received_at::date, min(sequence),
        lead(min(sequence)) over (order by received_at::date) - 1
    from events
    where source = aged_source
    group by source, received_at::date
    on conflict (source, day) do update
    set first_sequence = excluded.first_sequence, last_sequence = excluded.last_sequence;

    -- These rows would be deleted with their former day.
    update erased_events erased set day = events.received_at::date
    from events
    where events.source = aged_source
        and (events.source, events.sequence) = (erased.source, erased.sequence);

    delete from event_days where source = aged_source and day <> all (days);
end
$$
