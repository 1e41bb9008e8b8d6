-- Creates about 5,000 finished deliveries per day, and the backlog of the dead receiver. None is
-- due during the test.
insert into deliveries (id, subscription_id, source, sequence, received_at, state,
    attempts, cycle_attempts, next_attempt_at, due_reason, failure, created_at, completed_at)
select 'dlv_00' || lpad(to_hex((date_part('epoch', at) * 1000)::bigint), 12, '0') || s.id,
    s.id, source, sequence, at, state, 1, 1,
    case state when 'pending' then at + interval '5 days' else at end, 'schedule',
    case state when 'failed' then 'exhausted' end, at, case when state <> 'pending' then at end
from fixture.events e
join fixture.subscriptions s using (source)
cross join lateral (select case
    when s.id = 'sub_down' and age < 4 or s.id = 'sub_replayed' and age = 1 then 'pending'
    when sequence % 20 = 0 and age = 1 then 'failed'
    else 'delivered' end as state) d
where s.id not in ('sub_paused', 'sub_keyed')
order by e.at, s.id;
update deliveries set id = 'dlv_00first_waiting'
where subscription_id = 'sub_down' and source = 'beta' and sequence = 1001;

-- All old events have the key `ping`. The second one keeps failing, and the later ones wait for it.
-- New events have other keys.
insert into deliveries (id, subscription_id, source, sequence, received_at, state,
    attempts, cycle_attempts, next_attempt_at, due_reason, key_hash, created_at, completed_at)
select 'dlv_00keyed_' || sequence, 'sub_keyed', source, sequence, at,
    case sequence when 1 then 'delivered' else 'pending' end,
    (sequence <= 2)::int, (sequence <= 2)::int,
        case when sequence <= 2 then now() + interval '1 day' end, 'schedule',
    encode(substr(sha256('sub_keyed\000ping'), 1, 16), 'hex')::uuid, at,
        case sequence when 1 then at end
from fixture.events where source = 'gamma' order by sequence;

insert into attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome,
    status, url, worker, late, error_key)
select id, 1, '00000000-0000-0000-0000-000000000000', created_at, 20,
    case state when 'delivered' then 'succeeded' else 'http_error' end,
        case state when 'delivered' then 200 else 500 end,
    'https://receiver.example/', 'worker-1', false,
    case when state <> 'delivered' then nullif(sequence % 7, 0) end
from deliveries where attempts > 0;
