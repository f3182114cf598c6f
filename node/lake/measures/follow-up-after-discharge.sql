-- title: Follow-up within 30 days after discharge
-- version: 1
-- source: Medulla definition
-- counts: stays
-- good: high
-- simplified: Only visits recorded by this organisation are included.

-- initial population: Inpatient encounters that ended in the period, for patients aged 18 or older
SELECT d.patient_key, d.encounter_id, d.ended_at AS counted_at
FROM discharge d JOIN people p ON p.patient_key = d.patient_key
WHERE p.birth_date + INTERVAL '18 years' <= d.started_at

-- excluded: The patient died, left against medical advice, or was transferred to a hospital or
--   hospice
SELECT patient_key, encounter_id FROM discharge WHERE ended_how <> 'home'

-- numerator: An outpatient, virtual or home visit 1 to 30 days after discharge
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN visit n ON n.patient_key = d.patient_key
WHERE n.class IN ('AMB', 'VR', 'HH')
  AND n.started_at >= date_trunc('day', d.ended_at) + INTERVAL '1 day'
  AND n.started_at < date_trunc('day', d.ended_at) + INTERVAL '31 days'
