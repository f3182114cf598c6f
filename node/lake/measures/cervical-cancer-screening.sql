-- title: Cervical cancer screening
-- version: 1
-- source: CMS124, Cervical Cancer Screening, FHIR edition 0.0.001
-- counts: people
-- good: high
-- simplified: A visit is any outpatient, virtual or home visit.

-- initial population: Women aged 24 to 64 at the end of the period with a visit in the period
SELECT patient_key FROM people
WHERE sex = 'female' AND age BETWEEN 24 AND 64
  AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Hospice care in the period, or absence of the cervix
SELECT patient_key FROM hospice
UNION ALL
SELECT patient_key FROM diagnosis WHERE {no-cervix} AND began_at < {end}
UNION ALL
SELECT patient_key FROM performed WHERE {no-cervix} AND done_at < {end}

-- numerator: Cervical cytology in the period or the 2 years before it, or an HPV test at age 30 or
--   older in the period or the 4 years before it
WITH examined AS (
  SELECT patient_key, system, code, display, done_at FROM performed
  UNION ALL
  SELECT patient_key, system, code, display, effective_at AS done_at FROM result
  WHERE value IS NOT NULL OR value_text IS NOT NULL
)
SELECT e.patient_key
FROM examined e JOIN people p ON p.patient_key = e.patient_key
WHERE e.done_at < {end} AND (
  ({e.cervical-cytology} AND e.done_at >= {start - 2 years})
  OR ({e.hpv-test} AND e.done_at >= {start - 4 years}
    AND p.birth_date + INTERVAL '30 years' <= e.done_at))
