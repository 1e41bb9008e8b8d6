-- Keeps all incidents in one table, whose kinds are those of the problems. Blocked keys become a
-- detail of the kind `retrying`. Also adds a kind of network error.

alter table hooks_relay.tracked_problems
    add column cause text,
    add column other_cause_since timestamptz,
    add column closed_at timestamptz;

-- The old table knew when five of the kinds had opened. It named them like `source.silent`.
insert into hooks_relay.tracked_problems
    (kind, subject, subject_kind, severity, since, opened_at, announced_at)
select split_part(kind, '.', 2), subject, split_part(kind, '.', 1), 'error', since, opened_at,
    opened_at
from hooks_relay.incidents
where closed_at is null
on conflict (kind, subject) do update
set since = excluded.since, opened_at = excluded.opened_at;

drop table hooks_relay.incidents;
alter table hooks_relay.tracked_problems rename to incidents;

-- If a subscription has both kinds, the incident that was announced first remains.
delete from hooks_relay.incidents
where (kind, subject) in (
    select kind, subject
    from (
        select kind, subject,
            row_number() over (partition by subject order by opened_at nulls last, kind) as place
        from hooks_relay.incidents
        where kind in ('blocked', 'retrying')
    ) ranked
    where place > 1
);
update hooks_relay.incidents set kind = 'retrying', severity = 'warning' where kind = 'blocked';

alter table hooks_relay.attempts
    drop constraint attempts_error_kind_check,
    add check (error_kind in ('dns', 'connection_refused', 'tls', 'connection_closed'));
alter table hooks_relay.subscription_tests
    drop constraint subscription_tests_error_kind_check,
    add check (error_kind in ('dns', 'connection_refused', 'tls', 'connection_closed'));
