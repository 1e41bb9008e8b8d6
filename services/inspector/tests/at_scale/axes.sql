-- Creates a log of one shape. axes.rs fills in the numbers. Event n is in source n % sources, and
-- five events of the first source have a delivery that was given up.
do $$ begin
    for n in 0..{days} loop perform create_events_partition((now() at time zone 'UTC')::date - n);
    end loop;
end $$;

insert into events (source, sequence, received_at, event_id, dedupe_key, method, target, headers,
    exact, body, body_sha256)
select 's' || n % {sources}, n / {sources} + 1,
    date_trunc('day', now(), 'UTC') - ({events} - n) * (interval '{days} days' / {events}),
    'evt_' || n, '', 'POST', '/', '', true,
    convert_to(format('{"id": "o_%s", "qty": %s, "name": "%s", "note": "%s"}', n, n % 100,
        case when n = 7 then 'Jürgen Müller' else 'Ada Byron' end, repeat('la ', {words})), 'UTF8'),
    ''
from generate_series(0, {events} - 1) n;

insert into event_days (source, day, first_sequence, last_sequence)
select source, (received_at at time zone 'UTC')::date, min(sequence), max(sequence)
from events group by 1, 2;
insert into source_heads (source, last_sequence, last_received_at)
select source, max(sequence), max(received_at) from events group by 1;

insert into subscriptions (id, name, source, url, secret, filter, created_by)
select 'sub_' || n, 'sub_' || n, 's0', 'https://receiver.example/', '',
    jsonb_build_object('body', jsonb_build_object('id', 'o_' || n)), 'somebody'
from generate_series(1, {subscriptions}) n;
insert into subscription_cursors (subscription_id, source, cursor, state)
select id, source, last_sequence, 'active' from subscriptions join source_heads using (source);
insert into deliveries (id, subscription_id, source, sequence, received_at, state, failure,
    next_attempt_at, completed_at)
select 'dlv_' || sequence, 'sub_' || sequence, source, sequence, received_at, 'failed', 'exhausted',
    now(), now()
from events where source = 's0' and sequence <= 5;

analyze;
