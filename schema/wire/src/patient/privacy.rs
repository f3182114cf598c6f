//! Conversions of access marks: security labels and consent.

use schema_types::clinical::ResourceKey;
use schema_types::privacy::{AccessMarks, ConsentDecision, Provision};
use schema_types::time::Timestamp;

use crate::common::{
    list_length, mirrored_enum, put_list, read_list, read_text, read_texts, write_texts,
};
use crate::error::WireError;
use crate::privacy_capnp as wire;

mirrored_enum!(strict stance, read_stance, ConsentDecision, wire::Stance, "stance",
    [Unstated, Deny, Permit]);

/// Writes a resource key with its security labels and consent rules, used both as event content and
/// as an entry of `PatientState::marks`.
pub(super) fn write_marks(
    mut builder: wire::marks::Builder<'_>,
    (key, marks): (&ResourceKey, &AccessMarks),
) {
    builder.set_resource_type(key.resource_type.as_str());
    builder.set_id(key.id.as_str());
    if !marks.labels.is_empty() {
        let labels = builder.reborrow().init_labels(list_length(marks.labels.len()));
        write_texts(labels, &marks.labels);
    }
    if let Some(consent) = &marks.consent {
        write_provision(builder.init_consent(), consent);
    }
}

pub(super) fn read_marks(
    reader: wire::marks::Reader<'_>,
) -> Result<(ResourceKey, AccessMarks), WireError> {
    let key = ResourceKey {
        resource_type: read_text(reader.get_resource_type())?,
        id: read_text(reader.get_id())?,
    };
    let consent =
        reader.has_consent().then(|| read_provision(reader.get_consent()?)).transpose()?;
    Ok((key, AccessMarks { labels: read_texts(reader.get_labels()?)?, consent }))
}

fn write_provision(mut builder: wire::provision::Builder<'_>, provision: &Provision) {
    builder.set_stance(stance(provision.stance));
    builder.set_from_unix_micros(provision.from.unix_micros());
    builder.set_until_unix_micros(provision.until.unix_micros());
    macro_rules! put {
        ($init:ident, $texts:expr) => {
            if !$texts.is_empty() {
                write_texts(builder.reborrow().$init(list_length($texts.len())), $texts);
            }
        };
    }
    put!(init_actors, &provision.actors);
    put!(init_purposes, &provision.purposes);
    put!(init_labels, &provision.labels);
    put!(init_resource_types, &provision.resource_types);
    put_list!(builder.init_exceptions, &provision.exceptions, write_provision);
}

fn read_provision(reader: wire::provision::Reader<'_>) -> Result<Provision, WireError> {
    Ok(Provision {
        stance: read_stance(reader.get_stance())?,
        from: Timestamp::from_unix_micros(reader.get_from_unix_micros()),
        until: Timestamp::from_unix_micros(reader.get_until_unix_micros()),
        actors: read_texts(reader.get_actors()?)?,
        purposes: read_texts(reader.get_purposes()?)?,
        labels: read_texts(reader.get_labels()?)?,
        resource_types: read_texts(reader.get_resource_types()?)?,
        exceptions: read_list(reader.get_exceptions(), read_provision)?,
    })
}
