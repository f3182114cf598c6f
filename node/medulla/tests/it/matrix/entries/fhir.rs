//! Entries for the FHIR interface.

use crate::matrix::entry::{Entry, Source, get, http, post};
use crate::matrix::markers::Kind::{
    Binary, Claim, Device, Document, Key, Lab, Mrn, Name, Secret, Stay,
};

/// A new result for the patient.
const OBSERVATION: &str = "{'resourceType':'Observation','id':'new-<number>',\
    'status':'final','code':{'text':'Note'},'subject':{'reference':'Patient/<key>'},\
    'effectiveDateTime':'<now>','valueString':'written by <caller>'}";
const PATCH: &str = "[{'op':'replace','path':'/status','value':'amended'}]";
/// The client waits for the job, and fetches its result and its files.
const ASYNC: &str = "prefer: respond-async";
const JOB: &str = "a job is recorded when it runs, not when its result is fetched";

pub(super) fn entries() -> Vec<Entry> {
    [reads(), searches(), operations(), terminology(), jobs(), subscriptions(), writes()].concat()
}

fn reads() -> Vec<Entry> {
    let read = |path: &str| get("/fhir/{type}/{id}").at(&format!("/fhir/{path}"));
    let version = get("/fhir/{type}/{id}/_history/{version}");
    let batch = "{'resourceType':'Bundle','type':'batch','entry':[\
        {'request':{'method':'GET','url':'Patient/<key>'}},\
        {'request':{'method':'GET','url':'Observation?patient=<key>'}}]}";
    vec![
        get("/fhir/metadata"),
        get("/fhir/.well-known/smart-configuration"),
        read("Patient/<key>").shows(Name),
        read("Observation/labelled-<number>").shows(Secret),
        read("Binary/file-<number>").shows(Binary),
        read("Bundle/letter-<number>").shows(Document),
        read("Person/person-<number>").shows(Name),
        read("Device/implant-<number>").shows(Device),
        read("Group/shared").shows(Key),
        version.at("/fhir/Patient/<key>/_history/1?_format=xml").shows(Name),
        get("/fhir/{type}/{id}/_history")
            .at("/fhir/Device/implant-<number>/_history")
            .shows(Device),
        get("/fhir/{type}/_history").at("/fhir/Observation/_history").shows(Secret),
        get("/fhir/_history").query("_count=30").shows(Key),
        post("/fhir", batch).shows(Name),
    ]
}

fn searches() -> Vec<Entry> {
    let search = |query: &str| get("/fhir/{type}").at(&format!("/fhir/{query}"));
    let by_post = post("/fhir/{type}/_search", "code=600-7").form();
    vec![
        search("Patient?_revinclude=Claim:patient").shows(Claim),
        search("Observation?code=600-7&_include=Observation:subject").shows(Secret),
        search("Claim").header(ASYNC).shows(Claim),
        search("Encounter?patient.identifier=<mrn>").shows(Stay),
        search("AuditEvent?_count=20").reads(Source::AuditLog).shows(Key),
        by_post.at("/fhir/Observation/_search").shows(Lab),
        get("/fhir").query("_type=Device,Person").shows(Device),
        get("/fhir/").query("_type=Bundle").shows(Document),
        post("/fhir/_search", "_type=DocumentReference").form().shows(Document),
        get("/fhir/{type}/{id}/{inner}").at("/fhir/Patient/<key>/Observation").shows(Secret),
    ]
}

fn operations() -> Vec<Entry> {
    let of = |route: &str, id: &str| get(route).at(&route.replace("{id}", id));
    let graphql = get("/fhir/{type}/{id}/$graphql").at("/fhir/Patient/<key>/$graphql");
    let validate = get("/fhir/{type}/{id}/$validate").at("/fhir/Patient/<key>/$validate");
    let candidate = "{'resourceType':'Parameters','parameter':[{'name':'resource','resource':\
        {'resourceType':'Patient','name':[{'family':'<name>','given':['Ines']}],\
        'birthDate':'1961-05-04','gender':'female'}}]}";
    let json = "content-type: application/json";
    let pairs = [
        get("/fhir/Patient/$everything").query("_type=Patient,Coverage").shows(Claim),
        get("/fhir/Patient/{id}/$everything").shows(Secret),
        of("/fhir/Encounter/{id}/$everything", "<stay>").shows(Key),
        get("/fhir/Composition/$document").query("id=<document>").shows(Name),
        of("/fhir/Composition/{id}/$document", "<document>").shows(Name),
        get("/fhir/Observation/$lastn").query("patient=<key>&category=laboratory").shows(Lab),
    ];
    let mut entries = Vec::from(pairs.map(Entry::and_post).as_flattened());
    entries.extend([
        get("/fhir/$graphql").query("query=%7BPatientList%7Bname%7Bfamily%7D%7D%7D").shows(Name),
        post("/fhir/$graphql", "{'query':'{ObservationList{valueString}}'}")
            .header(json)
            .shows(Secret),
        graphql.clone().query("query=%7Bname%7Bfamily%7D%7D").shows(Name),
        graphql.body("{'query':'{name{family}}'}").header(json).shows(Name).and_post()[1].clone(),
        post("/fhir/Patient/$match", candidate).shows(Mrn),
        post("/fhir/{type}/$validate", OBSERVATION).at("/fhir/Observation/$validate"),
        validate.clone(),
        validate.body("{'resourceType':'Patient','id':'<key>'}").and_post()[1].clone(),
    ]);
    entries
}

fn terminology() -> Vec<Entry> {
    let operations = [
        ("ValueSet", "expand", "url=urn:example:set"),
        ("ValueSet", "validate-code", "url=urn:example:set&system=urn:example:codes&code=a"),
        ("CodeSystem", "validate-code", "url=urn:example:codes&code=a"),
        ("CodeSystem", "lookup", "system=urn:example:codes&code=a"),
        ("CodeSystem", "subsumes", "system=urn:example:codes&codeA=a&codeB=a"),
        ("ConceptMap", "translate", "url=urn:example:map&system=urn:example:codes&code=a"),
    ];
    let entries = operations.into_iter().flat_map(|(on, name, query)| {
        let of_one = get(&format!("/fhir/{on}/{{id}}/${name}"));
        // Drop the first query parameter, because the path now identifies the resource.
        let rest = query.split_once('&').unwrap_or_default().1;
        let of_one = of_one.at(&format!("/fhir/{on}/shared/${name}?{rest}"));
        [get(&format!("/fhir/{on}/${name}")).query(query), of_one].map(Entry::and_post)
    });
    entries.flatten().collect()
}

/// Entries for the existing exports and asynchronous responses. The caller named `labelled` started
/// them, so only that caller may access them.
fn jobs() -> Vec<Entry> {
    let of = |method: &str, route: &str, id: &str| {
        http(method, route).at(&route.replace("{id}", id)).only(&["labelled"])
    };
    let file = get("/fhir/$export-file/{id}/{file}").at("/fhir/$export-file/<export>/<file>");
    let kick_offs = [
        get("/fhir/$export"),
        get("/fhir/Patient/$export"),
        get("/fhir/Group/{id}/$export").at("/fhir/Group/shared/$export"),
    ];
    let kick_offs = kick_offs
        .map(|entry| entry.query("_type=Observation").header(ASYNC).shows(Secret).and_post());
    let mut entries = vec![
        of("GET", "/fhir/_later/{id}", "<later>").shows(Name).audited_earlier(JOB),
        of("GET", "/fhir/$export-status/{id}", "<export>"),
        file.only(&["labelled"]).shows(Name).audited_earlier(JOB),
        of("GET", "/fhir/$import-status/{id}", "<import>"),
        of("DELETE", "/fhir/_later/{id}", "<later>").writes(),
        of("DELETE", "/fhir/$export-status/{id}", "<export>").writes(),
        of("DELETE", "/fhir/$import-status/{id}", "<import>").writes(),
    ];
    entries.extend_from_slice(kick_offs.as_flattened());
    entries
}

/// Each caller uses its own subscription, if it is allowed to have one.
fn subscriptions() -> Vec<Entry> {
    let own = |route: &str| get(route).at(&route.replace("{id}", "<subscription>"));
    let socket = get("/fhir/websocket").body("bind-with-token <binding>").header(
        "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
         sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==",
    );
    let pairs = [
        get("/fhir/Subscription/$status"),
        get("/fhir/Subscription/$get-ws-binding-token").query("id=<subscription>"),
        own("/fhir/Subscription/{id}/$status"),
        own("/fhir/Subscription/{id}/$get-ws-binding-token"),
        own("/fhir/Subscription/{id}/$events").shows(Secret),
    ];
    let mut entries = Vec::from(pairs.map(Entry::and_post).as_flattened());
    entries.push(socket.until(&["valueString\":\"zq", "error", "OperationOutcome"]).shows(Secret));
    entries
}

fn writes() -> Vec<Entry> {
    let one = |method: &str, path: &str| http(method, "/fhir/{type}/{id}").at(path);
    let some = |method: &str, query: &str| http(method, "/fhir/{type}").at(query);
    let patch =
        |entry: Entry| entry.header("content-type: application/json-patch+json").body(PATCH);
    let transaction = format!(
        "{{'resourceType':'Bundle','type':'transaction','entry':[{{'resource':{OBSERVATION},\
         'request':{{'method':'POST','url':'Observation'}}}}]}}"
    );
    let merge = "{'resourceType':'Parameters','parameter':[\
        {'name':'source-patient','valueReference':{'reference':'Patient/retiredkey'}},\
        {'name':'target-patient','valueReference':{'reference':'Patient/<key>'}}]}";
    let consent = "{'resourceType':'Consent','id':'consent-<number>','status':'inactive',\
        'scope':{'text':'Privacy'},'category':[{'text':'Privacy'}],'policyRule':{'text':'None'},\
        'patient':{'reference':'Patient/<key>'}}";
    let event = "{'resourceType':'Parameters','parameter':[{'name':'event','valueCode':'join'},\
        {'name':'at','valueDateTime':'<now>'}]}";
    let attend = post("/fhir/Encounter/{id}/$attend", event);
    let entries = [
        post("/fhir", &transaction),
        post("/fhir/", &transaction.replace("transaction", "batch")),
        post("/fhir/$import", OBSERVATION).header("content-type: application/fhir+ndjson"),
        some("POST", "/fhir/Observation").body(OBSERVATION),
        one("PUT", "/fhir/Observation/new-<number>").body(OBSERVATION),
        one("PUT", "/fhir/Consent/consent-<number>").body(consent),
        some("PUT", "/fhir/Observation?_id=new-<number>").body(OBSERVATION),
        patch(one("PATCH", "/fhir/Observation/<result>")),
        patch(some("PATCH", "/fhir/Observation?_id=<result>")),
        one("DELETE", "/fhir/Binary/file-<number>"),
        one("DELETE", "/fhir/Device/implant-<number>"),
        some("DELETE", "/fhir/Immunization?patient=<key>"),
        attend.at("/fhir/Encounter/video-<number>/$attend"),
        post("/fhir/Patient/$merge", merge),
        post("/fhir/Patient/$unmerge", merge),
    ];
    entries.map(Entry::writes).into()
}
