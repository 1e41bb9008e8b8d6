-- The sequences that fill a column of the relay, if this role may read them. All names
-- are quoted.
with filled_column as (
    -- Identity columns.
    select objid as sequence_id, refobjid as table_id, refobjsubid as column_number
    from pg_depend
    where classid = 'pg_class'::regclass and refclassid = 'pg_class'::regclass and deptype = 'i'
    union
    -- Columns whose default uses a sequence.
    select dependency.refobjid, column_default.adrelid, column_default.adnum
    from pg_attrdef as column_default
    join pg_depend as dependency
        on dependency.classid = 'pg_attrdef'::regclass
        and dependency.objid = column_default.oid
        and dependency.refclassid = 'pg_class'::regclass
)
select filled_column.sequence_id::regclass::text as name,
    relation.oid::regclass::text as table_name,
    quote_ident(attribute.attname) as column_name
from filled_column
join pg_sequence on pg_sequence.seqrelid = filled_column.sequence_id
join pg_class as relation on relation.oid = filled_column.table_id
join pg_namespace as namespace on namespace.oid = relation.relnamespace
join pg_attribute as attribute
    on attribute.attrelid = relation.oid and attribute.attnum = filled_column.column_number
where namespace.nspname = 'hooks_relay'
    and has_sequence_privilege(pg_sequence.seqrelid, 'select')
    and has_table_privilege(relation.oid, 'select')
order by name
