-- title: Kidney health evaluation in diabetes
-- version: 1
-- source: CMS951, Kidney Health Evaluation, FHIR edition 0.1.000
-- counts: people
-- good: high
-- simplified: A visit is any outpatient, virtual or home visit.

-- initial population: Patients aged 18 to 85 at the start of the period, with diabetes and a visit
--   in the period
SELECT patient_key FROM people
WHERE age_before BETWEEN 18 AND 85
  AND patient_key IN (SELECT patient_key FROM illness WHERE {diabetes})
  AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Hospice care in the period, or stage 5 chronic kidney disease
SELECT patient_key FROM hospice
UNION ALL
SELECT patient_key FROM illness WHERE {kidney-failure} OR {kidney-disease-stage-5}

-- numerator: Both an estimated glomerular filtration rate (eGFR) and a urine albumin-creatinine
--   ratio (uACR) in the period
SELECT patient_key FROM result
WHERE {egfr} AND (value IS NOT NULL OR value_text IS NOT NULL)
  AND effective_at >= {start} AND effective_at < {end}
  AND patient_key IN (
    SELECT patient_key FROM result
    WHERE {urine-albumin-creatinine} AND (value IS NOT NULL OR value_text IS NOT NULL)
      AND effective_at >= {start} AND effective_at < {end})
