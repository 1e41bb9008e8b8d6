-- Describes the database, and creates its sources, subscriptions and accounts. The names are those
-- that walk.rs requests.
create schema fixture;
create extension pg_stat_statements schema fixture;
create table fixture.size as
select days, 5 * days as sources, 50 * days as subscriptions, 2500 * days as waiting,
    current_date as today
from (values ({days})) given (days);

-- The events of each source and day. The same number has expired at every size, also if midnight
-- passes during the test.
create table fixture.days as
select source, today - age as day, age, events,
    sum(events) over (partition by source order by age desc) - events
        + case source when 'alpha' then 299000 else 0 end as after
from fixture.size, lateral (
    select source, age, events
    from (values ('alpha', 2000), ('gamma', 300), ('theta', 50)) busy (source, events),
        generate_series(1, days) age
    -- Quiet sources have an event on every fourth day.
    union all select 'quiet-' || n, age, 1
    from generate_series(1, sources) n, generate_series(1 + n % 4, days, 4) age
    -- A stream reads all of these.
    union all values ('delta', 2, 50), ('delta', 1, 50)
    -- A whole partition has expired.
    union all select 'alpha', days + 10, 500
    -- `beta` has a short retention. Its oldest day can be deleted, but a dead receiver needs the
    -- others.
    union all values ('beta', 4, 1000), ('beta', 3, waiting / 2), ('beta', 2, waiting / 2)
) d;
create view fixture.events as
select source, age, after + n as sequence,
    day::timestamptz + (n - 1) * (interval '24 hours' / events) as at
from fixture.days, generate_series(1, events) n;
grant usage on schema fixture to hooks_owner;
grant select on fixture.days to hooks_owner;
set role hooks_owner;
select hooks_relay.create_events_partition(day) from fixture.days group by day;
reset role;

insert into source_heads (source, last_sequence, last_received_at)
select source, max(sequence), max(at) from fixture.events group by source;

-- hooks.yaml. `doctor` waits for a keepalive.
create view fixture.config as
select e'subscribe: {keepalive: 500ms}\n'
    || format(e'retention: %sd\npush: {allow_destinations: [loopback], history: %sd}\nsources:\n',
        days + 4, days + 20)
    || string_agg(format(e'  %s: {verifier: github, secret: "{secret}"%s}\n', source,
        case source when 'beta' then ', retention: 1d'
            when 'theta' then ', retention: forever' end), '')
from fixture.size, source_heads where source <> 'hooks.system' group by days;

-- These subscriptions get events. Those of the quiet sources are idle, and one in ten has a filter.
create table fixture.subscriptions (id, source) as
values ('sub_busy', 'alpha'), ('sub_quiet', 'alpha'), ('sub_down', 'beta'),
    ('sub_replayed', 'gamma'),
    ('sub_ordered', 'gamma'), ('sub_rated', 'gamma'), ('sub_streamed', 'delta'),
        ('sub_paused', 'theta'),
    ('sub_keyed', 'gamma');
insert into subscriptions (id, name, source, url, secret, ordered, rate, filter,
    created_by, created_at)
select id, id, source, '{receiver}' || id, '', id = 'sub_ordered',
    case id when 'sub_rated' then 100 end,
    case when id = 'sub_quiet' or id like '%0' then '{"type": "push"}'::jsonb end,
        'somebody', today - days - 10
from fixture.size, lateral (
    table fixture.subscriptions
    union all select 'sub_unused_' || n, 'quiet-' || 1 + n / 10
    from generate_series(0, subscriptions - 1) n) s;
update subscriptions set ordering_key = '{data.id,data.kind}' where id = 'sub_keyed';
insert into subscription_cursors (subscription_id, source, cursor, filter_id, state_at,
    last_attempt_succeeded)
select id, source, last_sequence,
    case when filter is not null or ordering_key is not null then gen_random_uuid() end,
    created_at, true
from subscriptions join source_heads using (source) order by id;
update subscription_cursors set state = 'paused', cursor = 0 where subscription_id = 'sub_paused';
update subscription_cursors
set last_attempt_succeeded = false, consecutive_failures = 1000,
    failing_since = now() - interval '3 days',
    last_failure_at = now(), last_status = 500
where subscription_id = 'sub_down';

-- Whether every subscription of a source has tried its newest event.
create function fixture.is_pushed(name text) returns bool language sql as $$
    select bool_and(exists (
        select from deliveries d
        where d.subscription_id = s.id and d.source = name and d.sequence = h.last_sequence
            and d.attempts > 0 and d.state <> 'processing'))
    from fixture.subscriptions s join source_heads h using (source) where source = name
$$;

insert into users (id, email, name, role, password_hash)
values (gen_random_uuid(), 'person7@example.com', 'Person', 'member', 'x');
insert into tokens (id, name, kind, scopes, secret_hash)
values (gen_random_uuid(), 'token 7', 'pat', '{admin,alpha,beta,gamma,delta,theta}',
    sha256('{token}'));
insert into audit (at, actor, action, subject, outcome)
select now() - n * interval '10 minutes', 'person7@example.com', 'token.create', 'token:' || n,
    'done'
from fixture.size, generate_series(days * 144, 1, -1) n;

-- Only the step `evaluate` starts an evaluation, so that both databases get the same number.
update alert_evaluation set next_at = 'infinity';
