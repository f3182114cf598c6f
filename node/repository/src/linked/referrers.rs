//! Reverse indexes from a name (a Binary id, patient key or identifier value) to the resources in
//! patient records that use it.

use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use node_gateway::context::Gateway;
use node_gateway::limits::PAGE_ITEMS_MAX;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;

/// A reverse index, identified by its index name.
#[derive(Clone, Copy)]
pub(super) struct Referrers(pub(super) &'static str);

impl Referrers {
    /// Builds an index row. Its key ends with the patient, so the row is encrypted with the
    /// patient's key.
    pub(super) fn row(self, name: &str, record: &EntityId, key: &ResourceKey) -> Mutation {
        let row = keys::index(self.0, record.tenant().as_str()).text(name);
        let row = row.text(&key.resource_type).text(&key.id);
        let row = row.unsigned(u64::from(record.kind().number())).text(record.key());
        Mutation::set(row.finish(), Vec::new())
    }

    /// Returns the resources, with their records, that use `name` in any version. If `name` is
    /// `None`, returns all indexed resources.
    pub(super) async fn of(
        self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
        name: Option<&str>,
    ) -> Result<Vec<(EntityId, ResourceKey)>, SubmitError> {
        let damaged = |_| SubmitError::Damaged { place: "index of references".to_owned() };
        let tenant = gateway.tenant.as_str();
        let all = keys::index(self.0, tenant).finish();
        let prefix = match name {
            Some(name) => keys::index(self.0, tenant).text(name).finish(),
            None => all.clone(),
        };
        let mut next = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE_ITEMS_MAX));
        let mut found = Vec::new();
        while let Some(query) = next {
            let page = snapshot.range(query.clone()).await?;
            next = query.after(&page);
            for (row, _) in &page.items {
                let mut reader = TupleReader::new(&row[all.len()..]);
                reader.text().map_err(damaged)?;
                let resource_type = reader.text().map_err(damaged)?;
                let key = ResourceKey { resource_type, id: reader.text().map_err(damaged)? };
                reader.unsigned().map_err(damaged)?;
                found.push((gateway.patient(&reader.text().map_err(damaged)?), key));
            }
        }
        Ok(found)
    }
}
