"""Stays from the hospital's own lake: a folder with one folder of Parquet files per table.

Where a table has a Delta log, only the files that it lists count: others were replaced, perhaps
because somebody's data were erased. These columns are read:

    observation  patient_key, effective_at, code, value, unit
    stay         patient_key, unit, start_at, end_at
    patient      patient_key, birth_date, sex           (may be missing)
    fact_alert   patient_key, name, start_at            (for `--outcome alert:NAME`)
"""

import hashlib
import json
import pathlib
import urllib.parse

import duckdb
import numpy
import pyarrow
import pyarrow.parquet

from chart import Chart, by_code, measures
from study import Stay

DAYS_PER_YEAR = 365.2425
MICROS_PER_DAY = 86_400_000_000


def commits(log):
    """The actions of a Delta log: those of the newest checkpoint, then of each later commit."""
    version = -1
    pointer = log / "_last_checkpoint"
    if pointer.exists():
        stated = json.loads(pointer.read_text(encoding="utf-8"))
        version = stated["version"]
        if stated.get("parts"):
            raise SystemExit(f"{log}: multi-part checkpoints are not supported")
        path = log / f"{version:020}.checkpoint.parquet"
        yield from pyarrow.parquet.read_table(path).to_pylist()
    for path in sorted(log.glob("*.json")):
        if path.stem.isdigit() and int(path.stem) > version:
            yield from map(json.loads, path.read_text(encoding="utf-8").splitlines())


def files(folder, table):
    """The Parquet files that make up a table today."""
    place = pathlib.Path(folder) / table
    log = place / "_delta_log"
    if not log.is_dir():
        return sorted(str(path) for path in place.rglob("*.parquet"))
    live = {}
    for action in commits(log):
        added, removed = action.get("add"), action.get("remove")
        if added and added.get("deletionVector"):
            raise SystemExit(f"{log}: deletion vectors are not supported")
        if added:
            live[urllib.parse.unquote(added["path"])] = True
        if removed:
            live.pop(urllib.parse.unquote(removed["path"]), None)
    return sorted(str(place / path) for path in live)


class Lake:
    """The tables of a folder, and one hash of all files that were read."""

    def __init__(self, folder):
        self.folder, self.hash = folder, hashlib.sha256()
        self.engine = duckdb.connect()
        # One thread, so that rows that are equal in order come in the same order again.
        self.engine.execute("SET threads TO 1; SET TimeZone TO 'UTC'")

    def has(self, table):
        """Whether there is such a table, with files."""
        return bool(files(self.folder, table))

    def table(self, name):
        """Makes a table known to queries by its name."""
        found = files(self.folder, name)
        if not found:
            raise SystemExit(f"{self.folder}: no Parquet files of the table {name}")
        for path in found:
            with open(path, "rb") as file:
                content = hashlib.file_digest(file, "sha256").hexdigest()
            relative = pathlib.Path(path).relative_to(self.folder).as_posix()
            self.hash.update(f"{relative} {content}\n".encode())
        read = self.engine.read_parquet(found, union_by_name=True)
        read.create_view(name)

    def columns(self, query):
        """The answer as one array a column."""
        return self.engine.execute(query).fetchnumpy()


def observations(lake):
    """Series by patient and measure, and what was left out."""
    names = list(measures())
    known = [(code, names.index(one.name), one.unit) for code, one in by_code().items()]
    codes, places, units = map(list, zip(*known))
    mapping = pyarrow.table({"code": codes, "measure": places, "own_unit": units})
    lake.engine.register("known", mapping)
    lake.table("observation")
    # A coded value such as a level of consciousness needs no unit.
    fits = "(unit = own_unit OR (coalesce(unit, '') = '' AND own_unit LIKE '{%'))"
    joined = "observation JOIN known USING (code)"
    odd = f"SELECT code, unit, count(*) n FROM {joined} WHERE value IS NOT NULL AND NOT {fits}"
    left = lake.engine.execute(f"{odd} GROUP BY ALL ORDER BY ALL").fetchall()
    notes = [f"{n} values of {code} in `{unit}` were left out" for code, unit, n in left]
    found = lake.columns(
        f"SELECT patient_key::VARCHAR AS patient, measure, epoch_us(effective_at) AS moment,"
        f" value::DOUBLE AS value FROM {joined} WHERE value IS NOT NULL AND {fits}"
        " ORDER BY patient, measure, moment, value"
    )
    patients, order = found["patient"], found["measure"]
    starts = numpy.flatnonzero(
        numpy.append(True, (patients[1:] != patients[:-1]) | (order[1:] != order[:-1]))
    )
    series = {}
    for begin, end in zip(starts, numpy.append(starts[1:], len(patients))):
        times, values = found["moment"][begin:end], found["value"][begin:end]
        series.setdefault(patients[begin], []).append((names[order[begin]], times, values))
    return series, notes


def people(lake):
    """Birth in microseconds and sex by patient."""
    if not lake.has("patient"):
        return {}
    lake.table("patient")
    query = (
        "SELECT patient_key::VARCHAR, epoch_us(birth_date::TIMESTAMP), sex FROM patient ORDER BY 1"
    )
    return {key: (birth, sex) for key, birth, sex in lake.engine.execute(query).fetchall()}


def events(lake, outcome):
    """When what is to be foretold happened, by patient."""
    kind, _, name = outcome.partition(":")
    if kind == "news2":
        return {}
    if kind == "unit":
        query = "SELECT patient_key::VARCHAR, epoch_us(start_at) FROM stay WHERE unit = $1"
    elif kind == "alert":
        lake.table("fact_alert")
        query = "SELECT patient_key::VARCHAR, epoch_us(start_at) FROM fact_alert WHERE name = $1"
    else:
        raise SystemExit(f"{outcome}: expected news2, unit:NAME or alert:NAME")
    found = {}
    for patient, at in lake.engine.execute(query + " ORDER BY ALL", [name]).fetchall():
        found.setdefault(patient, []).append(at)
    if not found:
        raise SystemExit(f"{outcome}: the outcome does not occur in the data")
    return found


def stays(folder, options):
    """Every stay in a unit with its patient's values."""
    lake = Lake(folder)
    series, notes = observations(lake)
    known = people(lake)
    lake.table("stay")
    happened = events(lake, options.outcome)
    target = options.outcome.removeprefix("unit:") if ":" in options.outcome else None
    newest = max(times[-1] for rows in series.values() for _, times, _ in rows)
    query = (
        "SELECT patient_key::VARCHAR, unit, epoch_us(start_at), epoch_us(end_at) FROM stay"
        " ORDER BY ALL"
    )
    found = []
    for patient, unit, start, end in lake.engine.execute(query).fetchall():
        if patient not in series or unit == target:
            continue
        birth, sex = known.get(patient, (None, None))
        years = None if birth is None else int((start - birth) / MICROS_PER_DAY / DAYS_PER_YEAR)
        chart = Chart([], years)
        for name, times, values in series[patient]:
            chart.put(name, times, values)
        after = [at for at in happened.get(patient, []) if at > start]
        event_at = min(after, default=None)
        end = newest if end is None else end
        found.append(Stay(patient, chart, start, end, sex=sex, event_at=event_at))
    return found, lake.hash.hexdigest(), notes
