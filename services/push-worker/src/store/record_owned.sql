-- Records the results of claims that this worker still owns, and updates their deliveries (L3 to L6). This one statement
-- is the whole transaction. The update compares the token with the newest version of the row, so a claim that was
-- superseded, or whose result an interrupted commit has recorded, is left out. record_late.sql handles those.
--
-- The parameters are those of record_late.sql. Returns the recorded results.
with given as materialized (
    select *
    from unnest($2::text[], $3::uuid[], $4::float8[], $5::int[], $6::text[], $7::int[], $8::text[], $9::text[],
        $10::bytea[], $11::text[], $12::float8[], $13::text[], $14::text[], $15::bool[], $17::text[], $18::text[])
        as g(id, token, age, duration, outcome, status, error, url, response, state, wait, due_reason, failure, sent,
            signature, error_kind)
    where exists (select from hooks_relay.claim_protocol where version <= $1)
    -- The order of all recorders, so that they never deadlock.
    order by id collate "C"
),
moved as (
    update hooks_relay.deliveries d
    set attempts = d.attempts + g.sent::int,
        cycle_attempts = d.cycle_attempts + g.sent::int,
        unsent = d.unsent + (not g.sent)::int,
        unsent_reason = case when not g.sent then g.error end,
        unsent_total = d.unsent_total + (not g.sent)::int,
        unsent_history = case when g.sent then d.unsent_history else hooks_relay.with_unsent_try(d.unsent_history,
            d.attempts + d.unsent_total + 1, now() - g.age * interval '1 millisecond', g.error) end,
        state = g.state,
        completed_at = case when g.state <> 'pending' then clock_timestamp() - g.age * interval '1 millisecond' end,
        next_attempt_at = case when g.state = 'pending'
            then clock_timestamp() + (g.wait - g.age) * interval '1 millisecond' else d.next_attempt_at end,
        due_reason = case when g.state = 'pending' then g.due_reason else d.due_reason end,
        failure = g.failure,
        claim_token = null,
        claim_expires_at = null,
        lost_claims = 0
    from given g
    where d.id = g.id and d.claim_token = g.token
    returning d.id, g.token, case when g.sent then d.attempts else 0 end as number, g.age, g.duration, g.outcome,
        g.status, g.error, g.url, g.response, g.sent, g.signature, g.error_kind
),
written as (
    insert into hooks_relay.attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome, status, error,
        url, worker,
        late, response, signature, error_kind)
    select id, number, token, clock_timestamp() - (age + duration) * interval '1 millisecond', duration, outcome, status,
        error, url, $16, false, response, signature, error_kind
    from moved
    where sent
)
select id, token, number, true as owner, false as again, false as is_erased from moved
