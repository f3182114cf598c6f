//! Entries for the clinical part of the typed API, and for the audit log.

use super::imaging::new_image;
use crate::matrix::entry::{Entry, Source, get, post};
use crate::matrix::markers::Kind::{Alert, Claim, Finding, Key, Name, Secret, Unfiled};

const COUNTS: &str = "the response has only counts";

pub(super) fn entries() -> Vec<Entry> {
    [patients(), lists(), audit(), quarantine(), changes(), corrections()].concat()
}

fn patients() -> Vec<Entry> {
    let device = |route: &str| get(route).at(&route.replace("{device}", "<monitor>"));
    vec![
        get("/api/v1/patients/{id}").shows(Name),
        get("/api/v1/patients/{id}").at("/api/v1/patients/<mrn>").shows(Key),
        get("/api/v1/patients/{id}/timeline").shows(Secret),
        get("/api/v1/patients/{id}/explain").shows(Finding),
        get("/api/v1/patients/{id}/scores").implies(Key),
        get("/api/v1/patients/{id}/home").implies(Key),
        get("/api/v1/patients/{id}/copy").shows(Secret),
        get("/api/v1/patients/{id}/waiting").implies(Key),
        get("/api/v1/patients/{id}/messages/{digest}").shows(Secret),
        device("/api/v1/devices/{device}").shows(Key),
        device("/api/v1/devices/{device}/strip").shows(Finding),
    ]
}

fn lists() -> Vec<Entry> {
    let north =
        |route: &str| get(route).at(&route.replace("{facility}", "NORTH").replace("{ward}", "W1"));
    let series = north("/api/v1/facilities/{facility}/census-series");
    vec![
        get("/api/v1/patients").shows(Key),
        get("/api/v1/patients/duplicates").shows(Key),
        get("/api/v1/corrections").shows(Key),
        get("/api/v1/overlays").shows_nothing("only earlier releases created overlays"),
        get("/api/v1/alerts").reads(Source::Alerts).shows(Alert),
        get("/api/v1/alerts/watch")
            .query("scores=true")
            .reads(Source::Alerts)
            .until(&["data: "])
            .shows(Alert),
        get("/api/v1/alerts/load").query("facility=NORTH").shows_nothing(COUNTS),
        get("/api/v1/claims/unpaid").shows(Claim),
        get("/api/v1/query").query("q=in_hospital").shows(Key),
        post("/api/v1/query", "{'query':'from devices'}").shows(Key),
        get("/api/v1/query/columns"),
        post("/api/v1/sql", "{'query':'select max(family) from patient'}").shows(Name),
        get("/api/v1/sql/tables"),
        get("/api/v1/day").shows_nothing(COUNTS),
        get("/api/v1/waiting"),
        get("/api/v1/facilities"),
        north("/api/v1/facilities/{facility}/census").shows_nothing(COUNTS),
        series.query("from=<earlier>&to=<now>").shows_nothing(COUNTS),
        north("/api/v1/facilities/{facility}/forecast").shows_nothing(COUNTS),
        north("/api/v1/facilities/{facility}/beds").shows(Key),
        north("/api/v1/facilities/{facility}/wards/{ward}").shows(Key),
        north("/api/v1/facilities/{facility}/call-lists"),
    ]
}

fn audit() -> Vec<Entry> {
    let disclosure = "{'recipient':'A court','why':'A subpoena','what':'A letter'}";
    let principal = get("/api/v1/audit/principals/{principal}");
    let entries = [
        get("/api/v1/audit/verify"),
        get("/api/v1/audit/records").query("user=inspector&limit=200").shows(Key),
        get("/api/v1/audit/records/{shard}/{index}").shows(Key),
        get("/api/v1/audit/patients/{id}").query("limit=50").implies(Key),
        get("/api/v1/audit/patients/{id}/disclosures").implies(Key),
        get("/api/v1/audit/export").query("limit=50"),
        get("/api/v1/audit/inventory"),
        get("/api/v1/audit/processing"),
        get("/api/v1/audit/review"),
        get("/api/v1/audit/emergencies"),
        get("/api/v1/audit/unusual"),
        principal.at("/api/v1/audit/principals/inspector").shows(Key),
        post("/api/v1/audit/patients/{id}/disclosures", disclosure)
            .writes()
            .only(&["auditor", "foreign"]),
        post("/api/v1/audit/review/{emergency}", "{'finding':'justified'}").writes(),
    ];
    entries.map(|entry| entry.reads(Source::AuditLog)).into()
}

fn quarantine() -> Vec<Entry> {
    let repair = "{'edits':[{'place':'MSH-9.2','value':'R98'}]}";
    let entries = [
        get("/api/v1/quarantine"),
        get("/api/v1/quarantine/{item}").query("reason=repair").shows(Unfiled),
        post("/api/v1/quarantine/{item}/try", repair),
        post("/api/v1/quarantine/{item}/discard", "{'reason':'a test'}").writes_to("misfiled"),
        post("/api/v1/quarantine/{item}/replay", "").writes(),
        post("/api/v1/quarantine/{item}/repair", repair).writes(),
        post("/api/v1/quarantine/{item}/alike", "{}").writes(),
    ];
    entries.map(|entry| entry.reads(Source::Quarantine).only(&["operator"])).into()
}

fn changes() -> Vec<Entry> {
    let alert = |action: &str, body: &str| {
        post(&format!("/api/v1/alerts/{{patient}}/{{alert}}/{action}"), body)
            .at(&format!("/api/v1/alerts/<key>/critical-potassium-1/{action}"))
    };
    let device = |action: &str, body: &str| {
        post(&format!("/api/v1/devices/{{device}}/{action}"), body)
            .at(&format!("/api/v1/devices/<monitor>/{action}"))
    };
    let samples = "{'device_time':'<now>','stored_and_forwarded':true,'observations':[\
        {'resourceType':'Observation','status':'final','effectiveDateTime':'<now>',\
        'code':{'coding':[{'system':'http://loinc.org','code':'8867-4'}]},\
        'valueQuantity':{'value':71,'system':'http://unitsofmeasure.org','code':'/min'}}]}";
    let bed = "{'ward':'W9','bed':'B1','status':'cleaning'}";
    let calls = "{'ward':'W9','steps':[{'after_minutes':0,'whom':'Nurse','way':'screen'}]}";
    let entries = [
        post("/api/v1/patients/{id}/oxygen-scale", "{'scale':2}"),
        alert("mute", "{'minutes':5,'reason':'a test'}"),
        alert("unmute", ""),
        alert("call", ""),
        alert("acknowledge", ""),
        alert("resolve", ""),
        device("samples", samples),
        device("interval", "{'seconds':3600}"),
        device("dissociate", "{}"),
        device("associate", "{'patient':'<key>'}"),
        post("/api/v1/facilities/{facility}/beds", bed),
        post("/api/v1/facilities/{facility}/call-lists", calls),
        post("/api/v1/files", &new_image()).header("content-type: application/dicom"),
    ];
    entries.map(Entry::writes).into()
}

fn corrections() -> Vec<Entry> {
    let items = "'patient':'<key>','reason':'a test','items'";
    let moved = format!("{{{items}:['Observation/<result>'],'target':'sparekey'}}");
    let retracted = format!("{{{items}:['Observation/<finding>']}}");
    let split = "{'patient':'<key>','messages':['<digest>'],'reason':'a test'}";
    let retired = "{'retired':'retiredkey'}";
    let entries = [
        post("/api/v1/corrections/move", &moved),
        post("/api/v1/corrections/retract", &retracted),
        post("/api/v1/corrections/split", split).never_succeeds("each record has one person"),
        post("/api/v1/corrections/{correction}/revert", "{'reason':'a test'}"),
        post("/api/v1/patients/{id}/merge", retired),
        post("/api/v1/patients/{id}/unmerge", retired),
        post("/api/v1/patients/duplicates/refuse", "{'patient':'<key>','other':'sparekey'}"),
        post("/api/v1/patients/duplicates/join", "{'patient':'<key>','retired':'retiredkey'}"),
    ];
    let mut entries = Vec::from(entries.map(|entry| entry.writes_to("misfiled")));
    let erase = post("/api/v1/patients/{id}/erase", "").only(&["privacy-officer"]);
    entries.push(erase.writes_to("doomed"));
    entries
}
