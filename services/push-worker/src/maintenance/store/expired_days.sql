-- The days of the sources $1 that begin before their times $2 (null is never), or before the oldest partition $3. It
-- costs one look-up per source, however many days are kept.
select d.day, s.source, d.first_sequence, d.last_sequence
from unnest($1::text[], $2::timestamptz[]) as s (source, before)
cross join lateral (
    select day, first_sequence, last_sequence from hooks_relay.event_days
    where source = s.source
        and day <= greatest(((s.before - interval '1 microsecond') at time zone 'UTC')::date, $3::date - 1)
    order by day) d
