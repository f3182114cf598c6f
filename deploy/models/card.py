"""The card of a model: what it was tried on, what came out, and what it may not be used for."""

import textwrap

import numpy

import judge

# Of patients with the outcome: figures of fewer mislead, and may tell who they are.
GROUP_EVENTS_MIN = 10
AGES = ((16, 49), (50, 64), (65, 79), (80, 200))
# The input and its description, for features that have no time window.
PLAIN_FEATURES = {
    "news2": ("NEWS2", "score at the time of the prediction"),
    "years": ("patient's age", "age in years"),
    "hours": ("length of stay", "hours since the stay began"),
}
WINDOW_FEATURES = {
    "last": "latest value",
    "change": "latest minus earliest value",
    "minimum": "lowest value",
    "maximum": "highest value",
    "age": "time since the latest measurement",
    "count": "number of measurements",
}
NOT_FOR = """The model must not be used to make decisions about a patient, to raise alarms, or to
prioritise patients. The results do not apply to patients who are younger than 16 or pregnant, or to
other hospitals, wards or years. A low predicted probability is not a reason to observe a patient
less often: NEWS2 and its observation intervals still apply. If staff act on the predictions, these
figures become invalid, because their interventions prevent the predicted outcome."""


def figure(value, span):
    """A number with its interval."""
    if numpy.isnan(value):
        return "-"
    if numpy.isnan(span[0]):
        return f"{value:.2f}"
    return f"{value:.2f} [{span[0]:.2f}, {span[1]:.2f}]"


def comparison(result):
    """The areas of all forecasts."""
    lines = ["| predictor | AUROC | difference from NEWS2 |", "|---|---|---|"]
    for name, found in result.items():
        gain = "" if name == "NEWS2" else figure(found["gain"], found["gain_interval"])
        lines.append(f"| {name} | {figure(found['area'], found['interval'])} | {gain} |")
    return lines


def groups(data):
    """Names of groups of patients and who is in them."""
    sexes = numpy.array([sex or "unknown" for sex in data.sexes])
    for sex in sorted(set(sexes)):
        yield sex, sexes == sex
    years = numpy.array([-1 if one is None else one for one in data.years])
    for low, high in AGES:
        yield f"{low} years and older" if high > 120 else f"{low} to {high}", (
            (low <= years) & (years <= high)
        )


def by_group(data, forecasts, chances):
    """The same figures for each sex and age."""
    lines = [
        "| patients | with the outcome | NEWS2 | model | predicted | observed |",
        "|---|---|---|---|---|---|",
    ]
    for name, members in groups(data):
        rows, ill = members[data.owners], int((members & data.has_event).sum())
        if not rows.any():
            continue
        people = f"{name}: {int(members.sum())}"
        if ill < GROUP_EVENTS_MIN:
            lines.append(f"| {people} | fewer than {GROUP_EVENTS_MIN} | | | | |")
            continue
        owners, outcomes = data.owners[rows], data.outcomes[rows]
        part = {one: forecasts[one][rows] for one in ("NEWS2", "model")}
        found = judge.compare(part, outcomes, owners)
        cells = [figure(found[one]["area"], found[one]["interval"]) for one in part]
        shares = f"{chances[rows].mean():.3f}", f"{outcomes.mean():.3f}"
        lines.append("| " + " | ".join([people, str(ill), *cells, *shares]) + " |")
    return lines


def feature_table(definitions):
    """Returns a table that describes the model's features, with one row per input."""
    inputs = {}
    for kind, *window in definitions:
        if window:
            measure, hours = window
            name = measure.replace("-", " ")
            text = f"{WINDOW_FEATURES[kind]} in the past {hours} hours"
        else:
            name, text = PLAIN_FEATURES[kind]
        inputs.setdefault(name, []).append(text)
    rows = [f"| {name} | {'; '.join(texts)} |" for name, texts in inputs.items()]
    return ["| input | features |", "|---|---|", *rows]


def paragraph(*sentences):
    """Lines of a width that can be read, and a blank one."""
    return [*textwrap.wrap(" ".join(sentences), 118, break_on_hyphens=False), ""]


def write(about, data, forecasts, chances, result):
    """The text of the card."""
    patients, ill = len(data.patients), int(data.has_event.sum())
    every = "hour" if about["every"] == 1 else f"{about['every']} hours"
    lines = [f"# Model card: {about['name']}", ""]
    lines += paragraph(f"Predicted outcome: {about['outcome']}, {about['horizon']}.")
    lines += [f"**{about['verdict']}**", "", "## Evaluation data", ""]
    lines += paragraph(about["source"])
    lines += paragraph(
        f"The sample has {patients} patients, of whom {ill} had the outcome. It contains",
        f"{len(data.outcomes)} prediction times, one every {every}, of which",
        f"{int(data.outcomes.sum())} were followed by the outcome.",
    )
    lines += [f"SHA-256 of the data: `{about['data']}`", ""]
    lines += [f"- {note}" for note in about["notes"]] + [""] * bool(about["notes"])
    lines += ["## Discrimination", ""]
    lines += paragraph(
        "The area under the ROC curve (AUROC) was measured on held-out patients, using five-fold",
        "cross-validation by patient. Brackets show 95 % confidence intervals from a bootstrap",
        "over patients.",
    )
    lines += [*comparison(result), "", "## Results by sex and age", ""]
    lines += paragraph(
        'The NEWS2 and model columns show the AUROC. "Predicted" is the mean calibrated',
        'probability, and "observed" is the proportion of prediction times that were followed by',
        "the outcome.",
    )
    lines += [*by_group(data, forecasts, chances), "", "## Input features", ""]
    lines += [*feature_table(data.definitions), ""]
    lines += ["## Restrictions on use", ""]
    return "\n".join([*lines, *paragraph(NOT_FOR)])
