-- Creates the events, and what is derived from them.
insert into events (source, sequence, received_at, event_id, dedupe_key, provider_id,
    event_type, method, target, headers, exact, body, body_sha256)
select source, sequence, at, 'evt_' || source || sequence,
    int8send(hashtextextended(source, sequence)),
    'd-' || source || '-' || sequence, 'push', 'POST', '/', '', true, '{"data":{"kind":"ping"}}',
        '\x00'
from fixture.events;

insert into event_days (source, day, first_sequence, last_sequence)
select source, day, after + 1, lead(after) over (partition by source order by day)
from fixture.days order by day, source;

-- The search index has its rows, but no terms. So searches go as far back as they may.
insert into search_terms (source, slice, last_sequence, terms, format)
select source, slice, sequence, ''::bytea, 4 from fixture.events, generate_series(0, 63) slice
where sequence % 1024 = 1023
union all
select source, -1, last_sequence, '', 4 from source_heads where last_sequence > 0;

insert into search_words (source, slice, last_sequence, terms)
select source, slice, last_sequence, terms from search_terms;

insert into samples (series, subject, at, value)
select 'event_count', source, date_trunc('minute', at) as minute, max(sequence) from fixture.events
where age <= 4
group by source, minute order by minute;
