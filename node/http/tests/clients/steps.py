"""Public FHIR clients do their ordinary work against a node, unchanged.

Needs `pip install fhirclient fhirpy fhir.resources requests`, and a node without sign-in:
    medulla serve --insecure-dev --data /tmp/steps --http 127.0.0.1:8080
    python steps.py http://127.0.0.1:8080/fhir

Prints a line for each step and ends with 1 when one failed. All people are invented.
"""

import sys
import uuid
from concurrent.futures import ThreadPoolExecutor

import requests
from fhir.resources.R4B.bundle import Bundle
from fhir.resources.R4B.patient import Patient as PatientModel
from fhirclient import client as smart
from fhirclient.models import observation as smart_observation
from fhirclient.models import patient as smart_patient
from fhirpy import SyncFHIRClient
from fhirpy.base.exceptions import MultipleResourcesFound, ResourceNotFound

SYSTEM = "urn:steps"
STEPS = []


def step(function):
    STEPS.append(function)
    return function


def number():
    return uuid.uuid4().hex[:12]


def person(value, family="Canary"):
    return {
        "resourceType": "Patient",
        "identifier": [{"system": SYSTEM, "value": value}],
        "name": [{"family": family, "given": ["Ada"]}],
        "gender": "female",
        "birthDate": "1961-05-04",
    }


def pulse(patient, value=72):
    return {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"system": "http://loinc.org", "code": "8867-4"}]},
        "subject": {"reference": f"Patient/{patient}"},
        "effectiveDateTime": "2026-01-31T08:00:00Z",
        "valueQuantity": {"value": value, "unit": "/min", "system": "http://unitsofmeasure.org",
                          "code": "/min"},
    }


# fhirclient


@step
def fhirclient_creates_reads_updates_and_deletes(base):
    server = smart.FHIRClient(settings={"app_id": "steps", "api_base": base}).server
    server.prepare()
    assert server.capabilityStatement.fhirVersion == "4.0.1"
    created = smart_patient.Patient(person(number())).create(server)
    read = smart_patient.Patient.read(created["id"], server)
    assert read.name[0].family == "Canary"
    read.gender = "other"
    assert read.update(server)["gender"] == "other"
    read.delete(server)
    assert requests.get(f"{base}/Patient/{created['id']}", timeout=10).status_code == 410


@step
def fhirclient_searches(base):
    server = smart.FHIRClient(settings={"app_id": "steps", "api_base": base}).server
    value = number()
    created = smart_patient.Patient(person(value)).create(server)
    smart_observation.Observation(pulse(created["id"])).create(server)
    found = smart_patient.Patient.where({"identifier": f"{SYSTEM}|{value}"})
    assert [one.id for one in found.perform_resources(server)] == [created["id"]]
    struct = {"subject": f"Patient/{created['id']}", "code": "http://loinc.org|8867-4"}
    results = smart_observation.Observation.where(struct).perform_resources(server)
    assert [one.valueQuantity.value for one in results] == [72]


# fhirpy


@step
def fhirpy_saves_refreshes_and_deletes(base):
    client = SyncFHIRClient(base)
    patient = client.resource("Patient", **person(number()))
    patient.save()
    patient["gender"] = "other"
    patient.save()
    again = client.reference("Patient", patient.id).to_resource()
    assert again["gender"] == "other" and again["meta"]["versionId"] == "2"
    patient.delete()
    try:
        client.reference("Patient", patient.id).to_resource()
    except ResourceNotFound:
        return
    raise AssertionError("the deleted patient was found")


@step
def fhirpy_patches(base):
    client = SyncFHIRClient(base)
    patient = client.resource("Patient", **person(number()))
    patient.save()
    patient.patch(gender="male")
    assert client.get("Patient", patient.id)["gender"] == "male"
    patient["birthDate"] = "1961-05-05"
    patient.save(fields=["birthDate"])
    read = client.get("Patient", patient.id)
    assert (read["birthDate"], read["gender"]) == ("1961-05-05", "male")


@step
def fhirpy_gets_or_creates(base):
    client = SyncFHIRClient(base)
    value = number()
    search = client.resources("Patient").search(identifier=f"{SYSTEM}|{value}")
    first, is_first_new = search.get_or_create(client.resource("Patient", **person(value)))
    second, is_second_new = search.get_or_create(client.resource("Patient", **person(value)))
    assert (first.id, is_first_new, is_second_new) == (second.id, True, False)


@step
def fhirpy_updates_patches_and_deletes_on_a_condition(base):
    client = SyncFHIRClient(base)
    value = number()
    search = client.resources("Patient").search(identifier=f"{SYSTEM}|{value}")
    created, is_new = search.update(client.resource("Patient", **person(value)))
    updated, is_new_again = search.update(client.resource("Patient", **person(value, "Other")))
    assert (created.id, is_new, is_new_again) == (updated.id, True, False)
    assert search.patch(gender="other")["gender"] == "other"
    client.resource("Patient", **person(value, "Twin")).save()
    try:
        search.update(client.resource("Patient", **person(value)))
        raise AssertionError("two were updated")
    except MultipleResourcesFound:
        pass
    client.delete("Patient", created.id)
    search.delete()
    assert search.fetch() == []


@step
def fhirpy_searches_in_pages(base):
    client = SyncFHIRClient(base)
    family = f"Pages{number()}"
    names = set()
    for _ in range(7):
        patient = client.resource("Patient", **person(number(), family))
        patient.save()
        names.add(patient.id)
    found = client.resources("Patient").search(family=family).limit(3).fetch_all()
    assert {one.id for one in found} == names and len(found) == 7
    assert client.resources("Patient").search(family=family).count() == 7
    newest = client.resources("Patient").search(family=family).sort("-_lastUpdated").first()
    assert newest.id == patient.id


@step
def fhirpy_searches_across_patients(base):
    client = SyncFHIRClient(base)
    patient = client.resource("Patient", **person(number()))
    patient.save()
    client.resource("Observation", **pulse(patient.id, 73)).save()
    search = client.resources("Observation").search(code="http://loinc.org|8867-4")
    assert search.limit(1).fetch()
    search = client.resources("Observation").search(patient=patient.id)
    found = search.include("Observation", "subject").fetch_raw()
    kinds = {entry["resource"]["resourceType"] for entry in found["entry"]}
    assert kinds == {"Observation", "Patient"}


# fhir.resources


@step
def models_of_fhir_resources_read_what_is_served(base):
    sent = PatientModel.model_validate(person(number()))
    headers, body = {"Content-Type": "application/fhir+json"}, sent.model_dump_json()
    answer = requests.post(f"{base}/Patient", data=body, headers=headers, timeout=10)
    assert answer.status_code == 201, answer.text
    read = PatientModel.model_validate(answer.json())
    assert read.name[0].family == "Canary"
    history = requests.get(f"{base}/Patient/{read.id}/_history", timeout=10)
    assert Bundle.model_validate(history.json()).type == "history"
    headers = {"Accept": "application/fhir+xml"}
    xml = requests.get(f"{base}/Patient/{read.id}", headers=headers, timeout=10)
    assert xml.headers["Content-Type"] == "application/fhir+xml"


# requests


@step
def versions_are_kept_and_guarded(base):
    created = requests.post(f"{base}/Patient", json=person(number()), timeout=10)
    url, tag = f"{base}/Patient/{created.json()['id']}", created.headers["ETag"]
    body = {**created.json(), "gender": "other"}
    assert requests.put(url, json=body, headers={"If-Match": tag}, timeout=10).status_code == 200
    assert requests.put(url, json=body, headers={"If-Match": tag}, timeout=10).status_code == 412
    assert requests.get(url, headers={"If-None-Match": 'W/"2"'}, timeout=10).status_code == 304
    assert requests.get(f"{url}/_history/1", timeout=10).json()["gender"] == "female"
    requests.delete(url, timeout=10)
    entries = requests.get(f"{url}/_history", timeout=10).json()["entry"]
    assert [one["request"]["method"] for one in entries] == ["DELETE", "PUT", "POST"]


@step
def patches_of_both_languages(base):
    created = requests.post(f"{base}/Patient", json=person(number()), timeout=10).json()
    url = f"{base}/Patient/{created['id']}"
    operations = [{"op": "replace", "path": "/gender", "value": "other"}]
    kind = {"Content-Type": "application/json-patch+json"}
    patched = requests.patch(url, json=operations, headers=kind, timeout=10)
    assert patched.json()["gender"] == "other"
    parts = [("type", "valueCode", "delete"), ("path", "valueString", "Patient.birthDate")]
    parts = [{"name": name, member: value} for name, member, value in parts]
    parameters = {"resourceType": "Parameters", "parameter": [{"name": "operation", "part": parts}]}
    kind = {"Content-Type": "application/fhir+json"}
    assert "birthDate" not in requests.patch(url, json=parameters, headers=kind, timeout=10).json()


@step
def eight_callers_with_one_condition_make_one_patient(base):
    value = number()
    url = f"{base}/Patient?identifier={SYSTEM}|{value}"
    with ThreadPoolExecutor(8) as pool:
        updates = [pool.submit(requests.put, url, json=person(value), timeout=30) for _ in range(8)]
        answers = [update.result() for update in updates]
    assert sorted(answer.status_code for answer in answers) == [200] * 7 + [201]
    assert requests.get(url, timeout=10).json()["total"] == 1


@step
def a_transaction_is_one_commit(base):
    value, urn = number(), f"urn:uuid:{uuid.uuid4()}"
    entries = [
        {"fullUrl": urn, "resource": person(value),
         "request": {"method": "POST", "url": "Patient"}},
        {"resource": {**pulse("x"), "subject": {"reference": urn}},
         "request": {"method": "POST", "url": "Observation"}},
    ]
    bundle = {"resourceType": "Bundle", "type": "transaction", "entry": entries}
    answer = requests.post(base, json=bundle, timeout=10)
    assert [one["response"]["status"][:3] for one in answer.json()["entry"]] == ["201", "201"]


def main():
    base, failed = sys.argv[1].rstrip("/"), 0
    for function in STEPS:
        name = function.__name__.replace("_", " ")
        try:
            function(base)
            print(f"ok      {name}")
        except Exception as error:  # noqa: BLE001: every failure is a line of the report
            failed += 1
            print(f"FAILED  {name}: {type(error).__name__} {str(error)[:300]}")
    print(f"{len(STEPS) - failed} of {len(STEPS)} steps work")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
