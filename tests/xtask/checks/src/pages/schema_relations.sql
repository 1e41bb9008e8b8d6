-- One row per table and view of `hooks_relay`, with the lines that describe it. Needs
-- `search_path = hooks_relay`. Leaves out what depends on the server's version: compression, the
-- text of views, and not-null constraints as objects.
select c.relname::text as name, c.relkind = 'v' as is_view,
    array(
        select concat_ws(' ', a.attname,
            replace(
                format_type(a.atttypid, a.atttypmod), 'timestamp with time zone', 'timestamptz'),
            (select 'collate "' || collname || '"' from pg_collation
                where oid = a.attcollation and collname <> 'default'),
            case when a.attnotnull then 'not null' end,
            case when a.attidentity <> '' then 'generated as identity' end,
            'default ' || pg_get_expr(d.adbin, d.adrelid))
        from pg_attribute a
        left join pg_attrdef d on d.adrelid = a.attrelid and d.adnum = a.attnum
        where a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
        order by a.attnum) as columns,

    array(
        select pg_get_constraintdef(oid, true) from pg_constraint
        where conrelid = c.oid and contype <> 'n' order by contype = 'c', conname)
    || array(
        select regexp_replace(
            pg_get_indexdef(i.indexrelid, 0, true),
            '^CREATE | ON (ONLY )?\S+( USING btree)?', '', 'g')
        from pg_index i
        where i.indrelid = c.oid
            and not exists (select from pg_constraint where conindid = i.indexrelid)
        order by i.indexrelid::regclass::text collate "C")
    || array(
        select format('TRIGGER %s: %s()', tgname, tgfoid::regproc) from pg_trigger
        where tgrelid = c.oid and not tgisinternal order by tgname)
    || array_remove(array[
        'PARTITION BY ' || pg_get_partkeydef(c.oid),
        'WITH (' || array_to_string(c.reloptions, ', ') || ')'], null) as rules,

    array(
        select role || ': ' || string_agg(
            privilege || coalesce(' (' || columns || ')', ''), ', ' order by privilege)
        from (
            select g.grantee::regrole::text collate "C" as role,
                lower(g.privilege_type) collate "C" as privilege,
                string_agg(l.attname, ', ' order by l.attnum) as columns
            from (
                select null::name, 0, c.relacl
                union all
                select attname, attnum, attacl from pg_attribute
                where attrelid = c.oid and not attisdropped
            ) l (attname, attnum, acl), aclexplode(l.acl) g
            where g.grantee <> c.relowner
            group by 1, 2, l.attnum = 0) granted
        group by role order by role) as grants
from pg_class c
where c.relnamespace = 'hooks_relay'::regnamespace
    and c.relkind in ('r', 'p', 'v', 'm')
    and not c.relispartition
order by c.relname
