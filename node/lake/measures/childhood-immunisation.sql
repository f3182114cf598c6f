-- title: Childhood immunisation
-- version: 1
-- source: CMS117, Childhood Immunization Status, FHIR edition 0.1.000
-- counts: people
-- good: high
-- simplified: A visit is any outpatient, virtual or home visit.
-- simplified: Seropositivity, a history of the disease and adverse reactions are not accepted in
--   place of a vaccination.
-- simplified: Three doses against Haemophilus influenzae are sufficient for every vaccine product.

-- initial population: Children who are two years old at the end of the period, with a visit in the
--   period
SELECT patient_key FROM people
WHERE age = 2 AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Hospice care in the period, or severe immunodeficiency before the second birthday
SELECT patient_key FROM hospice
UNION ALL
SELECT d.patient_key
FROM diagnosis d JOIN people p ON p.patient_key = d.patient_key
WHERE {d.severe-immunodeficiency} AND d.began_at < p.birth_date + INTERVAL '2 years 1 day'

-- numerator: By the second birthday, on different days: 4 doses against diphtheria, tetanus and
--   pertussis, 3 against poliomyelitis, 1 against measles, mumps and rubella, 3 against
--   Haemophilus influenzae, 3 against hepatitis B, 1 against chickenpox, 4 against pneumococci, 1
--   against hepatitis A, 2 or 3 against rotavirus and 2 against influenza
WITH dose AS (
  SELECT v.patient_key, v.system, v.code, v.display, date_trunc('day', v.given_at) AS given_on,
    v.given_at >= p.birth_date + INTERVAL '42 days' AS is_six_weeks,
    v.given_at >= p.birth_date + INTERVAL '180 days' AS is_half_a_year,
    v.given_at >= p.birth_date + INTERVAL '1 year' AS is_one_year
  FROM vaccination v JOIN people p ON p.patient_key = v.patient_key
  WHERE v.given_at >= p.birth_date AND v.given_at < p.birth_date + INTERVAL '2 years 1 day'
)
SELECT patient_key FROM (
  SELECT patient_key,
    count(DISTINCT given_on) FILTER (WHERE {dtap-vaccine} AND is_six_weeks) AS dtap,
    count(DISTINCT given_on) FILTER (WHERE {polio-vaccine} AND is_six_weeks) AS polio,
    count(DISTINCT given_on) FILTER (WHERE {mmr-vaccine} AND is_one_year) AS mmr,
    count(DISTINCT given_on) FILTER (WHERE {hib-vaccine} AND is_six_weeks) AS hib,
    count(DISTINCT given_on) FILTER (WHERE {hepatitis-b-vaccine}) AS hepatitis_b,
    count(DISTINCT given_on) FILTER (WHERE {varicella-vaccine} AND is_one_year) AS varicella,
    count(DISTINCT given_on) FILTER (WHERE {pneumococcal-vaccine} AND is_six_weeks) AS pneumococcal,
    count(DISTINCT given_on) FILTER (WHERE {hepatitis-a-vaccine} AND is_one_year) AS hepatitis_a,
    count(DISTINCT given_on) FILTER (WHERE {rotavirus-vaccine} AND is_six_weeks) AS rotavirus,
    count(DISTINCT given_on) FILTER (WHERE {rotavirus-vaccine-of-two-doses} AND is_six_weeks)
      AS rotavirus_of_two,
    count(DISTINCT given_on) FILTER (WHERE {influenza-vaccine} AND is_half_a_year) AS influenza
  FROM dose
  GROUP BY patient_key) AS doses
WHERE dtap >= 4 AND polio >= 3 AND mmr >= 1 AND hib >= 3 AND hepatitis_b >= 3 AND varicella >= 1
  AND pneumococcal >= 4 AND hepatitis_a >= 1 AND (rotavirus >= 3 OR rotavirus_of_two >= 2)
  AND influenza >= 2
