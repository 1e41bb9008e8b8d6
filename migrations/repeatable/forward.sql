-- The results that `hooksctl forward` reports: how its target responded to each event
-- (docs/design/codebase.md#forward-results).

-- Stores the forward results of one source, unless the token may not read that source. `results` is
-- a list of objects whose members are named like the columns. Results for unknown or erased events
-- are ignored, and only the newest 1,000 results of each source and `client_id` (see
-- `token_rights`) are kept.
--
-- This function is subscribe's only access to the table `forward_results`.
create or replace function hooks_relay.record_forward_results(
    token uuid, source_name text, target_origin text, results jsonb
)
    returns void
    language plpgsql security definer
    set search_path = pg_catalog, pg_temp set lock_timeout = '1s' as $$
declare
    client uuid;
    part record;
    found_sequences bigint[];
    stored_sequences bigint[] := '{}';
begin
    select client_id into client
    from hooks_relay.token_rights
    where id = token and (reads is null or source_name = any(reads));
    if not found then
        return;
    end if;

    -- `erase_events` takes a conflicting lock before it deletes results. So either it sees these
    -- results, or the statements below see that it has erased their event.
    lock table hooks_relay.forward_results in row exclusive mode;

    for part in
        select
            to_regclass('hooks_relay.events_' || to_char(event_day.day, 'YYYYMMDD')) as partition,
            array_agg(result.sequence) as numbers
        from jsonb_to_recordset(results) as result (sequence bigint)
        cross join lateral (
            select day
            from hooks_relay.event_days
            where source = source_name and first_sequence <= result.sequence
            order by first_sequence desc
            limit 1
        ) event_day
        group by event_day.day
    loop
        continue when part.partition is null;

        -- Names the partition, so that only this one is locked
        -- (docs/design/storage.md#time-bounds).
        execute format(
            'select array_agg(sequence) from %s
             where source = $1 and sequence = any($2) and erased_at is null',
            part.partition)
        into found_sequences
        using source_name, part.numbers;
        stored_sequences := stored_sequences || found_sequences;
    end loop;

    insert into hooks_relay.forward_results (
        source, sequence, token_id, client_id, target, is_replay, is_signed, duration_ms, status,
        error, response)
    select source_name, sequence, token, client, target_origin, is_replay, is_signed, duration_ms,
        status, error, response
    from jsonb_to_recordset(results) as result (
        sequence bigint, is_replay bool, is_signed bool, duration_ms int, status int, error text,
        response text)
    where sequence = any(stored_sequences);

    -- Keep the newest 1,000 results. Skip the rows that a concurrent report is already deleting.
    delete from hooks_relay.forward_results
    where id = any(array(
        select id
        from hooks_relay.forward_results
        where source = source_name and client_id = client
            and id <= (
                select id
                from hooks_relay.forward_results
                where source = source_name and client_id = client
                order by id desc
                offset 1000 limit 1)
        for update skip locked));
end
$$;
revoke execute on function hooks_relay.record_forward_results from public;
