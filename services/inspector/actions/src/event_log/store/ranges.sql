-- For each of the sources $1, its events of the day $2 as a range of sequences: those received before $3 and not before
-- $4 that come after the list position $5 (time), $6 (source), $7 (sequence) in a list that is sorted newest first,
-- then by source. [$8, $9) is the same day. Times lead to sequences by binary search, because a source's times never
-- fall.
select d.source,
    greatest(d.first_sequence - 1,
        case when $4::timestamptz > $8
            then coalesce(hooks_relay.sequence_before(d.source, $8, $9, $4), 0) end) as after,
    least(coalesce(d.last_sequence, h.last_sequence),
        case when $3::timestamptz < $9 then coalesce(hooks_relay.sequence_before(d.source, $8, $9, $3), 0) end,
        case
            when $5::timestamptz is null or $5 > $9 then null
            when d.source = $6::text then $7::bigint - 1
            when d.source > $6
                then coalesce(hooks_relay.sequence_before(d.source, $8, $9, $5 + interval '1 microsecond'), 0)
            else coalesce(hooks_relay.sequence_before(d.source, $8, $9, $5), 0)
        end) as last
from hooks_relay.event_days d
join hooks_relay.source_heads h using (source)
where d.source = any($1) and d.day = $2
