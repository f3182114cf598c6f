-- title: Breast cancer screening
-- version: 1
-- source: CMS125, Breast Cancer Screening, FHIR edition 0.0.001
-- counts: people
-- good: high
-- simplified: A visit is any outpatient, virtual or home visit.
-- simplified: Frailty, advanced illness and long-term nursing home care are not exclusions.
-- simplified: Two unilateral mastectomies are not an exclusion.

-- initial population: Women aged 52 to 74 at the end of the period with a visit in the period
SELECT patient_key FROM people
WHERE sex = 'female' AND age BETWEEN 52 AND 74
  AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Hospice care in the period, or bilateral mastectomy
SELECT patient_key FROM hospice
UNION ALL
SELECT patient_key FROM diagnosis WHERE {bilateral-mastectomy} AND began_at < {end}
UNION ALL
SELECT patient_key FROM performed WHERE {bilateral-mastectomy} AND done_at < {end}

-- numerator: Mammography since 27 months before the period, which is the first of October two
--   years before a calendar year
SELECT patient_key FROM performed
WHERE {mammography} AND done_at >= {start - 27 months} AND done_at < {end}
UNION ALL
SELECT patient_key FROM result
WHERE {mammography} AND effective_at >= {start - 27 months} AND effective_at < {end}
