-- The first sampled minute since $3 in which one of the subjects $2 of the series $1 existed. A source was new if its
-- counter begins at 0.
select min(at) as at from hooks_relay.samples
where series = 'total' and subject = 'sequence' and at >= (
    select min(greatest($3::timestamptz, case $1::text
        when 'sequence' then (
            select case when s.value = 0 then s.at end from hooks_relay.samples s
            where s.series = $1 and s.subject = wanted.subject order by s.at limit 1)
        when 'pending' then (select created_at from hooks_relay.push_subscriptions where id = wanted.subject) end))
    from unnest($2::text[]) as wanted (subject))
