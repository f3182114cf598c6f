"""Trains a model on a hospital's own data, and says whether it is better than NEWS2 alone.

    python3 train.py lake FOLDER --outcome unit:ICU --within 24 --out NEW_FOLDER
    python3 train.py sepsis2019 FOLDER --within 6 --out NEW_FOLDER

It writes `model.trees` for the product and `card.md` for those who decide. The same data give the
same bytes. deploy/docs/guides/model-training.md explains the options.
"""

import argparse
import pathlib
import sys

import lightgbm
import numpy

import card
import judge
import sources
import study
import table

# Small trees, many rows a leaf: little to learn from, and nothing tuned on these data.
PARAMETERS = {
    "objective": "binary",
    "learning_rate": 0.05,
    "num_leaves": 8,
    "min_data_in_leaf": 50,
    "lambda_l2": 10.0,
    "feature_fraction": 0.7,
    "num_threads": 1,
    "seed": 1,
    "deterministic": True,
    "force_row_wise": True,
    "verbosity": -1,
}
ROUNDS = 100


def learn(rows, outcomes):
    """A booster."""
    data = lightgbm.Dataset(rows, outcomes, free_raw_data=False)
    return lightgbm.train(PARAMETERS, data, num_boost_round=ROUNDS)


def held_out(data):
    """Margins and calibrated chances of patients that the model had not seen."""
    folds, margins = data.folds(), numpy.zeros(len(data.outcomes))
    for fold in range(study.FOLDS):
        is_held = folds == fold
        booster = learn(data.rows[~is_held], data.outcomes[~is_held])
        margins[is_held] = booster.predict(data.rows[is_held], raw_score=True, num_threads=1)
    chances = numpy.zeros(len(margins))
    for fold in range(study.FOLDS):
        others = folds != fold
        curve = judge.calibrate(margins[others], data.outcomes[others], data.has_event.sum())
        chances[~others] = judge.calibrated(curve, margins[~others])
    return margins, chances


def verdict(result, data):
    """Whether the model earned its use, and why."""
    low = result["model"]["gain_interval"][0]
    ill = int(data.has_event.sum())
    if study.HOURS_OF_STAY in data.definitions:
        return False, "Study only: length of stay is an input, so no model is written."
    if not low > 0:
        return False, "Experimental: the model has not been shown to outperform NEWS2 alone."
    if ill < judge.EVENTS_MIN:
        least = judge.EVENTS_MIN
        return False, f"Experimental: only {ill} patients had the outcome; {least} are required."
    return True, f"Better than NEWS2 alone on held-out patients, by {low:.3f} at least."


def arguments():
    """What was asked for."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("source", choices=sorted(sources.SOURCES))
    parser.add_argument("data", help="directory of the lake tables or of a public data set")
    parser.add_argument("--outcome", default="news2", help="news2, unit:NAME, alert:NAME, labels")
    parser.add_argument("--within", type=int, default=12, help="prediction horizon in hours (12)")
    parser.add_argument("--every", type=int, default=1, help="hours between predictions (1)")
    parser.add_argument("--features", default="vital-signs", help="comma-separated feature groups")
    parser.add_argument("--name", default="deterioration", help="one word")
    parser.add_argument("--status", choices=("trial", "usable"), default="trial")
    parser.add_argument("--out", type=pathlib.Path, required=True, help="output directory")
    return parser.parse_args()


def main():
    """Trains, judges and writes."""
    options = arguments()
    stays, digest, notes, source = sources.SOURCES[options.source](options.data, options)
    groups = options.features.split(",")
    wanted = [one for group in groups for one in study.definitions(group)]
    data = study.Table(stays, wanted, options)
    margins, chances = held_out(data)
    forecasts = {"NEWS2": data.scores, "model": margins}
    if study.HOURS_OF_STAY in wanted:
        forecasts["hours of the stay"] = data.rows[:, wanted.index(study.HOURS_OF_STAY)]
    result = judge.compare(forecasts, data.outcomes, data.owners)
    is_earned, said = verdict(result, data)
    about = {
        "name": options.name,
        "status": options.status,
        "within_hours": options.within,
        "outcome": sources.describe(options),
        "horizon": sources.describe_horizon(options),
        "years_min": study.YEARS_MIN,
        "data": digest,
        "every": options.every,
        "verdict": said,
        "notes": notes,
        "source": source,
    }
    options.out.mkdir(parents=True, exist_ok=True)
    text = card.write(about, data, forecasts, chances, result)
    (options.out / "card.md").write_text(text, encoding="utf-8", newline="\n")
    print("\n".join(card.comparison(result)), said, sep="\n")
    model = options.out / "model.trees"
    # An earlier model does not belong to the new card.
    model.unlink(missing_ok=True)
    if study.HOURS_OF_STAY in wanted:
        return 0
    if options.status == "usable" and not is_earned:
        print("No model was written: it does not qualify as `usable`.", file=sys.stderr)
        return 1
    curve = judge.calibrate(margins, data.outcomes, data.has_event.sum())
    if curve[0] == "platt" and not curve[1] > 0:
        print("No model was written: it ranks held-out patients incorrectly.", file=sys.stderr)
        return 1
    text = table.write(learn(data.rows, data.outcomes), data, curve, about)
    model.write_text(text, encoding="utf-8", newline="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
