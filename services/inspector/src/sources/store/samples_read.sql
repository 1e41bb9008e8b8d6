-- The series $1 of the subject $2 since $3, oldest first, with the minutes that samples_take.sql leaves out. Only the
-- differences of a counter have a meaning.
select $2::text as subject, at,
    coalesce(value, case when $1::text = 'sequence' then coalesce(max(value) over (order by at), min(value) over ()) end, 0)
        as value
from (select at, value from hooks_relay.samples where series = $1 and subject = $2 and at >= $3) stored
full join (
    select at from hooks_relay.samples
    where series = 'total' and subject = 'sequence' and at >= $3 and $1 not in ('total', 'alive')) minutes using (at)
order by at
