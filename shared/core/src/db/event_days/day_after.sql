-- The day of a source's first event after the sequence $after. Returns no row if nothing after it
-- is stored. last_sequence is null for the newest day.
with same_day as (
    -- The day that contains $after. It counts only if it has later events.
    select day, first_sequence, last_sequence
      from hooks_relay.event_days
     where source = $source and first_sequence <= $after
     order by first_sequence desc
     limit 1
), next_day as (
    -- The first day that begins after it.
    select day, first_sequence, last_sequence
      from hooks_relay.event_days
     where source = $source and first_sequence > $after
     order by first_sequence
     limit 1
)
select day, first_sequence, last_sequence
  from same_day
 where last_sequence is null or last_sequence > $after
union all
select day, first_sequence, last_sequence
  from next_day
 order by first_sequence
 limit 1
