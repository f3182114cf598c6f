-- title: Statin at discharge after ischaemic stroke
-- version: 1
-- source: EXM105, Discharged on Statin Medication (STK-06), FHIR edition 8.2.000
-- counts: stays
-- good: high
-- simplified: Planned admissions are not excluded.
-- simplified: A low LDL cholesterol before discharge is not an exception.
-- simplified: The reason for not ordering a statin is not evaluated.

-- initial population: Inpatient encounters of at most 120 days that ended in the period, for
--   patients aged 18 or older, with a stroke as principal diagnosis
SELECT p.patient_key, p.encounter_id, p.ended_at AS counted_at
FROM principal p JOIN people o ON o.patient_key = p.patient_key
WHERE ({p.ischaemic-stroke} OR {p.haemorrhagic-stroke})
  AND p.ended_at <= p.started_at + INTERVAL '120 days'
  AND o.birth_date + INTERVAL '18 years' <= p.started_at

-- denominator: Encounters for an ischaemic stroke
SELECT patient_key, encounter_id FROM principal WHERE {ischaemic-stroke}

-- excluded: The patient died, left against medical advice, was transferred to a hospital or
--   hospice, or received comfort measures only
SELECT patient_key, encounter_id FROM discharge WHERE ended_how <> 'home'
UNION ALL
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN performed c ON c.patient_key = d.patient_key
WHERE {c.comfort-care} AND c.done_at >= d.started_at AND c.done_at <= d.ended_at

-- excepted: An allergy to statins, or a documented decision not to give a statin
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN allergy a ON a.patient_key = d.patient_key
WHERE {a.statin-allergens} AND a.began_at <= d.ended_at
UNION ALL
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN medicine m ON m.patient_key = d.patient_key
WHERE {m.statins} AND m.is_forbidden AND m.ordered_at >= d.started_at AND m.ordered_at <= d.ended_at

-- numerator: A statin was prescribed at discharge
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN medicine m ON m.patient_key = d.patient_key
WHERE {m.statins} AND NOT m.is_forbidden AND m.category IN ('discharge', 'community')
  AND m.ordered_at >= d.started_at AND m.ordered_at <= d.ended_at
