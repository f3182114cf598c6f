"""Computes which official example every official search parameter of FHIR R4 returns.

It shares nothing with the product: it reads the definitions and examples of the official package,
follows the FHIRPath of each parameter with the types of the structure definitions, and compares by
the text of https://hl7.org/fhir/R4/search.html. `search.txt` beside it is what it writes:

    Type<TAB>ids of the examples, separated by commas
    <TAB>query<TAB>which of them it returns, as a hexadecimal number, the first id being bit 0

Usage: python3 search.py FOLDER_OF_THE_UNPACKED_PACKAGE > search.txt
"""

import datetime
import functools
import re
import sys
import unicodedata
from decimal import Decimal

from definitions import Expression, Package

# Examples of a type that are looked at; the standard's own definitions are thousands.
EXAMPLES_MAX = 40
# Queries of one parameter besides `:missing`.
QUERIES_MAX = 3
# Extensions that the expressions call by another name than their definitions.
MISNAMED = {
    "StructureDefinition/patient-extensions-Patient-mothersMaidenName": (
        "StructureDefinition/patient-mothersMaidenName"
    ),
}
MICRO = datetime.timedelta(microseconds=1)
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
EVER = 10**20


def plain(text):
    """Without case, accents and punctuation."""
    text = unicodedata.normalize("NFKD", text.casefold())
    text = "".join(c for c in text if not unicodedata.combining(c) and c not in "'\u2019`")
    return " ".join("".join(c if c.isalnum() else " " for c in text).split())


def period(text):
    """First moment and the one behind the last that a date covers, in microseconds since 1970."""
    match = re.fullmatch(
        r"(\d{4})(?:-(\d\d)(?:-(\d\d)"
        r"(?:T(\d\d):(\d\d)(?::(\d\d)(?:\.(\d+))?)?(Z|[+-]\d\d:\d\d)?)?)?)?",
        text,
    )
    if not match:
        return None
    year, month, day, hour, minute, second, fraction, zone = match.groups()
    begin = datetime.datetime(
        int(year), int(month or 1), int(day or 1), tzinfo=datetime.timezone.utc
    )
    if month is None:
        end = begin.replace(year=begin.year + 1)
    elif day is None:
        end = (begin + datetime.timedelta(days=32)).replace(day=1)
    elif hour is None:
        end = begin + datetime.timedelta(days=1)
    else:
        begin += datetime.timedelta(
            hours=int(hour), minutes=int(minute), seconds=int(second or 0)
        )
        micros = int(((fraction or "") + "000000")[:6])
        begin += datetime.timedelta(microseconds=micros)
        if zone and zone != "Z":
            ahead = datetime.timedelta(hours=int(zone[1:3]), minutes=int(zone[4:]))
            begin += -ahead if zone[0] == "+" else ahead
        lasts = 60_000_000 if second is None else 10 ** (6 - min(len(fraction or ""), 6))
        end = begin + datetime.timedelta(microseconds=lasts)
    return (begin - EPOCH) // MICRO, (end - EPOCH) // MICRO


def dates(kind, value):
    if kind in ("date", "dateTime", "instant"):
        found = period(value)
        return [found + (value,)] if found else []
    if kind == "Period" and ("start" in value or "end" in value):
        begin = period(value["start"])[0] if "start" in value else -EVER
        end = period(value["end"])[1] if "end" in value else EVER
        return [(begin, end, value.get("start") or value["end"])]
    if kind == "Timing":
        inner = [one for event in value.get("event", []) for one in dates("dateTime", event)]
        inner += dates("Period", value.get("repeat", {}).get("boundsPeriod", {}))
        if inner:
            return [(min(one[0] for one in inner), max(one[1] for one in inner), inner[0][2])]
    return []


def written(text):
    """A value with its separators escaped."""
    return re.sub(r"([\\,|$])", r"\\\1", text)


def numbers(kind, value):
    """Least and greatest number, the one to write, and the unit."""
    if kind in ("integer", "decimal", "positiveInt", "unsignedInt"):
        return [(Decimal(value), Decimal(value), value, ("", "", ""))]
    if kind == "Range":
        ends = [value.get(name, {}).get("value") for name in ("low", "high")]
        if ends == [None, None]:
            return []
        unit = value.get("low") or value.get("high")
        low = -EVER if ends[0] is None else Decimal(ends[0])
        high = EVER if ends[1] is None else Decimal(ends[1])
        return [(low, high, ends[0] if ends[0] is not None else ends[1], units(unit))]
    if kind == "Money" and "value" in value:
        currency = value.get("currency", "")
        unit = ("urn:iso:std:iso:4217", currency, currency)
        return [(Decimal(value["value"]), Decimal(value["value"]), value["value"], unit)]
    if kind == "SampledData":
        factor, zero = Decimal(value.get("factor", 1)), Decimal(value["origin"]["value"])
        samples = [one for one in value.get("data", "").split() if one not in ("E", "U", "L")]
        points = [zero + factor * Decimal(one) for one in samples]
        return [(min(points), max(points), min(points), units(value["origin"]))] if points else []
    if isinstance(value, dict) and "value" in value:
        number = Decimal(value["value"])
        comparator = value.get("comparator", "")
        low = -EVER if comparator.startswith("<") else number
        high = EVER if comparator.startswith(">") else number
        return [(low, high, value["value"], units(value))]
    return []


def units(quantity):
    return tuple(quantity.get(name, "") for name in ("system", "code", "unit"))


def tokens(kind, value):
    """System and code; a third item says that case does not count."""
    if kind == "CodeableConcept":
        return [one for coding in value.get("coding", []) for one in tokens("Coding", coding)]
    if kind == "Coding":
        return [(value.get("system", ""), value["code"], False)] if "code" in value else []
    if kind == "Identifier":
        return [(value.get("system", ""), value["value"], False)] if "value" in value else []
    if kind == "ContactPoint":
        return [(None, value["value"], True)] if "value" in value else []
    if kind == "boolean":
        return [(None, "true" if value else "false", False)]
    return [] if isinstance(value, dict) else [(None, str(value), kind == "string")]


def texts(kind, value):
    """The texts of an element, and whether their later words count as beginnings too."""
    if kind == "HumanName":
        parts = [value.get(name, []) for name in ("text", "family", "given", "prefix", "suffix")]
    elif kind == "Address":
        names = ("text", "line", "city", "district", "state", "postalCode", "country")
        parts = [value.get(name, []) for name in names]
    else:
        parts = [value]
    found = []
    for part in parts:
        found += [
            (one, kind == "HumanName") for one in (part if isinstance(part, list) else [part])
        ]
    return [one for one in found if isinstance(one[0], str)]


def references(kind, value):
    """A relative reference, or an address with its version."""
    if kind in ("canonical", "uri", "url"):
        return [tuple((value + "|").split("|")[:2])]
    if kind == "Reference":
        return [(value["reference"].split("/_history/")[0], "")] if "reference" in value else []
    if isinstance(value, dict) and "resourceType" in value and "id" in value:
        return [(f"{value['resourceType']}/{value['id']}", "")]
    return []


def is_there(kind, node):
    """Whether an element has a value that a client could ask for in some way."""
    name, value = node
    if kind == "token" and name == "CodeableConcept":
        codings = value.get("coding", [])
        return "text" in value or any("code" in one or "display" in one for one in codings)
    if kind == "token" and name == "Identifier":
        return any(part in value for part in ("system", "value", "type"))
    if kind == "reference" and name == "Reference":
        return "reference" in value or "identifier" in value
    return bool(found(kind, [node]))


def found(kind, nodes):
    """What a parameter of a kind finds in elements."""
    read = {
        "token": tokens,
        "string": texts,
        "date": dates,
        "number": numbers,
        "quantity": numbers,
        "reference": references,
    }.get(kind, lambda _, value: [value] if isinstance(value, str) else [])
    return [one for node in nodes for one in read(*node)]


def queries(kind, one):
    """What a client writes to find a value."""
    if kind == "token":
        system, code, _ = one
        full = [f"{written(system)}|{written(code)}"] if system is not None else []
        return [written(code)] + full
    if kind == "string":
        text, is_name = one
        words = plain(text).split()
        return [written(text)] + ([words[-1]] if is_name and words else []) if words else []
    if kind == "date":
        text = one[2]
        return [text, text[:4], "ge" + text, "lt" + text, "sa" + text[:7], "eb" + text]
    if kind in ("number", "quantity"):
        _, _, number, (system, code, unit) = one
        # Beyond what a decimal of the product holds; such numbers are in no real record.
        if abs(Decimal(number).adjusted()) > 27:
            return []
        full = [f"{number}|{system}|{code}"] if system and code else []
        named = [f"{number}||{written(unit)}"] if unit else []
        return [str(number), f"gt{number}", f"le{number}"] + full + named
    if kind == "reference":
        address, version = one
        if address.startswith("#"):
            return []
        return [written(address)] + ([f"{written(address)}|{version}"] if version else [])
    return [written(one)]


def unwritten(text, separator):
    """Splits at a separator that is not escaped."""
    return re.split(r"(?<!\\)" + re.escape(separator), text)


def is_met(kind, query, one):
    """Whether a value is what a query asks for."""
    raw = lambda text: re.sub(r"\\(.)", r"\1", text)
    if kind == "token":
        parts = [raw(part) for part in unwritten(query, "|")]
        system, code, is_folded = one
        same = parts[-1].lower() == code.lower() if is_folded else parts[-1] == code
        return same and (len(parts) == 1 or parts[0] == (system or ""))
    if kind == "string":
        text, is_name = one
        text, asked = plain(text), plain(raw(query))
        return text.startswith(asked) or is_name and " " + asked in text
    if kind == "date":
        begin, end, _ = one
        prefix, date = re.fullmatch(r"([a-z]{2})?(.*)", query).groups()
        low, high = period(date)
        inside = low <= begin and end <= high
        return {
            None: inside,
            "ge": inside or end > high,
            "lt": begin < low,
            "sa": begin >= high,
            "eb": end <= low,
        }[prefix]
    if kind in ("number", "quantity"):
        return is_number(query, one)
    if kind == "reference":
        parts = [raw(part) for part in unwritten(query, "|")]
        return parts[0] == one[0] and (len(parts) == 1 or parts[1] == one[1])
    return raw(query) in (one, one.split("|")[0])


def is_number(query, one):
    low, high, _, (system, code, unit) = one
    parts = query.split("|")
    prefix, text = re.fullmatch(r"([a-z]{2})?(.*)", parts[0]).groups()
    number = Decimal(text)
    if len(parts) == 3 and parts[1] and (parts[1], parts[2]) != (system, code):
        return False
    if len(parts) == 3 and not parts[1] and re.sub(r"\\(.)", r"\1", parts[2]) not in (code, unit):
        return False
    if prefix:
        return high > number if prefix == "gt" else low <= number
    half = Decimal(1).scaleb(number.as_tuple().exponent) / 2
    return number - half <= low and (high < number + half or low < high <= number + half)


def selected(results):
    """Few queries that tell the most: with the fewest and the most matches, and between."""
    matched = [item for item in results.items() if item[1]]
    ranked = sorted(matched, key=lambda item: (item[1].bit_count(), item[0]))
    if len(ranked) <= QUERIES_MAX:
        return ranked
    return [ranked[0], ranked[len(ranked) // 2], ranked[-1]]


def nodes_of(package, search, kind, resource):
    node = (kind, resource)
    text = search["expression"]
    for wrong, right in MISNAMED.items():
        text = text.replace(wrong, right)
    nodes = Expression(package, text, node).of([node])
    # An extension is found by its value.
    nodes = [
        inner
        for one in nodes
        for inner in (package.children(one, "value") if one[0] == "Extension" else [one])
    ]
    # A resource within another is only meant if it is one that the parameter refers to.
    is_meant = lambda one: (
        "resourceType" not in one or one["resourceType"] in search.get("target", [])
    )
    if search["type"] != "reference":
        return nodes
    return [one for one in nodes if not isinstance(one[1], dict) or is_meant(one[1])]


def values_of(package, search, kind, resource):
    node = (kind, resource)
    nodes = nodes_of(package, search, kind, resource)
    if search["type"] != "composite":
        return found(search["type"], nodes)
    groups = []
    for inner in nodes:
        parts = []
        for component in search["component"]:
            part = package.searches[component["definition"]]["type"]
            at = Expression(package, component["expression"], node).of([inner])
            parts.append((part, found(part, at)))
        if all(values for _, values in parts):
            groups.append(parts)
    return groups


def composite_queries(group):
    return [
        "$".join(
            queries(part, values[0])[0] for part, values in group if queries(part, values[0])
        )
    ]


def is_composite(query, group):
    texts = unwritten(query, "$")
    pairs = zip(texts, group)
    return len(texts) == len(group) and all(
        any(is_met(part, text, value) for value in values) for text, (part, values) in pairs
    )


def answers(package, search, kind, examples):
    """Queries of a parameter, each with a bit for every example that it returns."""
    is_group = search["type"] == "composite"
    ask = composite_queries if is_group else functools.partial(queries, search["type"])
    meets = is_composite if is_group else functools.partial(is_met, search["type"])
    values = [values_of(package, search, kind, example) for example in examples]
    results = {}
    for query in sorted({query for some in values for one in some for query in ask(one)}):
        if query and len(query) < 120 and not re.search(r"[\n\t]", query):
            found_by = [any(meets(query, one) for one in some) for some in values]
            results[f"={query}"] = sum(is_found << at for at, is_found in enumerate(found_by))
    missing = 0
    for at, example in enumerate(examples):
        nodes = nodes_of(package, search, kind, example)
        missing |= (not any(is_there(search["type"], node) for node in nodes)) << at
    return ([] if is_group else [(":missing=true", missing)]) + selected(results)


def main():
    package = Package(sys.argv[1])
    for kind in sorted(package.examples):
        examples = sorted(package.examples[kind].items())[:EXAMPLES_MAX]
        print(f"{kind}\t{','.join(name for name, _ in examples)}")
        searches = dict(package.parameters.get("Resource", {}))
        searches.update(package.parameters.get("DomainResource", {}))
        searches.update(package.parameters.get(kind, {}))
        for code, search in sorted(searches.items()):
            if "expression" in search and search["type"] != "special":
                of_type = [example for _, example in examples]
                for query, result in answers(package, search, kind, of_type):
                    print(f"\t{code}{query}\t{result:x}")


main()
