//! The configuration file of `medulla serve`, in TOML. Unknown keys are rejected, and every key has
//! a default.

use std::path::PathBuf;
use std::sync::Arc;

use hyper::Uri;
use node_app::cluster::ClusterConfig;
use node_app::{NodeConfig, ProcessingRegister, StoreConfig, UnknownStore};
use node_cli::commands::keys;
use node_cli::failure::Failure;
use node_cli::object_store::ObjectStoreSection;
use node_mqtt::BrokerConfig;
use schema_hl7::charset::Charset;
use schema_hl7::time::SourceZone;
use schema_hl7_to_fhir::Maps;
use schema_types::ids::TenantId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::audit_feed::AuditFeedSection;
use super::cluster::ClusterSection;
use super::imaging::ImagingSection;
use super::lake::LakeSection;
use super::mqtt::MqttSection;
use super::outbound::{self, OutboundSection};
use super::paging::PagingSection;
use super::security::{self, IdentitySection, TlsSection};
use super::subscriptions::SubscriptionsSection;
use super::telemetry::TelemetrySection;
use super::web::WebSection;

/// The complete configuration file. Command-line options override it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ServeConfig {
    /// Data directory; created if it does not exist.
    pub(crate) data: PathBuf,
    /// Storage backend: `embedded` (in the data directory), `tcp://host:port` (a `medulla store`
    /// server), `fdb` or `fdb:/path/of/cluster.file` (FoundationDB).
    pub(crate) store: String,
    /// The root key of an encrypted store: a file, or the URL of a Vault Transit key. All nodes on
    /// one FoundationDB cluster need the same key. If empty, `root.key` in the data directory is
    /// used. With `none`, a new store is created unencrypted.
    pub(crate) root_key: String,
    /// File that holds the Vault token.
    pub(crate) root_key_token: PathBuf,
    /// Organisation whose data this node accepts.
    pub(crate) tenant: String,
    /// Listen address for HL7 v2 over MLLP.
    pub(crate) mllp: String,
    /// Listen address for HTTP: FHIR, `/api/v1`, console, metrics.
    pub(crate) http: String,
    /// URL at which clients reach the node behind a proxy, for example `https://medulla.example`.
    /// If empty, the host of each request is used.
    pub(crate) public_url: String,
    /// Folder of NDJSON files that clients may reference in the FHIR `$import` operation. If empty,
    /// no folder is available.
    pub(crate) import_folder: PathBuf,
    /// Listen address for Cap'n Proto RPC. If empty, RPC is disabled.
    pub(crate) rpc: String,
    /// Number of threads that serve RPC. 0 uses half of the machine's cores.
    pub(crate) rpc_threads: usize,
    /// Development only: no TLS and no authentication, on loopback addresses.
    pub(crate) insecure_dev: bool,
    /// Seconds between writes of signed audit heads to the anchor file next to the store.
    pub(crate) anchor_interval_seconds: u64,
    /// How long the node waits for work in flight when it stops, milliseconds.
    pub(crate) grace_ms: u64,
    /// TLS for clients.
    pub(crate) tls: TlsSection,
    /// Users, clients and policies.
    pub(crate) identity: IdentitySection,
    /// Cluster membership. Without `peer` and `raft`, the node runs standalone.
    pub(crate) cluster: ClusterSection,
    /// Imaging: the image archive and the DICOM systems that send and receive images.
    pub(crate) imaging: ImagingSection,
    /// The data lake: history exported as files for other query engines.
    pub(crate) lake: LakeSection,
    /// The S3-compatible object store for folder settings of the form `s3://bucket/prefix`. The
    /// node contacts only this endpoint, and no credential service.
    pub(crate) object_store: ObjectStoreSection,
    /// Browser apps and proxies.
    pub(crate) web: WebSection,
    /// Site details for the record of processing activities (GDPR article 30).
    pub(crate) register: RegisterSection,
    /// An external audit repository that receives every audit record (IHE ATNA).
    pub(crate) audit_feed: AuditFeedSection,
    /// The site's paging system, which receives alert notifications.
    pub(crate) paging: PagingSection,
    /// Permitted destinations of FHIR subscription notifications.
    pub(crate) subscriptions: SubscriptionsSection,
    /// Request traces.
    pub(crate) telemetry: TelemetrySection,
    /// Actors, shards and timeouts.
    pub(crate) runtime: RuntimeSection,
    /// Ingest gateways: limits and parsing of incoming data.
    pub(crate) ingest: IngestSection,
    /// Systems that receive outbound HL7 v2. Use one table for each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) outbound: Vec<OutboundSection>,
    /// Brokers that deliver device measurements (MQTT 3.1.1). Use one section for each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) mqtt: Vec<MqttSection>,
}

/// The `[register]` section: site details for the record of processing activities (GDPR article
/// 30).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct RegisterSection {
    /// The data controller, who is responsible for the data.
    controller: String,
    /// Contact for questions about the data.
    contact: String,
    /// The retention period for records and the rule that requires it.
    retention: String,
}

/// The `[runtime]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct RuntimeSection {
    /// The node's name, unique in its cluster.
    pub(crate) node: String,
    /// Number of shards: equal ranges of the hash space. Fixed once the data directory exists.
    pub(super) shards: u16,
    /// Maximum number of entities in memory.
    pub(super) resident_entities_max: u64,
    /// Idle time after which an entity is passivated, seconds.
    pub(super) idle_seconds_max: u64,
    /// Maximum number of commands in flight on the node. Further callers receive `Overloaded`.
    pub(super) in_flight_max: usize,
    /// Maximum number of commands in flight per entity.
    pub(super) entity_in_flight_max: u32,
    /// Minimum number of events between two snapshots of an entity.
    pub(super) snapshot_interval_events: u32,
    /// How long a caller waits for a durable result, milliseconds.
    pub(super) deadline_ms: u64,
    /// Interval between checks for due timers, milliseconds.
    pub(super) timer_interval_ms: u64,
}

/// The `[ingest]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct IngestSection {
    /// Maximum size of an HL7 v2 message, bytes.
    pub(super) message_bytes_max: usize,
    /// Maximum size of an HTTP request body, bytes.
    pub(super) body_bytes_max: usize,
    /// Maximum number of open MLLP connections.
    pub(super) mllp_connections_max: usize,
    /// Idle time after which an MLLP connection is closed, seconds.
    pub(super) mllp_idle_seconds_max: u64,
    /// Maximum number of messages per device per minute. Above it, HTTP senders receive
    /// `Overloaded`.
    pub(super) device_messages_per_minute_max: u32,
    /// UTC offset for HL7 timestamps without one, in minutes east of UTC. Used if `time_zone` is
    /// empty.
    pub(super) default_offset_minutes: i16,
    /// Time zone for HL7 timestamps without an offset: an IANA name such as `Europe/Berlin`.
    time_zone: String,
    /// Character set of HL7 messages that declare none and are not UTF-8, as an MSH-18 name such as
    /// `8859/1`. If empty, it is detected from the text.
    character_set: String,
    /// Optional TOML file of HL7 mappings that override the built-in mappings.
    hl7_maps: PathBuf,
    /// Matching score at which two records are treated as the same person, in hundredths of a bit.
    pub(super) duplicates_same: i32,
    /// Matching score at which a pair of records is listed for review.
    pub(super) duplicates_review: i32,
    /// Automatically merges records that reach `duplicates_same`, without manual review.
    duplicates_join: bool,
    /// Stores input that is marked as test data instead of quarantining it. For test systems only.
    accept_test_data: bool,
}

impl Default for ServeConfig {
    fn default() -> Self {
        let node = NodeConfig::new("./medulla-data");
        Self {
            data: node.data,
            store: "embedded".to_owned(),
            root_key: String::new(),
            root_key_token: PathBuf::new(),
            tenant: node.tenant,
            mllp: "127.0.0.1:2575".to_owned(),
            http: "127.0.0.1:8080".to_owned(),
            public_url: String::new(),
            import_folder: PathBuf::new(),
            rpc: String::new(),
            rpc_threads: node.rpc_threads,
            insecure_dev: false,
            anchor_interval_seconds: node.anchor_interval_seconds,
            grace_ms: node.grace_ms,
            tls: TlsSection::default(),
            identity: IdentitySection::default(),
            cluster: ClusterSection::default(),
            imaging: ImagingSection::default(),
            lake: LakeSection::default(),
            object_store: ObjectStoreSection::default(),
            web: WebSection::default(),
            register: RegisterSection::default(),
            audit_feed: AuditFeedSection::default(),
            paging: PagingSection::default(),
            subscriptions: SubscriptionsSection::default(),
            telemetry: TelemetrySection::default(),
            runtime: RuntimeSection::default(),
            ingest: IngestSection::default(),
            outbound: Vec::new(),
            mqtt: Vec::new(),
        }
    }
}

impl Default for RuntimeSection {
    fn default() -> Self {
        let runtime = NodeConfig::new("").runtime;
        Self {
            node: runtime.node,
            shards: runtime.shards,
            resident_entities_max: runtime.resident_entities_max,
            idle_seconds_max: runtime.idle_seconds_max,
            in_flight_max: runtime.in_flight_max,
            entity_in_flight_max: runtime.entity_in_flight_max,
            snapshot_interval_events: runtime.snapshot_interval_events,
            deadline_ms: runtime.deadline_ms,
            timer_interval_ms: runtime.timer_interval_ms,
        }
    }
}

impl Default for IngestSection {
    fn default() -> Self {
        let ingest = NodeConfig::new("").ingest;
        Self {
            message_bytes_max: ingest.message_bytes_max,
            body_bytes_max: ingest.body_bytes_max,
            mllp_connections_max: ingest.mllp_connections_max,
            mllp_idle_seconds_max: ingest.mllp_idle_seconds_max,
            device_messages_per_minute_max: ingest.device_messages_per_minute_max,
            default_offset_minutes: ingest.default_offset_minutes,
            time_zone: ingest.time_zone.map(|zone| zone.to_string()).unwrap_or_default(),
            character_set: ingest.character_set.map_or("", Charset::name).to_owned(),
            hl7_maps: PathBuf::new(),
            duplicates_same: ingest.matching.same,
            duplicates_review: ingest.matching.review,
            duplicates_join: ingest.joins_duplicates,
            accept_test_data: ingest.accepts_test_data,
        }
    }
}

impl IngestSection {
    pub(super) fn zone(&self) -> Result<Option<SourceZone>, Failure> {
        if self.time_zone.is_empty() {
            return Ok(None);
        }
        let wrong =
            "[ingest] time_zone is not a known time zone: use an IANA name such as Europe/Berlin";
        SourceZone::named(&self.time_zone).map(Some).ok_or_else(|| Failure::usage(wrong))
    }

    pub(super) fn charset(&self) -> Result<Option<Charset>, Failure> {
        if self.character_set.is_empty() {
            return Ok(None);
        }
        let wrong = "[ingest] character_set is unknown: use an MSH-18 name such as 8859/1";
        Charset::named(&self.character_set).map(Some).ok_or_else(|| Failure::usage(wrong))
    }

    /// Loads the built-in mappings with the site's overrides applied.
    fn maps(&self) -> Result<Arc<Maps>, Failure> {
        let (file, standard) = (&self.hl7_maps, Maps::standard());
        if file.as_os_str().is_empty() {
            return Ok(standard);
        }
        let wrong = |reason: String| {
            Failure::usage(format!("[ingest] hl7_maps {}: {reason}", file.display()))
        };
        let text =
            std::fs::read_to_string(file).map_err(|error| wrong(error.kind().to_string()))?;
        let maps = standard.with(&text).map_err(|error| wrong(error.to_string()))?;
        Ok(Arc::new(maps))
    }
}

/// Validates the URL advertised to clients and removes any trailing slash.
fn public_url(stated: &str) -> Result<Option<String>, Failure> {
    if stated.is_empty() {
        return Ok(None);
    }
    let uri: Option<Uri> = stated.parse().ok();
    let is_url = uri.is_some_and(|uri| {
        matches!(uri.scheme_str(), Some("http" | "https"))
            && uri.host().is_some_and(|host| !host.is_empty())
            && uri.query().is_none()
    });
    let wrong = "public_url must be the URL at which clients reach the node, for example \
        https://medulla.example";
    let url = stated.trim_end_matches('/');
    let url = url.strip_suffix("/fhir").unwrap_or(url);
    if is_url { Ok(Some(url.to_owned())) } else { Err(Failure::usage(wrong)) }
}

impl ServeConfig {
    #[cfg(test)]
    fn parse(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error| error.to_string())
    }

    /// Serialises the configuration as TOML.
    pub(crate) fn render(&self) -> Result<String, Failure> {
        toml::to_string(self).map_err(|error| Failure::failed(error.to_string()))
    }

    /// Returns the store and cluster configuration.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if values conflict or a file cannot be read.
    pub(super) fn sections(&self) -> Result<(StoreConfig, Option<ClusterConfig>), Failure> {
        let store: StoreConfig =
            self.store.parse().map_err(|error: UnknownStore| Failure::usage(error.to_string()))?;
        let cluster = self.cluster.config()?;
        if cluster.is_some() && store == StoreConfig::Embedded {
            let message = "nodes of a cluster need a shared store: --store tcp://host:port";
            return Err(Failure::usage(message));
        }
        Ok((store, cluster))
    }

    /// Returns the configuration of the MQTT brokers.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if values conflict or a file cannot be read.
    pub(super) fn brokers(&self) -> Result<Vec<BrokerConfig>, Failure> {
        let (node, is_dev) = (&self.runtime.node, self.insecure_dev);
        self.mqtt.iter().map(|broker| broker.config(node, is_dev)).collect()
    }

    /// Converts the file's settings to the node's configuration.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if values conflict.
    pub(crate) fn node(self) -> Result<NodeConfig, Failure> {
        let sections = self.sections()?;
        let brokers = self.brokers()?;
        let tenant = TenantId::new(self.tenant.as_str());
        let security = match self.insecure_dev || self.tls.certificate.is_empty() {
            true => None,
            false => Some(security::config(&self.tls, &self.identity, &self.data, tenant)?),
        };
        let token = (!self.root_key_token.as_os_str().is_empty()).then_some(&*self.root_key_token);
        let named = (!self.root_key.is_empty()).then_some(&*self.root_key);
        let root_key = match named {
            Some("none") => None,
            _ => Some(keys::root(named, token, &self.data)?),
        };
        let mut config = NodeConfig::new(self.data);
        config.root_key = root_key;
        config.brokers = brokers;
        config.security = security;
        config.reads_habits = true;
        config.audit_feed = self.audit_feed.config(self.insecure_dev)?;
        config.imaging = Some(self.imaging.config()?);
        config.object_store = self.object_store.config(self.insecure_dev)?;
        config.lake = self.lake.config(self.insecure_dev)?;
        config.dormant_lake = config.lake.is_none().then_some(self.lake.settings()?);
        config.paging = self.paging.config(self.insecure_dev)?;
        (config.ingest.hooks, config.hooks_tls) = self.subscriptions.config()?;
        (config.ingest.receivers, config.receivers_tls) = outbound::config(&self.outbound)?;
        (config.store, config.cluster) = sections;
        let trusted_audit_keys = self.cluster.audit_keys()?;
        let RegisterSection { controller, contact, retention } = self.register;
        config.register = ProcessingRegister { controller, contact, retention };
        config.tenant = self.tenant;
        config.mllp = Some(self.mllp);
        config.http = Some(self.http);
        config.public_url = public_url(&self.public_url)?;
        let has_folder = !self.import_folder.as_os_str().is_empty();
        config.import_folder = has_folder.then_some(self.import_folder);
        (config.browser_apps, config.trusted_proxies) = self.web.config()?;
        config.rpc = (!self.rpc.is_empty()).then_some(self.rpc);
        config.rpc_threads = self.rpc_threads;
        config.anchor_interval_seconds = self.anchor_interval_seconds;
        config.grace_ms = self.grace_ms;
        let runtime = &mut config.runtime;
        runtime.node = self.runtime.node;
        runtime.shards = self.runtime.shards;
        runtime.trusted_audit_keys = trusted_audit_keys;
        runtime.resident_entities_max = self.runtime.resident_entities_max;
        runtime.idle_seconds_max = self.runtime.idle_seconds_max;
        runtime.in_flight_max = self.runtime.in_flight_max;
        runtime.entity_in_flight_max = self.runtime.entity_in_flight_max;
        runtime.snapshot_interval_events = self.runtime.snapshot_interval_events;
        runtime.deadline_ms = self.runtime.deadline_ms;
        runtime.timer_interval_ms = self.runtime.timer_interval_ms;
        let ingest = &mut config.ingest;
        ingest.message_bytes_max = self.ingest.message_bytes_max;
        ingest.body_bytes_max = self.ingest.body_bytes_max;
        ingest.mllp_connections_max = self.ingest.mllp_connections_max;
        ingest.mllp_idle_seconds_max = self.ingest.mllp_idle_seconds_max;
        ingest.device_messages_per_minute_max = self.ingest.device_messages_per_minute_max;
        ingest.default_offset_minutes = self.ingest.default_offset_minutes;
        ingest.time_zone = self.ingest.zone()?;
        ingest.character_set = self.ingest.charset()?;
        ingest.hl7_maps = self.ingest.maps()?;
        ingest.matching.same = self.ingest.duplicates_same;
        ingest.matching.review = self.ingest.duplicates_review;
        ingest.joins_duplicates = self.ingest.duplicates_join;
        ingest.accepts_test_data = self.ingest.accept_test_data;
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dumped_configuration_round_trips() {
        let config = ServeConfig::default();
        let text = config.render().unwrap();
        assert_eq!(ServeConfig::parse(&text).unwrap(), config);
        assert_eq!(ServeConfig::parse("").unwrap(), config, "every key has a default");
    }

    #[test]
    fn unknown_keys_are_rejected_and_known_keys_are_applied() {
        for text in ["colour = 1", "[runtime]\nshard = 1", "http = 1", "["] {
            assert!(ServeConfig::parse(text).is_err(), "{text}");
        }
        let addresses = "http = \"127.0.0.1:1\"\nrpc = \"127.0.0.1:2\"\n";
        let text = format!("{addresses}[runtime]\nshards = 4\n[ingest]\nbody_bytes_max = 9");
        let node = ServeConfig::parse(&text).unwrap().node().unwrap();
        assert_eq!(node.http.as_deref(), Some("127.0.0.1:1"));
        assert_eq!(node.rpc.as_deref(), Some("127.0.0.1:2"));
        assert_eq!(ServeConfig::default().node().unwrap().rpc, None, "RPC is opt-in");
        assert_eq!((node.runtime.shards, node.ingest.body_bytes_max), (4, 9));
    }

    #[test]
    fn public_url_must_be_a_valid_url() {
        let with_url = |url: &str| {
            ServeConfig::parse(&format!("public_url = {url:?}"))
                .unwrap()
                .node()
                .map(|it| it.public_url)
        };
        for url in ["https://m.example", "https://m.example/", "https://m.example/fhir/"] {
            assert_eq!(with_url(url).unwrap().as_deref(), Some("https://m.example"), "{url}");
        }
        assert_eq!(with_url("").unwrap(), None);
        for wrong in ["m.example", "ftp://m.example", "https://", "https://m.example/?a=b"] {
            assert!(with_url(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn time_zone_and_character_set_must_be_known_names() {
        let node = |text: &str| ServeConfig::parse(&format!("[ingest]\n{text}")).unwrap().node();
        let site = node("time_zone = \"Europe/Berlin\"\ncharacter_set = \"8859/1\"").unwrap();
        assert_eq!(Some(site.ingest.zone()), SourceZone::named("Europe/Berlin"));
        assert_eq!(site.ingest.character_set, Charset::named("8859/1"));
        let fixed = node("default_offset_minutes = 60").unwrap();
        assert_eq!(fixed.ingest.zone(), SourceZone::fixed(60));
        for (text, key) in
            [("time_zone = \"Berlin\"", "time_zone"), ("character_set = \"x\"", "character_set")]
        {
            let error = format!("{:?}", node(text).unwrap_err());
            assert!(error.contains(key), "{error}");
        }
    }
    #[test]
    fn invalid_site_mapping_is_rejected_with_its_line_number() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("site.toml");
        let node = |map: &str| {
            std::fs::write(&file, map).unwrap();
            let text = format!("[ingest]\nhl7_maps = {:?}", file.display().to_string());
            ServeConfig::parse(&text).unwrap().node()
        };
        let order = "[resource.order.elements]\n";
        assert!(node(&format!("{order}description = false")).is_ok());
        let error = format!("{:?}", node(&format!("{order}code = 'OBR4'")).unwrap_err());
        assert!(error.contains("line 2") && error.contains("OBR4"), "{error}");
    }
}
