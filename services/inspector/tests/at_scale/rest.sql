-- Creates people, tokens, a long audit log, eight days of samples, and everything else that exists
-- after a while.
insert into users (id, email, name, role, password_hash)
select gen_random_uuid(), 'person' || n || '@example.com', 'Person ' || n, 'member', 'x'
from generate_series(1, 500) n;
insert into tokens (id, name, kind, scopes, secret_hash, owner_id, created_at, revoked_at)
select gen_random_uuid(), 'token ' || n, 'listener', '{alpha}',
    sha256(convert_to('t' || n, 'UTF8')),
    p.id, now() - n * interval '1 minute', case when n % 3 = 0 then now() end
from generate_series(1, 5000) n
join (select id, row_number() over () as place from users where password_hash = 'x') p
    on p.place = 1 + n % 500;
insert into invites (id, code_hash, role, created_at, expires_at)
select gen_random_uuid(), sha256(convert_to('i' || n, 'UTF8')), 'member',
    now() - n * interval '1 hour', now()
from generate_series(1, 500) n;
insert into audit (at, actor, user_id, action, subject, outcome, address)
select now() - (200000 - n) * interval '30 seconds', 'person' || n % 500 || '@example.com', p.id,
    (array['token.create', 'session.begin', 'delivery.retry', 'event.replay'])[1 + n % 4],
        'token:' || n,
    case when n % 50 = 0 then 'rejected' else 'done' end, '203.0.113.9'
from generate_series(1, 200000) n
join (select id, row_number() over () as place from users where password_hash = 'x') p
    on p.place = 1 + n % 500;
insert into audit (at, actor, action, subject)
values (now() - interval '69 days', 'rare', 'rare.action', 'rare:1');
insert into samples (series, subject, at, value)
select 'event_count', source, at, extract(epoch from at)
from fixture.sources, generate_series(date_trunc('minute', now()) - interval '8 days',
    now() - interval '1 minute', '1 minute') at
-- One source has no samples yet.
where source <> 'theta'
union all
select 'total', subject, at, 7
from unnest(array['event_count', 'pending', 'lag_seconds', 'rejected']) subject,
    generate_series(date_trunc('minute', now()) - interval '8 days', now() - interval '1 minute',
        '1 minute') at
union all
select series, id, at, 7 from fixture.subscriptions, unnest(array['pending', 'lag_seconds']) series,
    generate_series(date_trunc('minute', now()) - interval '8 days', now() - interval '1 minute',
        '1 minute') at;
insert into service_instances (id, service, version, config_hash, started_at, seen_at)
select gen_random_uuid(), 'ingest', '1', 'x', now(), now() from generate_series(1, 20);
insert into listeners (id, instance, token_id, source, since, cursor, seen_at)
select gen_random_uuid(), gen_random_uuid(), (select id from tokens limit 1), 'alpha',
    now(), n, now() + interval '1 hour'
from generate_series(1, 2000) n;
insert into handshakes (source, kind, outcome) select 'alpha', 'challenge', 'answered'
from generate_series(1, 20);
insert into rejected_requests (at, source, verdict, status, certain, reasons, method,
    target, headers, body, body_bytes)
select now() - n * interval '1 minute', m.source, 'bad_signature', 401, true, '{}',
    'POST', '/', '', '', 0
from fixture.sources m, generate_series(1, 100) n;
insert into source_rejections (source, requests, total, first_at, last_at, last_status, last_reason)
select source, 1, 1440, now(), now(), 401, 'bad_signature' from fixture.sources;
insert into rejection_minutes (source, minute, total_before)
select source, date_trunc('minute', now()) - n * interval '1 minute', 1440 - n
from fixture.sources, generate_series(1, 1440) n;

-- Incidents that need each look-up of an evaluation. Most are open.
insert into incidents (kind, subject, subject_kind, severity, since, opened_at, delivery_id)
select kind, subject, subject_kind, 'warning', now() - interval '2 hours',
    case when is_open then now() - interval '1 hour' end,
    (select max(id) from deliveries where subscription_id = subject and state = delivery_state)
from (values
    ('failing', 'sub_down', 'subscription', true, 'pending'),
    ('retrying', 'sub_busy', 'subscription', true, 'pending'),
    ('failed_deliveries', 'sub_replayed', 'subscription', true, 'failed'),
    ('lagging', 'sub_replayed', 'subscription', true, null),
    ('paused', 'sub_paused', 'subscription', false, null),
    ('alerts_undelivered', 'sub_busy', 'subscription', true, null),
    ('disabled', 'sub_deleted', 'subscription', true, null),
    ('rejecting', 'alpha', 'source', true, null),
    ('service_down', 'subscribe', 'relay', true, null)
) incident (kind, subject, subject_kind, is_open, delivery_state);
-- The test starts an evaluation. One at another time would count for some request.
update alert_evaluation set next_at = 'infinity';

-- The totals of the relay, of each source and its subscriptions, and of 20,000 other subscriptions.
insert into attempt_totals
select source, subscription_id, minutes, at, 900000, 7, 0, 9000, at, at
from (
    select '', '', 31
    union all select source, '', 31 from fixture.sources
    union all select source, id, 31 from fixture.subscriptions
    union all select 'alpha', 'sub_counted' || n, 0 from generate_series(1, 20000) n
) as subject (source, subscription_id, periods),
    unnest(array[2, 60, 360]) minutes, make_interval(mins => minutes) length,
    generate_series(0, periods) age, date_bin(length, now() - age * length, 'epoch') at;
analyze attempt_totals;

vacuum (analyze) users, tokens, invites, audit, samples, listeners, rejected_requests,
    source_rejections, rejection_minutes;
