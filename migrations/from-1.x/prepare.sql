-- The first step of converting a database of 1.x. It locks all tables, and drops all triggers,
-- views and functions, which the repeatable files create again in the same transaction.

select hooks_relay.lock_for_migration(variadic array(
    select oid::regclass from pg_class
    where relnamespace = 'hooks_relay'::regnamespace and relkind in ('r', 'p')
        and not relispartition and pg_get_userbyid(relowner) = current_user
));

-- `cascade` would also drop whatever an operator has built on our views. So each round drops what
-- nothing depends on, until everything is gone or only such objects are in the way.
do $$
declare
    statement text;
    has_dropped bool;
    dependents text;
begin
    loop
        has_dropped := false;
        dependents := null;

        for statement in
            select format('drop trigger %I on %s', tgname, tgrelid::regclass)
            from pg_trigger
            join pg_class on pg_class.oid = tgrelid
            join pg_proc on pg_proc.oid = tgfoid
            where relnamespace = 'hooks_relay'::regnamespace and pronamespace = relnamespace
                and tgparentid = 0
            union all
            select format('drop view %s', oid::regclass) from pg_class
            where relnamespace = 'hooks_relay'::regnamespace and relkind = 'v'
                and pg_get_userbyid(relowner) = current_user
            union all
            select format('drop function %s', oid::regprocedure) from pg_proc
            where pronamespace = 'hooks_relay'::regnamespace
                and pg_get_userbyid(proowner) = current_user
        loop
            begin
                execute statement;
                has_dropped := true;
            exception when dependent_objects_still_exist then
                get stacked diagnostics dependents = pg_exception_detail;
            end;
        end loop;

        exit when dependents is null;
        if not has_dropped then
            raise 'drop your own objects that depend on the views or functions of hooks_relay: %',
                replace(dependents, e'\n', '; ');
        end if;
    end loop;
end
$$;
delete from hooks_relay.repeatable_files;
