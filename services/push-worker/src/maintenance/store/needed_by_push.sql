-- Checks whether a subscription needs any of a source's events in a period, the last of which has
-- $last_sequence: either its cursor is before that event, or `needed_events()` lists one. Ignores
-- the $released subscriptions.
select
    exists (
        select from hooks_relay.subscription_cursors cursor_row
        where cursor_row.source = $source
            and cursor_row.state <> 'deleted'
            and cursor_row.subscription_id <> all($released::text[])
            and cursor_row.cursor < $last_sequence::bigint)
    or exists (
        select from hooks_relay.needed_events(
            $source, $received_from, $received_before, $first_sequence, $last_sequence)
        where subscription_id <> all($released)) as needed
