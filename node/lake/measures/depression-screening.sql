-- title: Depression screening
-- version: 1
-- source: CMS2, Screening for Depression and Follow-Up Plan, FHIR edition 0.2.000
-- counts: people
-- good: high
-- simplified: A visit is any outpatient, virtual or home visit.
-- simplified: The follow-up plan after a positive screening is not evaluated.

-- initial population: Patients aged 12 or older at the start of the period with a visit in the
--   period
SELECT patient_key FROM people
WHERE age_before >= 12 AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Bipolar disorder before the end of the period
SELECT patient_key FROM diagnosis WHERE {bipolar-disorder} AND began_at < {end}

-- numerator: Screened from 14 days before the period until its end
SELECT patient_key FROM result
WHERE ({phq-9} OR {phq-2} OR {depression-screening})
  AND (value IS NOT NULL OR value_text IS NOT NULL)
  AND effective_at >= {start - 14 days} AND effective_at < {end}
UNION ALL
SELECT patient_key FROM performed
WHERE {depression-screening} AND done_at >= {start - 14 days} AND done_at < {end}
