"""Where stays come from: the hospital's own lake, and two public sets of intensive care records."""

import csv
import hashlib
import io
import pathlib
import tarfile

import lake
from chart import HOUR, Chart
from study import Stay

# Columns of the Computing in Cardiology Challenge 2019, where they are measures of the product.
SEPSIS_2019 = {
    "HR": "heart-rate",
    "O2Sat": "oxygen-saturation",
    "Temp": "body-temperature",
    "SBP": "systolic-pressure",
    "MAP": "mean-pressure",
    "DBP": "diastolic-pressure",
    "Resp": "respiratory-rate",
    "FiO2": "inspired-oxygen",
    "PaCO2": "arterial-carbon-dioxide",
    "BUN": "urea-nitrogen",
    "Creatinine": "creatinine",
    "Glucose": "glucose",
    "Lactate": "lactate",
    "Potassium": "potassium",
    "Bilirubin_total": "bilirubin",
    "Hgb": "haemoglobin",
    "WBC": "white-cells",
    "Platelets": "platelets",
}
# The same of the challenge of 2012. Invasive pressures first: of one instant the later row counts.
MORTALITY_2012 = {
    "SysABP": "systolic-pressure",
    "DiasABP": "diastolic-pressure",
    "NISysABP": "systolic-pressure",
    "NIDiasABP": "diastolic-pressure",
    "HR": "heart-rate",
    "RespRate": "respiratory-rate",
    "Temp": "body-temperature",
    "SaO2": "oxygen-saturation",
    "FiO2": "inspired-oxygen",
    "GCS": "glasgow-coma-scale",
    "PaCO2": "arterial-carbon-dioxide",
    "PaO2": "arterial-oxygen",
    "BUN": "urea-nitrogen",
    "Creatinine": "creatinine",
    "Glucose": "glucose",
    "K": "potassium",
    "Na": "sodium",
    "Lactate": "lactate",
    "Bilirubin": "bilirubin",
    "Albumin": "albumin",
    "WBC": "white-cells",
    "Platelets": "platelets",
}
SEPSIS_2019_SOURCE = """The data is part of set B of the PhysioNet/Computing in Cardiology Challenge
2019: hourly intensive care records from one hospital system in the United States. The licence is CC
BY 4.0 (doi:10.13026/v64v-d857). The sepsis labels come from the data set. They follow Sepsis-3 and
are derived from orders for cultures and antibiotics and a rise in the SOFA score, so staff already
suspected an infection in every labelled case. The records contain no level of consciousness and
seldom state whether oxygen was given, so NEWS2 is lower here than it would be at the bedside."""
MORTALITY_2012_SOURCE = """The data is part of set A of the PhysioNet/Computing in Cardiology
Challenge 2012: the first 48 hours of intensive care in one hospital in the United States. The
licence is ODC-By 1.0 (challenge-2012, version 1.0.0). The outcome label, death in hospital, comes
from the data set and has no timestamp. The records contain no ACVPU level of consciousness and few
oxygen saturation values, so NEWS2 is lower here than it would be at the bedside."""
# The challenge sets its label so many hours before the onset of sepsis.
LABEL_AHEAD_HOURS = 6
RECORD_HOURS = 48
# A fraction of inspired oxygen is stated as 0.5 or as 50.
FRACTION_MAX = 1.0


def digest(files):
    """One hash of the names and bytes of all files."""
    whole = hashlib.sha256()
    for name, content in sorted(files.items()):
        whole.update(f"{name} {hashlib.sha256(content).hexdigest()}\n".encode())
    return whole.hexdigest()


def files_of(path, ending):
    """Name and bytes of the records in a folder, or in the archives that lie in it."""
    path = pathlib.Path(path)
    found = {}
    for one in sorted([path] if path.is_file() else path.iterdir()):
        if one.name.endswith((".tar.gz", ".tgz")):
            with tarfile.open(one) as archive:
                for member in archive:
                    if member.isfile() and member.name.endswith(ending):
                        name = pathlib.PurePosixPath(member.name).name
                        found[name] = archive.extractfile(member).read()
        elif one.name.endswith(ending):
            found[one.name] = one.read_bytes()
    if not found:
        raise SystemExit(f"{path}: no file ends with {ending}")
    return found


def number(text):
    """A value, or nothing."""
    return None if text in ("", "NaN", "NA") else float(text)


def percent(name, value):
    """Fractions of oxygen as the product holds them."""
    return value * 100 if name == "inspired-oxygen" and value <= FRACTION_MAX else value


def sepsis2019(path, _options):
    """Hourly rows of one patient a file; the outcome is the onset of sepsis."""
    files = files_of(path, ".psv")
    stays = []
    for file, content in sorted(files.items()):
        rows = list(csv.DictReader(io.StringIO(content.decode("utf-8-sig")), delimiter="|"))
        values, labelled = [], None
        for row in rows:
            at = int(float(row["ICULOS"])) * HOUR
            if row["SepsisLabel"] == "1" and labelled is None:
                labelled = at
            for column, name in SEPSIS_2019.items():
                value = number(row[column])
                if value is not None:
                    values.append((name, at, percent(name, value)))
        onset = None if labelled is None else labelled + LABEL_AHEAD_HOURS * HOUR
        known = {"sex": {"0": "female", "1": "male"}.get(rows[0]["Gender"]), "event_at": onset}
        chart = Chart(values, int(float(rows[0]["Age"])))
        end = int(float(rows[-1]["ICULOS"])) * HOUR
        stays.append(Stay(file.removesuffix(".psv"), chart, 0, end, **known))
    return stays, digest(files), [], SEPSIS_2019_SOURCE


def mortality2012(path, _options):
    """The first 48 hours of one patient a file; the outcome is death in hospital."""
    files = files_of(path, ".txt")
    outcomes = {name: text for name, text in files_of(path, ".csv").items() if "Outcomes" in name}
    died = {}
    for text in outcomes.values():
        for row in csv.DictReader(io.StringIO(text.decode("utf-8-sig"))):
            died[row["RecordID"]] = row["In-hospital_death"] == "1"
    stays = []
    for file, content in sorted(files.items()):
        patient = file.removesuffix(".txt")
        if patient not in died:
            continue
        values, person = [], {}
        rows = list(csv.DictReader(io.StringIO(content.decode("utf-8-sig"))))
        for parameter, name in [(None, None), *MORTALITY_2012.items()]:
            for row in rows:
                value = number(row["Value"])
                if parameter is None:
                    person.setdefault(row["Parameter"], value)
                elif row["Parameter"] == parameter and value is not None:
                    hours, minutes = row["Time"].split(":")
                    at = (int(hours) * 60 + int(minutes)) * HOUR // 60
                    values.append((name, at, percent(name, value)))
        # Nobody says when they died: after the record, some time.
        event_at = (RECORD_HOURS + 1) * HOUR if died[patient] else None
        sex = {0.0: "female", 1.0: "male"}.get(person.get("Gender"))
        chart = Chart(values, int(person["Age"]))
        end = RECORD_HOURS * HOUR
        stays.append(Stay(patient, chart, 0, end, sex=sex, event_at=event_at))
    return stays, digest(files | outcomes), [], MORTALITY_2012_SOURCE


def own(path, options):
    """The lake of the hospital."""
    return *lake.stays(path, options), "The hospital's own lake."


def describe(options):
    """What is foretold, in words."""
    kind, _, name = options.outcome.partition(":")
    labels = {"sepsis2019": "onset of sepsis", "mortality2012": "death in hospital"}
    words = {
        "news2": "NEWS2 reaches 7",
        "unit": f"a stay in {name} begins",
        "alert": f"the alert {name} opens",
        "labels": labels.get(options.source),
    }
    if words.get(kind) is None:
        raise SystemExit(f"{options.outcome} is not an outcome of {options.source}")
    return words[kind]


def describe_horizon(options):
    """Returns the period in which the outcome is predicted to occur, for the model card."""
    # This data set has no time of death, so its label covers the whole hospital stay.
    if (options.source, options.outcome) == ("mortality2012", "labels"):
        return f"at any time in the stay, predicted from the first {RECORD_HOURS} hours"
    return f"within {options.within} hours"


SOURCES = {"lake": own, "sepsis2019": sepsis2019, "mortality2012": mortality2012}
