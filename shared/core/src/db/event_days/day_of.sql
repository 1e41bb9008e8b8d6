-- The day of a source's event, if its sequence was ever assigned.
select day
  from (select day, last_sequence
          from hooks_relay.event_days
         where source = $source and first_sequence <= $sequence
         order by first_sequence desc
         limit 1) candidate_day
 where last_sequence is null or last_sequence >= $sequence
