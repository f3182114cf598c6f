//! Compatibility with PostgreSQL clients: the queries that each sends on connecting (taken from its
//! source or log), and parameterised queries.

use std::net::SocketAddr;

use node_lake::sql::limits::RESULT_ROWS_MAX;
use serde_json::json;
use tokio::net::TcpListener;
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage};

use crate::node::Node;

/// Starts a node, its warehouse and a PostgreSQL listener in front of them.
async fn server() -> (Node, SocketAddr) {
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    let name = json!([{ "family": "Canary" }]);
    let identifier = json!([{ "system": "urn:test", "value": "N1" }]);
    let patient = json!({ "resourceType": "Patient", "identifier": identifier, "name": name });
    let (status, answer) = node.send("POST", "/fhir/Patient", "TREAT", &patient).await;
    assert_eq!(status, 201, "{answer}");
    let http = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", http.local_addr().unwrap());
    let router = node.router.clone();
    tokio::spawn(async move { axum::serve(http, router).await });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { node_warehouse::postgres::serve(listener, None, &url).await });
    (node, address)
}

async fn connect(address: SocketAddr, database: &str) -> Result<Client, tokio_postgres::Error> {
    let mut config = Config::new();
    config.host("127.0.0.1").port(address.port());
    config.user("ada").password("token").dbname(database);
    let (client, connection) = config.connect(NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// Runs one or more statements and returns the rows.
async fn rows(client: &Client, request: &str) -> Vec<Vec<Option<String>>> {
    let response = client.simple_query(request).await;
    let response = response.unwrap_or_else(|error| panic!("{request}\n{error:?}"));
    let row = |message: &SimpleQueryMessage| {
        let SimpleQueryMessage::Row(row) = message else { return None };
        Some((0..row.len()).map(|at| row.get(at).map(str::to_owned)).collect())
    };
    response.iter().filter_map(row).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_startup_queries_of_each_client_succeed() {
    let (_node, address) = server().await;
    let client = connect(address, "hoperat").await.unwrap();
    let mut missing = Vec::new();
    for (tool, questions) in [
        ("psql", PSQL),
        ("npgsql", NPGSQL),
        ("jdbc", JDBC),
        ("metabase", METABASE),
        ("dbeaver", DBEAVER),
        ("grafana", GRAFANA),
        ("sqlalchemy", SQLALCHEMY),
    ] {
        for (question, expected) in questions {
            let rows = rows(&client, question).await;
            let found = rows.iter().flatten().flatten().any(|cell| cell == expected);
            if !expected.is_empty() && !found {
                missing.push(format!("{tool}: {question}\n{rows:?}"));
            }
        }
    }
    assert!(missing.is_empty(), "{}", missing.join("\n\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_support_parameters_and_types() {
    let (node, address) = server().await;
    let client = connect(address, "HOPERAT").await.unwrap();
    let query = "SELECT family, count(*) AS people, CAST(1.5 AS DOUBLE PRECISION), \
                 count(*) > 0, CAST('2026-01-02' AS DATE) \
                 FROM public.patient WHERE family = $1 AND is_deceased IS NOT TRUE GROUP BY family";
    let row = client.query_one(query, &[&"Canary"]).await.unwrap();
    assert_eq!(row.get::<_, String>(0), "Canary");
    assert_eq!((row.get::<_, i64>(1), row.get::<_, f64>(2), row.get::<_, bool>(3)), (1, 1.5, true));
    assert_eq!(row.columns()[4].type_().name(), "date");
    let none = client.query("SELECT family FROM patient WHERE family = $1", &[&"O'Hara"]).await;
    assert!(none.unwrap().is_empty());
    let registry = "SELECT count(*) AS people FROM registry_diabetes('2026') WHERE sex = $1";
    let none = client.query(registry, &[&"female"]).await.unwrap();
    assert_eq!(none[0].get::<_, i64>("people"), 0);
    let error = client.query("SELECT famly FROM patient", &[]).await.unwrap_err();
    let response = error.as_db_error().unwrap().message().to_owned();
    assert!(response.ends_with("did you mean family?"), "{response}");
    let error = client.simple_query("DROP TABLE patient").await.unwrap_err();
    assert!(error.as_db_error().is_some(), "{error:?}");
    let request = node.questions().await;
    let of_people = request.iter().filter(|(text, _)| text.contains("from public.patient")).count();
    assert_eq!(of_people, 1, "one audit record per query: {request:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_database_is_the_purpose_of_use() {
    let (_node, address) = server().await;
    let error = connect(address, "postgres").await.err().unwrap();
    let response = error.as_db_error().unwrap().message().to_owned();
    assert!(response.contains("the database name must be a purpose of use"), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_is_complete_or_an_error_in_both_protocols() {
    let (_node, address) = server().await;
    let client = connect(address, "HOPERAT").await.unwrap();
    let series = |rows: usize| format!("SELECT * FROM generate_series(1, {rows})");
    assert_eq!(rows(&client, &series(RESULT_ROWS_MAX)).await.len(), RESULT_ROWS_MAX);
    let unsupported = [
        "SELECT no_such_function(relname) FROM pg_class",
        "SELECT no_such_column FROM pg_attribute WHERE attnum = 1",
        "SELECT usename FROM pg_user",
        "SELECT count(no_such_function(indkey)) FROM pg_index",
        "SELECT no_such_function(relname) FROM pg_class c LEFT JOIN pg_index ON indrelid = c.oid",
        "SELECT no_such_function(1) FROM pg_index UNION SELECT 1",
        "SELECT no_such_function(1)",
    ];
    let failing = unsupported.map(|query| (query.to_owned(), "0A000"));
    for (query, state) in failing.into_iter().chain([(series(RESULT_ROWS_MAX + 1), "54000")]) {
        let simple = client.simple_query(&query).await.err();
        let extended = client.query(&query, &[]).await.err();
        for error in [simple, extended] {
            let code = error.as_ref().and_then(|error| Some(error.code()?.code()));
            assert_eq!(code, Some(state), "{query}");
        }
    }
    assert_eq!(rows(&client, "SELECT NULL").await, [[None]]);
    let by_name = "SELECT relname FROM pg_class WHERE oid = CAST($1 AS REGCLASS)";
    assert_eq!(client.query_one(by_name, &[&"stay"]).await.unwrap().get::<_, String>(0), "stay");
    // The engine cannot plan this either, but a lake has no domains.
    let by_kind = "SELECT json_agg(typname) AS names FROM pg_type WHERE typtype = $1 GROUP BY oid";
    assert!(client.query(by_kind, &[&"d"]).await.unwrap().is_empty());
    assert!(client.query(by_kind, &[&"b"]).await.is_err());
}

type Questions = &'static [(&'static str, &'static str)];

/// `\d` and `\d patient`.
const PSQL: Questions = &[
    (
        "SELECT n.nspname as \"Schema\", c.relname as \"Name\", CASE c.relkind WHEN 'r' THEN \
         'table' \
         WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' WHEN 'i' THEN 'index' WHEN 'S' \
         THEN \
         'sequence' WHEN 't' THEN 'TOAST table' WHEN 'f' THEN 'foreign table' WHEN 'p' THEN \
         'partitioned table' WHEN 'I' THEN 'partitioned index' END as \"Type\", \
         pg_catalog.pg_get_userbyid(c.relowner) as \"Owner\" FROM pg_catalog.pg_class c \
         LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
         LEFT JOIN pg_catalog.pg_am am ON am.oid = c.relam \
         WHERE c.relkind IN ('r','p','v','m','S','f','') AND n.nspname <> 'pg_catalog' \
         AND n.nspname !~ '^pg_toast' AND n.nspname <> 'information_schema' \
         AND pg_catalog.pg_table_is_visible(c.oid) ORDER BY 1,2;",
        "patient",
    ),
    (
        "SELECT c.oid, n.nspname, c.relname FROM pg_catalog.pg_class c \
         LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
         WHERE c.relname OPERATOR(pg_catalog.~) '^(patient)$' COLLATE pg_catalog.default \
         AND pg_catalog.pg_table_is_visible(c.oid) ORDER BY 2, 3;",
        "patient",
    ),
    (
        "SELECT a.attname, pg_catalog.format_type(a.atttypid, a.atttypmod), \
         (SELECT pg_catalog.pg_get_expr(d.adbin, d.adrelid, true) FROM pg_catalog.pg_attrdef d \
         WHERE d.adrelid = a.attrelid AND d.adnum = a.attnum AND a.atthasdef), a.attnotnull, \
         (SELECT c.collname FROM pg_catalog.pg_collation c, pg_catalog.pg_type t \
         WHERE c.oid = a.attcollation AND t.oid = a.atttypid \
         AND a.attcollation <> t.typcollation) AS attcollation, a.attidentity, a.attgenerated \
         FROM pg_catalog.pg_attribute a WHERE a.attrelid = '16392' AND a.attnum > 0 \
         AND NOT a.attisdropped ORDER BY a.attnum;",
        "",
    ),
    (
        "SELECT c.oid::pg_catalog.regclass FROM pg_catalog.pg_class c, pg_catalog.pg_inherits i \
         WHERE c.oid = i.inhparent AND i.inhrelid = '16384' AND c.relkind != 'p' \
         AND c.relkind != 'I' ORDER BY inhseqno;",
        "",
    ),
];

/// The queries of Npgsql, the driver in Power BI, which loads the types first.
const NPGSQL: Questions = &[
    (
        "SELECT version();\n\nSELECT ns.nspname, t.oid, t.typname, t.typtype, t.typnotnull, \
         t.elemtypoid\nFROM (\n    -- Arrays have typtype=b; their typreceive tells\n    SELECT \
         typ.oid, typ.typnamespace, typ.typname, typ.typtype, typ.typrelid, typ.typnotnull, \
         typ.relkind, elemtyp.oid AS elemtypoid, elemtyp.typname AS elemtypname, elemcls.relkind \
         AS elemrelkind, CASE WHEN elemproc.proname='array_recv' THEN 'a' ELSE elemtyp.typtype END \
         AS elemtyptype FROM ( SELECT typ.oid, typnamespace, typname, typrelid, typnotnull, \
         relkind, typelem AS elemoid, CASE WHEN proc.proname='array_recv' THEN 'a' ELSE \
         typ.typtype END AS typtype, CASE WHEN proc.proname='array_recv' THEN typ.typelem WHEN \
         typ.typtype='r' THEN rngsubtype WHEN typ.typtype='m' THEN (SELECT rngtypid FROM pg_range \
         WHERE rngmultitypid = typ.oid) WHEN typ.typtype='d' THEN typ.typbasetype END AS \
         elemtypoid FROM pg_type AS typ LEFT JOIN pg_class AS cls ON (cls.oid = typ.typrelid) \
         LEFT JOIN pg_proc AS proc ON proc.oid = typ.typreceive LEFT JOIN pg_range ON \
         (pg_range.rngtypid = typ.oid) ) AS typ LEFT JOIN pg_type AS elemtyp ON elemtyp.oid = \
         elemtypoid LEFT JOIN pg_class AS elemcls ON (elemcls.oid = elemtyp.typrelid) LEFT JOIN \
         pg_proc AS elemproc ON elemproc.oid = elemtyp.typreceive ) AS t JOIN pg_namespace AS ns \
         ON (ns.oid = typnamespace) WHERE typtype IN ('b', 'r', 'm', 'e', 'd') OR (typtype = 'c' \
         AND relkind='c') OR (typtype = 'p' AND typname IN ('record', 'void')) OR (typtype = 'a' \
         AND ( elemtyptype IN ('b', 'r', 'm', 'e', 'd') OR (elemtyptype = 'p' AND elemtypname IN \
         ('record', 'void')) OR (elemtyptype = 'c' AND elemrelkind='c') )) ORDER BY CASE WHEN \
         typtype IN ('b', 'e', 'p') THEN 0 WHEN typtype = 'r' THEN 1 WHEN typtype = 'm' THEN 2 \
         WHEN typtype = 'c' THEN 3 WHEN typtype = 'd' AND elemtyptype <> 'a' THEN 4 WHEN typtype = \
         'a' THEN 5 WHEN typtype = 'd' AND elemtyptype = 'a' THEN 6 END;",
        "timestamptz",
    ),
    (
        "SELECT typ.oid, att.attname, att.atttypid FROM pg_type AS typ JOIN pg_namespace AS ns ON \
         (ns.oid = typ.typnamespace) JOIN pg_class AS cls ON (cls.oid = typ.typrelid) JOIN \
         pg_attribute AS att ON (att.attrelid = typ.typrelid) WHERE (typ.typtype = 'c' AND \
         cls.relkind='c') AND attnum > 0 AND NOT attisdropped ORDER BY typ.oid, att.attnum;\
         SELECT pg_type.oid, enumlabel FROM pg_enum JOIN pg_type ON pg_type.oid=enumtypid ORDER BY \
         oid, enumsortorder;",
        "",
    ),
    (
        "select TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE from INFORMATION_SCHEMA.tables where \
         TABLE_SCHEMA not in ('information_schema', 'pg_catalog') order by TABLE_SCHEMA, \
         TABLE_NAME",
        "observation",
    ),
    (
        "select COLUMN_NAME, ORDINAL_POSITION, IS_NULLABLE, case when (data_type like \
         '%unsigned%') \
         then DATA_TYPE || ' unsigned' else DATA_TYPE end as DATA_TYPE from \
         INFORMATION_SCHEMA.columns where TABLE_SCHEMA = 'public' and TABLE_NAME = 'observation' \
         order by TABLE_SCHEMA, TABLE_NAME, ORDINAL_POSITION",
        "timestamp with time zone",
    ),
    ("DISCARD ALL", ""),
];

/// The queries of pgjdbc, the driver in Metabase, DBeaver and other clients.
const JDBC: Questions = &[
    ("SET extra_float_digits = 3", ""),
    ("SET application_name = 'PostgreSQL JDBC Driver'", ""),
    (
        "SELECT t.typname,t.oid FROM pg_catalog.pg_type t JOIN pg_catalog.pg_namespace n ON \
         (t.typnamespace = n.oid)  WHERE n.nspname  != 'pg_toast' AND  (t.typrelid = 0 OR (SELECT \
         c.relkind = 'c' FROM pg_catalog.pg_class c WHERE c.oid = t.typrelid))",
        "float8",
    ),
    (
        "SELECT n.nspname = ANY(current_schemas(true)), n.nspname, t.typname FROM \
         pg_catalog.pg_type t JOIN pg_catalog.pg_namespace n ON t.typnamespace = n.oid WHERE \
         t.oid = 25",
        "text",
    ),
    (
        "SELECT nspname AS TABLE_SCHEM, NULL AS TABLE_CATALOG FROM pg_catalog.pg_namespace WHERE \
         nspname <> 'pg_toast' AND (nspname !~ '^pg_temp_'  OR nspname = \
         (pg_catalog.current_schemas(true))[1]) ORDER BY TABLE_SCHEM",
        "public",
    ),
    (
        "SELECT current_database() AS TABLE_CAT, n.nspname AS TABLE_SCHEM, ct.relname AS \
         TABLE_NAME, a.attname AS COLUMN_NAME, (information_schema._pg_expandarray(i.indkey)).n AS \
         KEY_SEQ, ci.relname AS PK_NAME FROM pg_catalog.pg_class ct JOIN pg_catalog.pg_attribute a \
         ON (ct.oid = a.attrelid) JOIN pg_catalog.pg_namespace n ON (ct.relnamespace = n.oid) JOIN \
         pg_catalog.pg_index i ON (a.attrelid = i.indrelid) JOIN pg_catalog.pg_class ci ON (ci.oid \
         = i.indexrelid) WHERE true AND i.indisprimary",
        "",
    ),
];

const METABASE: Questions = &[
    ("SHOW TRANSACTION ISOLATION LEVEL", "read committed"),
    ("SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL READ UNCOMMITTED", ""),
    (
        "with table_privileges as ( select NULL as role, t.schemaname as schema, t.objectname as \
         table, pg_catalog.has_any_column_privilege(current_user, '\"' || replace(t.schemaname, \
         '\"', '\"\"') || '\"',  'update') as update, pg_catalog.has_any_column_privilege(\
         current_user, '\"' || t.objectname,  'select') as select from ( select schemaname, \
         tablename as objectname from pg_catalog.pg_tables union select schemaname, viewname as \
         objectname from pg_catalog.pg_views union select schemaname, matviewname as objectname \
         from pg_catalog.pg_matviews ) t where t.schemaname !~ '^pg_' and t.schemaname <> \
         'information_schema' and pg_catalog.has_schema_privilege(current_user, t.schemaname, \
         'usage') ) select t.* from table_privileges t",
        "fact_score",
    ),
    (
        "SELECT \"n\".\"nspname\" AS \"schema\", \"c\".\"relname\" AS \"name\", CASE \
         \"c\".\"relkind\" WHEN 'r' THEN 'TABLE' WHEN 'v' THEN 'VIEW' ELSE NULL END AS \"type\", \
         \"d\".\"description\" AS \"description\", \"stat\".\"n_live_tup\" AS \
         \"estimated_row_count\" FROM \"pg_catalog\".\"pg_class\" AS \"c\" INNER JOIN \
         \"pg_catalog\".\"pg_namespace\" AS \"n\" ON \"c\".\"relnamespace\" = \"n\".\"oid\" LEFT \
         JOIN \"pg_catalog\".\"pg_description\" AS \"d\" ON (\"c\".\"oid\" = \"d\".\"objoid\") AND \
         (\"d\".\"objsubid\" = '0') AND (\"d\".\"classoid\" = 'pg_class'::regclass) LEFT JOIN \
         \"pg_stat_user_tables\" AS \"stat\" ON (\"n\".\"nspname\" = \"stat\".\"schemaname\") AND \
         (\"c\".\"relname\" = \"stat\".\"relname\") WHERE (\"c\".\"relnamespace\" = \"n\".\"oid\") \
         AND (\"n\".\"nspname\" !~ '^pg_') AND (\"n\".\"nspname\" <> 'information_schema') AND \
         c.relkind in ('r', 'p', 'v', 'f', 'm') AND (\"n\".\"nspname\" IN ('public')) ORDER BY \
         \"type\" ASC, \"schema\" ASC, \"name\" ASC",
        "stay",
    ),
    ("show timezone", "UTC"),
];

const DBEAVER: Questions = &[
    ("SELECT current_schema(),session_user", "ada"),
    (
        "SELECT n.oid,n.*,d.description FROM pg_catalog.pg_namespace n LEFT OUTER JOIN \
         pg_catalog.pg_description d ON d.objoid=n.oid AND d.objsubid=0 AND \
         d.classoid='pg_namespace'::regclass ORDER BY nspname",
        "public",
    ),
    ("SHOW search_path", "public"),
    ("SELECT db.oid,db.* FROM pg_catalog.pg_database db WHERE datname='hoperat'", "hoperat"),
    ("SELECT * FROM pg_catalog.pg_settings where name='standard_conforming_strings'", "on"),
    ("SELECT * FROM pg_catalog.pg_enum WHERE 1<>1 LIMIT 1", ""),
    ("SELECT reltype FROM pg_catalog.pg_class WHERE 1<>1 LIMIT 1", ""),
    (
        "SELECT t.oid,t.*,c.relkind,format_type(nullif(t.typbasetype, 0), t.typtypmod) as \
         base_type_name, d.description FROM pg_catalog.pg_type t LEFT OUTER JOIN \
         pg_catalog.pg_type et ON et.oid=t.typelem LEFT OUTER JOIN pg_catalog.pg_class c ON \
         c.oid=t.typrelid LEFT OUTER JOIN pg_catalog.pg_description d ON t.oid=d.objoid WHERE \
         t.typname IS NOT NULL AND (c.relkind IS NULL OR c.relkind = 'c') AND (et.typcategory IS \
         NULL OR et.typcategory <> 'C')",
        "int8",
    ),
    (
        "SELECT c.oid,c.*,d.description,pg_catalog.pg_get_expr(c.relpartbound, c.oid) as \
         partition_expr,  pg_catalog.pg_get_partkeydef(c.oid) as partition_key FROM \
         pg_catalog.pg_class c LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid=c.oid AND \
         d.objsubid=0 AND d.classoid='pg_class'::regclass WHERE c.relnamespace=2200 AND c.relkind \
         not in ('i','I','c')",
        "observation",
    ),
];

/// Reflection of a table, as Superset and pandas do it.
const SQLALCHEMY: Questions = &[
    ("SELECT typname FROM pg_type t WHERE t.oid = to_regtype('bigint')", "int8"),
    ("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'pg/_' || '%' ESCAPE '/'", "pg_catalog"),
    ("SELECT oid, opcname FROM pg_catalog.pg_opclass WHERE NOT opcdefault", ""),
    (
        "SELECT a.attname AS name, (SELECT json_build_object('always', a.attidentity = 'a', \
     'increment', pg_sequence.seqincrement) FROM pg_catalog.pg_sequence \
     WHERE a.attidentity != '' AND pg_sequence.seqrelid = CAST(CAST(pg_get_serial_sequence(\
     CAST(CAST(a.attrelid AS REGCLASS) AS TEXT), a.attname) AS REGCLASS) AS OID)) AS identity \
     FROM pg_catalog.pg_class c LEFT OUTER JOIN pg_catalog.pg_attribute a ON c.oid = a.attrelid \
     WHERE c.relname IN ('stay') ORDER BY a.attnum",
        "encounter_key",
    ),
];

/// The queries of Grafana's query editor.
const GRAFANA: Questions = &[
    ("SELECT current_setting('server_version_num')::int/100 as version", "1600"),
    (
        "select quote_ident(table_name) as \"table\" from information_schema.tables where \
         quote_ident(table_schema) not in ('information_schema', 'pg_catalog') and table_type = \
         'BASE TABLE' order by 1",
        "fact_alert",
    ),
    (
        "select quote_ident(column_name) as \"column\", data_type as \"type\" from \
         information_schema.columns where quote_ident(table_name) = 'observation'",
        "effective_at",
    ),
];
