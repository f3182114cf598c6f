-- title: Readmission within 30 days
-- version: 1
-- source: Medulla definition based on CMS529, Hospital-Wide Readmission, without risk adjustment
-- counts: stays
-- good: low
-- simplified: Planned readmissions are not excluded.
-- simplified: Only encounters recorded by this organisation are included.

-- initial population: Inpatient encounters that ended in the period, for patients aged 18 or older
SELECT d.patient_key, d.encounter_id, d.ended_at AS counted_at
FROM discharge d JOIN people p ON p.patient_key = d.patient_key
WHERE p.birth_date + INTERVAL '18 years' <= d.started_at

-- excluded: The patient died, left against medical advice, or was transferred to a hospital or
--   hospice
SELECT patient_key, encounter_id FROM discharge WHERE ended_how <> 'home'

-- numerator: Another inpatient admission within 30 days after discharge
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN visit n ON n.patient_key = d.patient_key
WHERE n.class IN ('IMP', 'ACUTE', 'NONAC')
  AND n.started_at > d.ended_at AND n.started_at <= d.ended_at + INTERVAL '30 days'
