-- How many events of a source are stored from the sequence $first on, which arrived on $day. If
-- retention has kept only some events of that day, their sequences say nothing about their number,
-- so it counts their rows.
select case
    when exists (select from hooks_relay.kept_days where source = $source and day = $day) then
        hooks_relay.count_after($source, $day_last) + (
            select count(*) from hooks_relay.events
            where source = $source and sequence >= $first and erased_at is null
                and received_at >= $day_start and received_at < $day_end)
    else hooks_relay.count_after($source, $first::bigint - 1)
end as count
