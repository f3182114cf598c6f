-- title: Antithrombotic therapy at discharge after ischaemic stroke
-- version: 1
-- source: CMS104, Discharged on Antithrombotic Therapy (STK-02), FHIR edition 0.9.002
-- counts: stays
-- good: high
-- simplified: Planned admissions are not excluded.
-- simplified: The reason for not ordering an antithrombotic is not evaluated.

-- initial population: Inpatient encounters of at most 120 days that ended in the period, for
--   patients aged 18 or older, with an ischaemic stroke as principal diagnosis
SELECT p.patient_key, p.encounter_id, p.ended_at AS counted_at
FROM principal p JOIN people o ON o.patient_key = p.patient_key
WHERE {p.ischaemic-stroke}
  AND p.ended_at <= p.started_at + INTERVAL '120 days'
  AND o.birth_date + INTERVAL '18 years' <= p.started_at

-- excluded: The patient died, left against medical advice, was transferred to a hospital or
--   hospice, or received comfort measures only
SELECT patient_key, encounter_id FROM discharge WHERE ended_how <> 'home'
UNION ALL
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN performed c ON c.patient_key = d.patient_key
WHERE {c.comfort-care} AND c.done_at >= d.started_at AND c.done_at <= d.ended_at

-- excepted: A documented decision not to give an antithrombotic, or an order for prasugrel or
--   ticagrelor
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN medicine m ON m.patient_key = d.patient_key
WHERE (({m.antithrombotics} AND m.is_forbidden) OR {m.prasugrel-ticagrelor})
  AND m.ordered_at >= d.started_at AND m.ordered_at <= d.ended_at

-- numerator: An antithrombotic was prescribed at discharge
SELECT d.patient_key, d.encounter_id
FROM discharge d JOIN medicine m ON m.patient_key = d.patient_key
WHERE {m.antithrombotics} AND NOT m.is_forbidden AND m.category IN ('discharge', 'community')
  AND m.ordered_at >= d.started_at AND m.ordered_at <= d.ended_at
