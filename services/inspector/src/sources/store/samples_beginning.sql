-- The first sampled minute since `$since` in which one of the subjects existed, which is where
-- their plot begins. The total of `event_count` serves as the list of sampled minutes, because it
-- has a row in each of them.
select min(at) as at from hooks_relay.samples
where series = 'total' and subject = 'event_count' and at >= (
    select min(greatest($since::timestamptz, case $series::text
        -- A source was new at its first sample if its counter begins at 0.
        when 'event_count' then (
            select case when sample.value = 0 then sample.at end
            from hooks_relay.samples as sample
            where sample.series = $series and sample.subject = request.subject
            order by sample.at limit 1)
        when 'pending' then (
            select created_at from hooks_relay.subscriptions where id = request.subject)
    end))
    from unnest($subjects::text[]) as request (subject))
