//! The parts of the PostgreSQL system catalogue that clients query: the columns of its tables, and
//! their contents for a lake.

use std::sync::Arc;

use datafusion::arrow::array::{ArrayRef, BooleanArray, Int64Array, RecordBatch, StringArray};
use datafusion::arrow::datatypes::{DataType, Field, Schema};
use datafusion::datasource::MemTable;
use datafusion::error::Result;
use serde_json::{Map, Value, json};

/// The `pg_catalog` tables and their columns. The prefix `#` marks an integer column and `?` a
/// boolean column. All other columns are text.
pub(super) const COLUMNS: &[(&str, &str)] = &[
    ("pg_namespace", "#oid nspname #nspowner nspacl"),
    (
        "pg_class",
        "#oid relname #relnamespace #reltype #reloftype #relowner #relam #relfilenode \
         #reltablespace #relpages #reltuples #relallvisible #reltoastrelid ?relhasindex \
         ?relisshared relpersistence relkind #relnatts #relchecks ?relhasrules ?relhastriggers \
         ?relhassubclass ?relrowsecurity ?relforcerowsecurity ?relispopulated relreplident \
         ?relispartition #relrewrite #relfrozenxid #relminmxid relacl reloptions relpartbound \
         ?relhasoids",
    ),
    (
        "pg_attribute",
        "#attrelid attname #atttypid #attlen #attnum #attcacheoff #atttypmod #attndims ?attbyval \
         attalign attstorage attcompression ?attnotnull ?atthasdef ?atthasmissing attidentity \
         attgenerated ?attisdropped ?attislocal #attinhcount #attcollation #attstattarget attacl \
         attoptions attfdwoptions attmissingval",
    ),
    (
        "pg_type",
        "#oid typname #typnamespace #typowner #typlen ?typbyval typtype typcategory \
         ?typispreferred ?typisdefined typdelim #typrelid #typsubscript #typelem #typarray \
         #typinput #typoutput #typreceive #typsend #typmodin #typmodout #typanalyze typalign \
         typstorage ?typnotnull #typbasetype #typtypmod #typndims #typcollation typdefaultbin \
         typdefault typacl",
    ),
    (
        "pg_database",
        "#oid datname #datdba #encoding datlocprovider ?datistemplate ?datallowconn #datconnlimit \
         #datfrozenxid #datminmxid #dattablespace datcollate datctype daticulocale daticurules \
         datlocale datcollversion datacl",
    ),
    ("pg_proc", "#oid proname #pronamespace #proowner prokind #prorettype ?proretset"),
    (
        "pg_settings",
        "name setting unit category short_desc extra_desc context vartype source min_val max_val \
         enumvals boot_val reset_val",
    ),
    (
        "pg_roles",
        "#oid rolname ?rolsuper ?rolinherit ?rolcreaterole ?rolcreatedb ?rolcanlogin \
         ?rolreplication #rolconnlimit rolpassword rolvaliduntil ?rolbypassrls rolconfig",
    ),
    (
        "pg_tables",
        "schemaname tablename tableowner tablespace ?hasindexes ?hasrules ?hastriggers \
         ?rowsecurity",
    ),
    ("pg_am", "#oid amname #amhandler amtype"),
    ("pg_opclass", "#oid #opcmethod opcname #opcnamespace #opcintype ?opcdefault"),
    ("pg_views", "schemaname viewname viewowner definition"),
    ("pg_matviews", "schemaname matviewname matviewowner definition ?ispopulated"),
    ("pg_description", "#objoid #classoid #objsubid description"),
    ("pg_shdescription", "#objoid #classoid description"),
    ("pg_attrdef", "#oid #adrelid #adnum adbin"),
    ("pg_collation", "#oid collname #collnamespace"),
    ("pg_enum", "#oid #enumtypid #enumsortorder enumlabel"),
    ("pg_range", "#rngtypid #rngsubtype #rngmultitypid #rngcollation"),
    ("pg_extension", "#oid extname #extowner #extnamespace extversion"),
    ("pg_tablespace", "#oid spcname #spcowner spcacl spcoptions"),
    ("pg_stat_user_tables", "#relid schemaname relname #seq_scan #n_live_tup"),
    ("pg_inherits", "#inhrelid #inhparent #inhseqno ?inhdetachpending"),
    (
        "pg_index",
        "#indexrelid #indrelid #indnatts #indnkeyatts ?indisunique ?indisprimary ?indisclustered \
         ?indisvalid ?indisreplident indkey indoption indclass indcollation indexprs indpred",
    ),
    (
        "pg_constraint",
        "#oid conname #connamespace contype ?condeferrable ?condeferred ?convalidated #conrelid \
         #contypid #conindid #conparentid #confrelid confupdtype confdeltype conkey confkey conbin",
    ),
    ("pg_trigger", "#oid #tgrelid tgname #tgfoid tgenabled ?tgisinternal #tgconstraint"),
    ("pg_policy", "#oid polname #polrelid polcmd ?polpermissive polroles polqual polwithcheck"),
    ("pg_rewrite", "#oid rulename #ev_class ev_type ?is_instead"),
    ("pg_depend", "#classid #objid #objsubid #refclassid #refobjid #refobjsubid deptype"),
    ("pg_statistic_ext", "#oid #stxrelid #stxnamespace stxname stxkind #stxstattarget"),
    ("pg_publication", "#oid pubname ?puballtables"),
    ("pg_publication_rel", "#oid #prpubid #prrelid prqual prattrs"),
    ("pg_publication_namespace", "#oid #pnpubid #pnnspid"),
    ("pg_foreign_table", "#ftrelid #ftserver ftoptions"),
    ("pg_foreign_server", "#oid srvname #srvowner #srvfdw"),
    ("pg_event_trigger", "#oid evtname"),
    ("pg_sequence", "#seqrelid #seqtypid"),
];

/// The `information_schema` tables, in the same notation.
pub(super) const INFORMATION: &[(&str, &str)] = &[
    ("tables", "table_catalog table_schema table_name table_type is_insertable_into is_typed"),
    (
        "columns",
        "table_catalog table_schema table_name column_name #ordinal_position column_default \
         is_nullable data_type #character_maximum_length #numeric_precision #numeric_scale \
         #datetime_precision udt_catalog udt_schema udt_name is_identity is_generated is_updatable",
    ),
    ("schemata", "catalog_name schema_name schema_owner"),
    ("views", "table_catalog table_schema table_name view_definition"),
    (
        "table_constraints",
        "constraint_catalog constraint_schema constraint_name table_catalog table_schema \
         table_name constraint_type",
    ),
    (
        "key_column_usage",
        "constraint_catalog constraint_schema constraint_name table_catalog table_schema \
         table_name column_name #ordinal_position #position_in_unique_constraint",
    ),
    (
        "referential_constraints",
        "constraint_catalog constraint_schema constraint_name unique_constraint_catalog \
         unique_constraint_schema unique_constraint_name",
    ),
    (
        "constraint_column_usage",
        "table_catalog table_schema table_name column_name constraint_catalog constraint_schema \
         constraint_name",
    ),
    ("routines", "specific_schema specific_name routine_schema routine_name routine_type"),
];

/// Catalogue tables of objects that a lake never has. Their columns are not modelled.
pub(super) const UNMODELLED: &str = "pg_auth_members pg_db_role_setting pg_default_acl \
    pg_foreign_data_wrapper pg_indexes pg_largeobject_metadata pg_partitioned_table pg_policies \
    pg_rules pg_seclabel pg_sequences pg_shseclabel pg_stat_user_indexes pg_subscription \
    pg_user_mapping pg_user_mappings check_constraints domains parameters sequences triggers \
    user_defined_types";

/// The types that a lake uses or that clients look up: OID, name, SQL name, array type OID and
/// category.
pub(super) const TYPES: &[(i64, &str, &str, i64, &str)] = &[
    (16, "bool", "boolean", 1000, "B"),
    (17, "bytea", "bytea", 1001, "U"),
    (18, "char", "\"char\"", 1002, "S"),
    (19, "name", "name", 1003, "S"),
    (20, "int8", "bigint", 1016, "N"),
    (21, "int2", "smallint", 1005, "N"),
    (23, "int4", "integer", 1007, "N"),
    (25, "text", "text", 1009, "S"),
    (26, "oid", "oid", 1028, "N"),
    (114, "json", "json", 199, "U"),
    (700, "float4", "real", 1021, "N"),
    (701, "float8", "double precision", 1022, "N"),
    (705, "unknown", "unknown", 0, "X"),
    (1042, "bpchar", "character", 1014, "S"),
    (1043, "varchar", "character varying", 1015, "S"),
    (1082, "date", "date", 1182, "D"),
    (1083, "time", "time without time zone", 1183, "D"),
    (1114, "timestamp", "timestamp without time zone", 1115, "D"),
    (1184, "timestamptz", "timestamp with time zone", 1185, "D"),
    (1186, "interval", "interval", 1187, "T"),
    (1700, "numeric", "numeric", 1231, "N"),
    (2950, "uuid", "uuid", 2951, "U"),
    (3802, "jsonb", "jsonb", 3807, "U"),
];

/// The functions that clients use to recognise array types.
pub(super) const FUNCTIONS: &[(i64, &str)] = &[(750, "array_in"), (2400, "array_recv")];

/// Builds a table from rows that specify only some columns. Missing integers are 0, missing
/// booleans are false and missing text is NULL.
pub(super) fn table(columns: &str, rows: &[Value]) -> Result<MemTable> {
    let (mut fields, mut arrays) = (Vec::new(), Vec::<ArrayRef>::new());
    for column in columns.split_whitespace() {
        let name = column.trim_start_matches(['#', '?']);
        let values = rows.iter().map(|row| row.get(name));
        let array: ArrayRef = match column.chars().next() {
            Some('#') => {
                let number = |value: Option<&Value>| value.and_then(Value::as_i64).unwrap_or(0);
                Arc::new(values.map(number).map(Some).collect::<Int64Array>())
            }
            Some('?') => {
                let truth = |value: Option<&Value>| value.and_then(Value::as_bool).unwrap_or(false);
                Arc::new(values.map(truth).map(Some).collect::<BooleanArray>())
            }
            _ => {
                Arc::new(values.map(|value| value.and_then(Value::as_str)).collect::<StringArray>())
            }
        };
        fields.push(Field::new(name, DataType::clone(array.data_type()), true));
        arrays.push(array);
    }
    let schema = Arc::new(Schema::new(fields));
    let batch = RecordBatch::try_new(Arc::clone(&schema), arrays)?;
    MemTable::try_new(schema, vec![vec![batch]])
}

/// Returns the rows of `pg_type`, including array types.
pub(super) fn types() -> Vec<Value> {
    let mut rows = Vec::new();
    for (oid, name, _, array, kind) in TYPES {
        let common = json!({
            "oid": oid, "typname": name, "typnamespace": 11, "typowner": 10, "typlen": -1,
            "typtype": "b", "typcategory": kind, "typisdefined": true, "typdelim": ",",
            "typarray": array, "typtypmod": -1,
        });
        rows.push(common);
        if *array != 0 {
            rows.push(json!({
                "oid": array, "typname": format!("_{name}"), "typnamespace": 11, "typowner": 10,
                "typlen": -1, "typtype": "b", "typcategory": "A", "typisdefined": true,
                "typdelim": ",", "typelem": oid, "typtypmod": -1, "typinput": 750,
                "typreceive": 2400,
            }));
        }
    }
    rows
}

/// Merges two JSON objects.
pub(super) fn merge_objects(mut row: Value, more: &Value) -> Value {
    if let (Value::Object(row), Value::Object(more)) = (&mut row, more) {
        row.extend(Map::clone(more));
    }
    row
}
