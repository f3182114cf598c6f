#!/usr/bin/env python3
"""Reads a lake with DuckDB, delta-rs and Polars, and compares what they count with the live node.

    check.py LAKE URL

All tables are read at the versions that `lake_snapshot` names together. Needs deltalake, duckdb and
polars. Nothing may be written to the node meanwhile.
"""

import json
import pathlib
import sys
import time
import urllib.request

import deltalake
import duckdb
import polars


def live(url, resource_type):
    """How many resources of a type the node finds."""
    request = urllib.request.Request(f"{url}/fhir/{resource_type}?_summary=count")
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.load(answer)["total"]


def snapshot(lake):
    """Folders and versions of all tables that belong together, the newest ones."""
    rows = polars.read_delta(str(lake / "about" / "lake_snapshot"))
    newest = rows.filter(polars.col("version") == rows["version"].max())
    return {row["table"]: row for row in newest.iter_rows(named=True)}


def counts(lake, row, column):
    """Different values of a column, as each engine counts them."""
    folder, version = str(lake / row["folder"]), row["delta_version"]
    table = deltalake.DeltaTable(folder, version=version)
    files = table.file_uris()
    query = f"select count(distinct {column}) as found from "
    asked = deltalake.QueryBuilder().register("rows", table)
    by_delta = asked.execute(query + "rows").read_all()
    by_duckdb = duckdb.execute(query + "read_parquet(?)", [files]).fetchall() if files else [(0,)]
    return {
        "delta-rs": by_delta["found"][0].as_py(),
        "Polars": polars.read_delta(folder, version=version)[column].n_unique(),
        "DuckDB": by_duckdb[0][0],
    }


def main():
    lake, url = pathlib.Path(sys.argv[1]), sys.argv[2].rstrip("/")
    compared = [
        ("patient", "patient_key", "Patient"),
        ("encounter", "encounter_key", "Encounter"),
        ("observation", "observation_id", "Observation"),
        ("view_condition", "id", "Condition"),
        ("view_procedure", "id", "Procedure"),
        ("view_medication_request", "id", "MedicationRequest"),
    ]
    deadline = time.monotonic() + 30
    while True:
        tables = snapshot(lake)
        wrong = []
        for name, column, resource_type in compared:
            expected = live(url, resource_type)
            found = counts(lake, tables[name], column) if tables[name]["rows"] else {}
            if any(count != expected for count in found.values()) or (expected and not found):
                wrong.append(f"{name}: {found}, and {expected} {resource_type} in the node")
            else:
                print(f"{name:<24} {expected:>8} in all of them")
        if not wrong:
            break
        if time.monotonic() > deadline:
            sys.exit("the lake differs from the node:\n" + "\n".join(wrong))
        # The last batch may still be on its way.
        time.sleep(2)
    print("the lake agrees with the node")


if __name__ == "__main__":
    main()
