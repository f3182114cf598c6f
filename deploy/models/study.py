"""Instants of stays, the numbers known at each, and what happened after it."""

import hashlib

import numpy

from chart import HOUR, ORDERING, feature
from news2 import news2

FOLDS = 5
YEARS_MIN = 16
NEWS2_HIGH = 7
VITAL_SIGNS = (
    "respiratory-rate",
    "oxygen-saturation",
    "systolic-pressure",
    "diastolic-pressure",
    "heart-rate",
    "body-temperature",
)
# Taken of nearly everybody every day, whatever is suspected.
ROUTINE = ("creatinine", "urea-nitrogen", "white-cells", "platelets", "haemoglobin", "potassium")
# Ordered when somebody suspects something.
ON_SUSPICION = ("lactate", "bilirubin", "arterial-carbon-dioxide", "inspired-oxygen")
# What stands for a feature whose value is the time since the stay began. No model may have it: a
# patient's record does not tell it, and it says when patients fall ill in these data, not who does.
HOURS_OF_STAY = ("hours",)


class Stay:
    """One stay of one patient."""

    def __init__(self, patient, chart, start, end, **known):
        self.patient, self.chart, self.start, self.end = patient, chart, start, end
        self.sex = known.get("sex")
        # When what the source calls the outcome happened, if it did.
        self.event_at = known.get("event_at")

    def instants(self, every):
        """From the first hour on, in steps of so many hours, while the stay lasts."""
        return numpy.arange(self.start + HOUR, self.end + 1, every * HOUR, dtype=numpy.int64)


def definitions(group):
    """The features of a group."""
    if group == "vital-signs":
        found = [("news2",), ("years",)]
        for name in VITAL_SIGNS:
            found += [("last", name, 24), ("change", name, 12)]
        extremes = (("minimum", "systolic-pressure"), ("maximum", "heart-rate"))
        extremes += (("maximum", "respiratory-rate"), ("minimum", "oxygen-saturation"))
        return found + [(kind, name, 24) for kind, name in extremes]
    if group == "routine":
        return [("last", name, 48) for name in ROUTINE]
    if group == "suspicion":
        return [("last", name, 48) for name in ON_SUSPICION]
    if group == "ordering":
        names = ROUTINE + ON_SUSPICION
        return [(kind, name, 48) for name in names for kind in ORDERING]
    if group == "hours":
        return [HOURS_OF_STAY]
    raise SystemExit(f"unknown group of features: {group}")


def column(chart, definition, at, start=None):
    """One feature at each instant; NaN where it is not known."""
    if definition == ("news2",):
        is_child = chart.years is not None and chart.years < YEARS_MIN
        return numpy.full(len(at), numpy.nan) if is_child else news2(chart, at)
    if definition == ("years",):
        return numpy.full(len(at), numpy.nan if chart.years is None else float(chart.years))
    if definition == HOURS_OF_STAY:
        return (at - start) / HOUR
    return feature(chart, *definition, at)


def outcome(stay, at, score, options):
    """1 and 0 for what followed each instant, NaN where that cannot be told or is no forecast."""
    horizon = options.within * HOUR
    if options.outcome == "news2":
        high = at[score >= NEWS2_HIGH]
        after = numpy.searchsorted(high, at, "right")
        upcoming = numpy.append(high, numpy.iinfo(numpy.int64).max)[after]
        happens = upcoming <= at + horizon
        # Already high: nothing to foretell. The end of a stay says nothing of the hours after it.
        unknown = (score >= NEWS2_HIGH) | (~happens & (at + horizon > stay.end))
    else:
        event = numpy.iinfo(numpy.int64).max if stay.event_at is None else stay.event_at
        happens = event - at <= horizon
        unknown = at >= event
    return numpy.where(unknown, numpy.nan, happens.astype(float))


class Table:
    """Rows of instants: features, outcome, score, and to whom each belongs."""

    def __init__(self, stays, wanted, options):
        self.definitions = wanted
        rows, outcomes, scores, owners, people = [], [], [], [], {}
        for stay in stays:
            if stay.chart.years is not None and stay.chart.years < YEARS_MIN:
                continue
            at = stay.instants(options.every)
            score = news2(stay.chart, at)
            happened = outcome(stay, at, score, options)
            kept = ~numpy.isnan(happened) & ~numpy.isnan(score)
            if not kept.any():
                continue
            columns = [column(stay.chart, one, at, stay.start)[kept] for one in wanted]
            rows.append(numpy.column_stack(columns))
            outcomes.append(happened[kept])
            scores.append(score[kept])
            person = people.setdefault(stay.patient, (len(people), stay.sex, stay.chart.years))
            owners.append(numpy.full(int(kept.sum()), person[0]))
        if not rows:
            raise SystemExit("no training data: no prediction time has a score and an outcome")
        self.rows, self.outcomes = numpy.vstack(rows), numpy.concatenate(outcomes)
        self.scores, self.owners = numpy.concatenate(scores), numpy.concatenate(owners)
        self.patients = list(people)
        self.sexes = [sex for _, sex, _ in people.values()]
        self.years = [years for _, _, years in people.values()]
        self.has_event = numpy.zeros(len(people), bool)
        self.has_event[self.owners[self.outcomes == 1]] = True

    def folds(self):
        """The fold of each row. All rows of a patient are in one, and events are spread."""
        digests = [hashlib.sha256(str(one).encode()).hexdigest() for one in self.patients]
        order = sorted(range(len(digests)), key=lambda one: (self.has_event[one], digests[one]))
        fold = numpy.zeros(len(order), int)
        fold[order] = numpy.arange(len(order)) % FOLDS
        return fold[self.owners]
