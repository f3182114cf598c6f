-- title: Diabetes with poorly controlled HbA1c
-- version: 1
-- source: CMS122, Diabetes: Hemoglobin A1c Poor Control (> 9%), FHIR edition 0.1.000
-- counts: people
-- good: low
-- simplified: A visit is any outpatient, virtual or home visit.
-- simplified: Frailty, advanced illness and long-term nursing home care are not exclusions.

-- initial population: Patients aged 18 to 75 at the start of the period, with diabetes and a visit
--   in the period
SELECT patient_key FROM people
WHERE age_before BETWEEN 18 AND 75
  AND patient_key IN (SELECT patient_key FROM illness WHERE {diabetes})
  AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Hospice care in the period
SELECT patient_key FROM hospice

-- numerator: The last HbA1c of the period is above 9 % (75 mmol/mol), or there is none
SELECT patient_key FROM people
WHERE patient_key NOT IN (
  SELECT patient_key FROM (
    SELECT patient_key, last_value(
      CASE WHEN unit LIKE 'mmol/mol%' THEN round(0.09148 * value + 2.152, 1) ELSE value END
      ORDER BY effective_at, value) AS hba1c
    FROM result
    WHERE {hba1c} AND effective_at >= {start} AND effective_at < {end}
    GROUP BY patient_key) AS latest
  WHERE hba1c <= 9)
