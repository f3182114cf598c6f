//! Emulates the PostgreSQL system catalogue. It contains no patient data, so catalogue queries run
//! locally without querying the lake. The lake's columns are fetched from the node once, at login.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use datafusion::arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use datafusion::catalog::{CatalogProvider, MemoryCatalogProvider, MemorySchemaProvider};
use datafusion::catalog::{SchemaProvider, TableProvider};
use datafusion::common::config::Dialect;
use datafusion::datasource::empty::EmptyTable;
use datafusion::error::Result;
use datafusion::prelude::{SessionConfig, SessionContext};
use serde_json::{Value, json};

use super::statements::SETTINGS;
use super::tables::{
    COLUMNS, FUNCTIONS, INFORMATION, TYPES, UNMODELLED, merge_objects, table, types,
};

/// The query that lists the tables and columns available to a user.
pub(super) const LAKE_COLUMNS: &str = "SELECT table_name, column_name, data_type \
     FROM information_schema.columns WHERE table_schema = 'public' \
     ORDER BY table_name, ordinal_position";

/// The OID of the first lake table.
const FIRST_TABLE: i64 = 16_384;
/// The schemas and their OIDs.
const SCHEMAS: [(i64, &str); 3] =
    [(11, "pg_catalog"), (2200, "public"), (13_000, "information_schema")];
/// The OIDs of the PostgreSQL system tables that clients refer to.
const SYSTEM_TABLES: [(i64, &str); 6] = [
    (1247, "pg_type"),
    (1249, "pg_attribute"),
    (1255, "pg_proc"),
    (1259, "pg_class"),
    (2606, "pg_constraint"),
    (2615, "pg_namespace"),
];

/// The catalogue of a logged-in user.
pub(super) struct Catalogue {
    pub(super) context: SessionContext,
    pub(super) database: String,
    pub(super) user: String,
    /// The OIDs of the lake tables, by name.
    pub(super) tables: BTreeMap<String, i64>,
    /// The catalogue tables that have no rows.
    pub(super) empty: BTreeSet<&'static str>,
}

/// Maps a type name of the lake's engine to a PostgreSQL type OID and an Arrow data type.
fn type_of(type_name: &str) -> (i64, DataType) {
    let utc = || DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
    match type_name {
        type_name if type_name.starts_with("Timestamp") => (1184, utc()),
        type_name if type_name.starts_with("Int") => (20, DataType::Int64),
        type_name if type_name.starts_with("Float") => (701, DataType::Float64),
        type_name if type_name.starts_with("Date") => (1082, DataType::Date32),
        "Boolean" => (16, DataType::Boolean),
        _ => (25, DataType::Utf8View),
    }
}

impl Catalogue {
    /// Builds the catalogue of a lake. Each row of `columns` contains a table name, a column name
    /// and a type.
    pub(super) fn new(database: &str, user: &str, columns: &[Vec<Value>]) -> Result<Self> {
        let text = |row: &[Value], at: usize| {
            row.get(at).and_then(Value::as_str).unwrap_or_default().to_owned()
        };
        let mut tables: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
        for row in columns {
            tables.entry(text(row, 0)).or_default().push((text(row, 1), text(row, 2)));
        }
        let mut config = SessionConfig::new().with_default_catalog_and_schema(database, "public");
        config = config.with_create_default_catalog_and_schema(false).with_target_partitions(1);
        config.options_mut().sql_parser.dialect = Dialect::PostgreSQL;
        let context = SessionContext::new_with_config(config);
        let catalog = Arc::new(MemoryCatalogProvider::new());
        let public = MemorySchemaProvider::new();
        for (name, columns) in &tables {
            let field =
                |(name, type_name): &(String, String)| Field::new(name, type_of(type_name).1, true);
            let schema = Schema::new(columns.iter().map(field).collect::<Vec<_>>());
            let empty: Arc<dyn TableProvider> = Arc::new(EmptyTable::new(Arc::new(schema)));
            public.register_table(name.clone(), empty)?;
        }
        catalog.register_schema("public", Arc::new(public))?;
        let rows = Rows { database, user, tables: &tables };
        let mut empty: BTreeSet<&str> = UNMODELLED.split_whitespace().collect();
        for (schema, known) in [("pg_catalog", COLUMNS), ("information_schema", INFORMATION)] {
            let provider = MemorySchemaProvider::new();
            for (name, columns) in known {
                let content = rows.of(name);
                empty.extend(content.is_empty().then_some(*name));
                let filled = table(columns, &content)?;
                provider.register_table((*name).to_owned(), Arc::new(filled))?;
            }
            catalog.register_schema(schema, Arc::new(provider))?;
        }
        context.register_catalog(database, catalog);
        let tables = tables.into_keys().zip(FIRST_TABLE..).collect();
        Ok(Self { context, database: database.to_owned(), user: user.to_owned(), tables, empty })
    }

    /// Returns the OID and name of each table, including the PostgreSQL system tables.
    pub(super) fn table_oids(&self) -> impl Iterator<Item = (i64, &str)> {
        let own = SYSTEM_TABLES.into_iter();
        own.chain(self.tables.iter().map(|(name, number)| (*number, name.as_str())))
    }
}

/// Generates the rows of the catalogue tables.
struct Rows<'a> {
    database: &'a str,
    user: &'a str,
    tables: &'a BTreeMap<String, Vec<(String, String)>>,
}

impl Rows<'_> {
    fn of(&self, table: &str) -> Vec<Value> {
        let database = self.database;
        match table {
            "pg_namespace" => SCHEMAS
                .iter()
                .map(|(oid, name)| json!({ "oid": oid, "nspname": name, "nspowner": 10 }))
                .collect(),
            "pg_class" => self.classes(),
            "pg_attribute" | "columns" => self.columns(),
            "pg_type" => types(),
            "pg_database" => vec![json!({
                "oid": 5, "datname": database, "datdba": 10, "encoding": 6,
                "datlocprovider": "c", "datallowconn": true, "datconnlimit": -1,
                "dattablespace": 1663, "datcollate": "C", "datctype": "C",
            })],
            "pg_proc" => FUNCTIONS
                .iter()
                .map(|(oid, name)| json!({ "oid": oid, "proname": name, "pronamespace": 11 }))
                .collect(),
            "pg_settings" => SETTINGS
                .iter()
                .map(|(name, value)| json!({ "name": name, "setting": value }))
                .collect(),
            "pg_roles" => vec![json!({
                "oid": 10, "rolname": self.user, "rolinherit": true, "rolcanlogin": true,
                "rolconnlimit": -1,
            })],
            "pg_am" => vec![json!({ "oid": 2, "amname": "heap", "amtype": "t" })],
            "pg_tablespace" => vec![json!({ "oid": 1663, "spcname": "pg_default" })],
            "schemata" => SCHEMAS
                .iter()
                .map(|(_, name)| json!({ "catalog_name": database, "schema_name": name }))
                .collect(),
            "pg_tables" | "tables" => self.table_rows(),
            _ => Vec::new(),
        }
    }

    fn table_rows(&self) -> Vec<Value> {
        let row = |name: &String| {
            json!({
                "schemaname": "public", "tablename": name, "tableowner": self.user,
                "table_catalog": self.database, "table_schema": "public", "table_name": name,
                "table_type": "BASE TABLE", "is_insertable_into": "NO", "is_typed": "NO",
            })
        };
        self.tables.keys().map(row).collect()
    }

    fn classes(&self) -> Vec<Value> {
        let row = |oid: i64, name: &str, schema: i64, columns: usize| {
            json!({
                "oid": oid, "relname": name, "relnamespace": schema, "relowner": 10, "relam": 2,
                "reltuples": -1, "relpersistence": "p", "relkind": "r", "relnatts": columns,
                "relispopulated": true, "relreplident": "d",
            })
        };
        let own = SYSTEM_TABLES.iter().map(|(oid, name)| row(*oid, name, 11, 0));
        let tables = self.tables.iter().zip(FIRST_TABLE..);
        own.chain(tables.map(|((name, columns), oid)| row(oid, name, 2200, columns.len())))
            .collect()
    }

    fn columns(&self) -> Vec<Value> {
        let mut rows = Vec::new();
        for ((table, columns), oid) in self.tables.iter().zip(FIRST_TABLE..) {
            for ((name, type_name), number) in columns.iter().zip(1..) {
                let (kind, _) = type_of(type_name);
                let named = TYPES.iter().find(|(oid, ..)| *oid == kind);
                let (short, long) = named.map_or(("text", "text"), |one| (one.1, one.2));
                let attribute = json!({
                    "attrelid": oid, "attname": name, "atttypid": kind, "attlen": -1,
                    "attnum": number, "atttypmod": -1, "attidentity": "", "attgenerated": "",
                    "attislocal": true, "attstattarget": -1, "attstorage": "p",
                });
                let column = json!({
                    "table_catalog": self.database, "table_schema": "public", "table_name": table,
                    "column_name": name, "ordinal_position": number, "is_nullable": "YES",
                    "data_type": long, "udt_catalog": self.database, "udt_schema": "pg_catalog",
                    "udt_name": short, "is_identity": "NO", "is_generated": "NEVER",
                    "is_updatable": "NO",
                });
                rows.push(merge_objects(attribute, &column));
            }
        }
        rows
    }
}
