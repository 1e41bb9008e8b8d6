-- The series $1 of the subjects $2: the newest sample of every step of $5 seconds, from $4 back to $3. It reads one row
-- for each subject and step, however long the steps are.
select name as subject, s.at, s.value
from unnest($2::text[]) as name
cross join generate_series($4::timestamptz, $3::timestamptz, -make_interval(secs => $5)) as step_end
cross join lateral (
    select at, value from hooks_relay.samples
    where series = $1 and subject = name and at <= step_end and at > step_end - make_interval(secs => $5)
    order by at desc limit 1) s
order by name, s.at
