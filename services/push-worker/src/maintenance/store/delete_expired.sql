-- Deletes the events $4 of source $1 in [$2, $3), except those that push needs. Needs the locks on the cursor rows.
-- It repeats the checks of find_expired.sql, because an operator may have replayed an event since.
delete from hooks_relay.events
where source = $1 and received_at >= $2 and received_at < $3
    and sequence = any(array(
        select sequence from unnest($4::bigint[]) as sequence
        where sequence <= coalesce(
            (select min(c.cursor) from hooks_relay.subscription_cursors c where c.source = $1 and c.state <> 'deleted'),
            sequence)
        except
        select sequence from hooks_relay.open_deliveries($1, $2, $3)))
