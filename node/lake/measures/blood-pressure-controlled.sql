-- title: Controlled blood pressure in hypertension
-- version: 1
-- source: CMS165, Controlling High Blood Pressure, FHIR edition 0.1.000
-- counts: people
-- good: high
-- simplified: A visit is any outpatient, virtual or home visit.
-- simplified: Frailty, advanced illness and long-term nursing home care are not exclusions.

-- initial population: Patients aged 18 to 85 at the end of the period, with essential hypertension
--   with onset before the seventh month of the period, and a visit in the period
SELECT patient_key FROM people
WHERE age BETWEEN 18 AND 85
  AND patient_key IN (
    SELECT patient_key FROM illness WHERE {hypertension} AND began_at < {start + 6 months})
  AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Hospice care or pregnancy in the period, end-stage kidney disease, dialysis, or a
--   kidney transplant
SELECT patient_key FROM hospice
UNION ALL
SELECT patient_key FROM illness WHERE {pregnancy} OR {kidney-failure}
UNION ALL
SELECT patient_key FROM performed WHERE {kidney-failure} AND done_at < {end}

-- numerator: On the last day of the period with a systolic and a diastolic reading taken outside a
--   hospital, the lowest readings are below 140/90 mmHg
WITH reading AS (
  SELECT r.patient_key, date_trunc('day', r.effective_at) AS of_day,
    min(r.measured_value) FILTER (WHERE {r.systolic}) AS systolic,
    min(r.measured_value) FILTER (WHERE {r.diastolic}) AS diastolic
  FROM result r LEFT JOIN visit h
    ON h.patient_key = r.patient_key AND h.class IN ('IMP', 'ACUTE', 'NONAC', 'EMER', 'SS')
    AND r.effective_at >= h.started_at AND r.effective_at <= coalesce(h.ended_at, {end})
  WHERE h.patient_key IS NULL AND r.effective_at >= {start} AND r.effective_at < {end}
    AND ({r.systolic} OR {r.diastolic})
  GROUP BY r.patient_key, date_trunc('day', r.effective_at)
),
latest AS (
  SELECT patient_key, max(of_day) AS of_day FROM reading
  WHERE systolic IS NOT NULL AND diastolic IS NOT NULL
  GROUP BY patient_key
)
SELECT r.patient_key
FROM reading r JOIN latest l ON l.patient_key = r.patient_key AND l.of_day = r.of_day
WHERE r.systolic < 140 AND r.diastolic < 90
