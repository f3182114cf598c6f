//! Indexes from a name to the resources in patient records that use it.

use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;

use crate::gateway::Gateway;
use crate::limits::PAGE_ITEMS_MAX;

/// One such index.
#[derive(Clone, Copy)]
pub(super) struct Referrers(pub(super) &'static str);

impl Referrers {
    /// The row ends with the patient, and is therefore under her key.
    pub(super) fn row(self, name: &str, (record, key): (&EntityId, &ResourceKey)) -> Mutation {
        let row = keys::index(self.0, record.tenant().as_str()).text(name);
        let row = row.text(&key.resource_type).text(&key.id);
        let row = row.unsigned(u64::from(record.kind().number())).text(record.key());
        Mutation::set(row.finish(), Vec::new())
    }

    /// The resources of which some version uses a name, or any name, with their records.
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
