-- Deletes the listed events of a source, except those that a subscription has yet to receive. The
-- caller must hold the locks on the source's cursor rows.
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
             where cursor_row.source = $source and cursor_row.state <> 'deleted'),
            sequence)
        except
        select sequence
        from hooks_relay.open_deliveries($source, $received_from, $received_before)))
