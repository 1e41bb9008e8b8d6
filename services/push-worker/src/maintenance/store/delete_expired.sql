-- Deletes the listed events of a source, except those that a subscription needs which is not
-- $released. The caller must hold the locks on the source's cursor rows.
--
-- It repeats the checks of find_expired.sql, because an operator may have replayed an event since.
delete from hooks_relay.events
where source = $source
    and received_at >= $received_from and received_at < $received_before
    and sequence = any(array(
        select sequence from unnest($sequences::bigint[]) as sequence
        where sequence <= coalesce(
            (select min(cursor_row.cursor)
             from hooks_relay.subscription_cursors cursor_row
             where cursor_row.source = $source and cursor_row.state <> 'deleted'
                 and cursor_row.subscription_id <> all($released::text[])),
            sequence)
        except
        select sequence
        from hooks_relay.needed_events(
            $source, $received_from, $received_before, $first_sequence, $last_sequence)
        where subscription_id <> all($released)))
