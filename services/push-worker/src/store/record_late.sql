-- Records attempts and updates their deliveries (L3 to L6). lock_deliveries.sql must run before, in the same
-- transaction. This is a separate statement because its snapshot must include the commits of earlier lock holders.
--
-- $1 protocol. $2 to $15 are arrays with one element per result: $2 delivery, $3 token, $4 milliseconds since the end
-- of the attempt, $5 duration in milliseconds, $6 outcome, $7 status, $8 error, $9 URL without query, $10 response,
-- $11 new state, $12 milliseconds until the retry, $13 reason for the due time, $14 reason for the failure, $15 whether
-- it counts as an attempt. $16 worker. Two more arrays: $17 what became of the provider's signature, $18 the
-- kind of the error.
--
-- The owner is the worker whose token the row has; nothing else matters. An attempt with another token is recorded as
-- late and only changes `attempts`. A result that does not count as an attempt has number 0, and its error is stored
-- with the delivery. Returns one row per result, except for deliveries that no longer exist. `again` marks attempts that
-- an earlier, interrupted commit had recorded already. Response and error can quote the event, so they are not stored
-- if it was erased (L19).
with given as materialized (
    select *
    from unnest($2::text[], $3::uuid[], $4::float8[], $5::int[], $6::text[], $7::int[], $8::text[], $9::text[],
        $10::bytea[], $11::text[], $12::float8[], $13::text[], $14::text[], $15::bool[], $17::text[], $18::text[])
        as g(id, token, age, duration, outcome, status, error, url, response, state, wait, due_reason, failure, sent,
            signature, error_kind)
    where exists (select from hooks_relay.claim_protocol where version <= $1)
),
known as materialized (
    select g.id, g.token, a.number, a.late
    from given g
    join hooks_relay.attempts a on a.delivery_id = g.id and a.claim_token = g.token
),
numbered as materialized (
    select g.*, clock_timestamp() - g.age * interval '1 millisecond' as ended_at, d.erased,
        d.claim_token is not null and d.claim_token = g.token as owner,
        case when g.sent then d.attempts + row_number() over (partition by g.id, g.sent order by g.age desc, g.token)
            else 0 end as number
    from given g
    join hooks_relay.deliveries d on d.id = g.id
    where not exists (select from known k where k.id = g.id and k.token = g.token)
),
written as (
    insert into hooks_relay.attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome, status, error,
        url, worker,
        late, response, signature, error_kind)
    select n.id, n.number, n.token, n.ended_at - n.duration * interval '1 millisecond', n.duration, n.outcome, n.status,
        case when not n.erased then n.error end, n.url, $16, not n.owner, case when not n.erased then n.response end,
        n.signature, n.error_kind
    from numbered n
    where n.sent
),
counted as (
    select id, count(*) filter (where sent) as made from numbered group by id
),
moved as (
    update hooks_relay.deliveries d
    set attempts = d.attempts + c.made,
        cycle_attempts = d.cycle_attempts + coalesce(o.sent, false)::int,
        unsent = d.unsent + coalesce(not o.sent, false)::int,
        unsent_reason = case when o.id is null then d.unsent_reason when not o.sent then o.error end,
        unsent_total = d.unsent_total + coalesce(not o.sent, false)::int,
        unsent_history = case when o.sent is not false then d.unsent_history else hooks_relay.with_unsent_try(
            d.unsent_history, d.attempts + d.unsent_total + 1, now() - o.age * interval '1 millisecond', o.error) end,
        state = coalesce(o.state, d.state),
        completed_at = case when o.id is null then d.completed_at
            when o.state <> 'pending' then o.ended_at end,
        next_attempt_at = case when o.state = 'pending' then o.ended_at + o.wait * interval '1 millisecond'
            else d.next_attempt_at end,
        due_reason = case when o.state = 'pending' then o.due_reason else d.due_reason end,
        failure = case when o.id is null then d.failure else o.failure end,
        claim_token = case when o.id is null then d.claim_token end,
        claim_expires_at = case when o.id is null then d.claim_expires_at end,
        lost_claims = case when o.id is null then d.lost_claims else 0 end
    from counted c
    left join numbered o on o.id = c.id and o.owner
    where d.id = c.id
)
select id, token, number::int as number, owner, false as again, erased as is_erased from numbered
union all
select id, token, number, not late, true, false from known
